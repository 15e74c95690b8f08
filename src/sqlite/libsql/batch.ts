/** Runs the steps of a batch, each if its condition holds. */
import { MosaikError } from "../../env/index.ts";
import { controlOf } from "../connection/control-statements.ts";
import { type BatchStep, type Condition, EMPTY_RESULT, type EncodedResult, type Statement } from "./messages.ts";

/** Undefined for a step that was skipped. */
export type BatchStepOutcome = { readonly result: EncodedResult } | { readonly error: unknown } | undefined;

export interface StepRunner {
  readonly isInTransaction: boolean;
  execute(statement: Statement): Promise<EncodedResult>;
  executeAll(statements: readonly Statement[], isReadOnly: boolean): Promise<EncodedResult[]>;
}

export async function runSteps(runner: StepRunner, steps: readonly BatchStep[]): Promise<BatchStepOutcome[]> {
  const outcomes: BatchStepOutcome[] = [];
  let mayCombine = true;
  while (outcomes.length < steps.length) {
    const { condition, statement } = steps[outcomes.length] as BatchStep;
    if (condition !== undefined && !holds(condition, outcomes, runner)) {
      outcomes.push(undefined);
      continue;
    }
    const control = controlOf(statement.sql);
    const isBegin = !runner.isInTransaction && control?.type === "begin";
    const inner = isBegin && mayCombine ? wholeTransactionAt(steps, outcomes.length) : undefined;
    mayCombine &&= !isBegin;
    if (isBegin && inner !== undefined)
      for (const outcome of await runAtomically(runner, inner, control.isReadOnly)) outcomes.push(outcome);
    else
      outcomes.push(
        await runner.execute(statement).then(
          (result) => ({ result }),
          (error: unknown) => ({ error }),
        ),
      );
  }
  return outcomes;
}

function holds(condition: Condition, outcomes: readonly BatchStepOutcome[], runner: StepRunner): boolean {
  const inner = (one: Condition): boolean => holds(one, outcomes, runner);
  switch (condition.type) {
    case "ok":
      return "result" in (outcomes[condition.step] ?? {});
    case "error":
      return "error" in (outcomes[condition.step] ?? {});
    case "not":
      return !inner(condition.cond);
    case "and":
      return condition.conds.every(inner);
    case "or":
      return condition.conds.some(inner);
    case "is_autocommit":
      return !runner.isInTransaction;
  }
}

/**
 * Recognizes the batch of libsql's clients: `BEGIN`, statements that each need the one before, `COMMIT`, and `ROLLBACK`
 * unless that succeeded. As one batch, it needs no lock.
 *
 * @returns the statements between `BEGIN` and `COMMIT`
 */
function wholeTransactionAt(steps: readonly BatchStep[], begin: number): Statement[] | undefined {
  for (let at = begin + 1; at < steps.length; at++) {
    const { condition, statement } = steps[at] as BatchStep;
    const type = controlOf(statement.sql)?.type;
    if (!needsSuccessOf(at - 1, condition) || type === "begin" || type === "rollback") return undefined;
    if (type !== "commit") continue;
    const last = steps[at + 1];
    const isFallback = last?.condition?.type === "not" && needsSuccessOf(at, last.condition.cond);
    if (!isFallback || controlOf(last.statement.sql)?.type !== "rollback") return undefined;
    return steps.slice(begin + 1, at).map((step) => step.statement);
  }
  return undefined;
}

function needsSuccessOf(step: number, condition: Condition | undefined): boolean {
  if (condition?.type !== "and") return condition?.type === "ok" && condition.step === step;
  const [first, second, ...others] = condition.conds;
  const isStillOpen = second?.type === "not" && second.cond.type === "is_autocommit";
  return needsSuccessOf(step, first) && isStillOpen && others.length === 0;
}

/**
 * @returns the outcomes from `BEGIN` to `ROLLBACK`. The statements before one that fails were undone, and have empty
 * results
 */
async function runAtomically(
  runner: StepRunner,
  statements: readonly Statement[],
  isReadOnly: boolean,
): Promise<BatchStepOutcome[]> {
  const done = { result: EMPTY_RESULT };
  try {
    return [done, ...(await runner.executeAll(statements, isReadOnly)).map((result) => ({ result })), done, undefined];
  } catch (error) {
    const failed = failedIndexOf(error, statements.length);
    const upToCommit = [...statements, "COMMIT"].map((_, at) =>
      at < failed ? done : at === failed ? { error } : undefined,
    );
    // `ROLLBACK` must not claim to have undone a commit that may have been applied.
    const isUndone = MosaikError.is(error) && error.outcome !== "unknown" && error.outcome !== "applied";
    return [done, ...upToCommit, isUndone ? done : { error }];
  }
}

/** The index of the statement that caused a batch's error, or `count` if the commit has failed. */
export function failedIndexOf(error: unknown, count: number): number {
  if (!MosaikError.is(error, "command-rejected")) return count;
  return error.details.statement ?? (count === 1 ? 0 : count);
}
