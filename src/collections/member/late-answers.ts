import { LIMITS, mosaikError, type Receipt } from "../../env/index.ts";
import type { CallOutcome, CollectionsState, WriteAnswer } from "../state/index.ts";

/** A call that ended with `outcome-unknown`. */
export interface LateCall {
  readonly call: number;
  readonly resultOf: (answer: WriteAnswer, position: number) => unknown;
  /** The call's answer is the only copy of what it removed, and the application has not asked for it yet. */
  isTake: boolean;
  /** Undefined until the replica has it, and if the call was never applied. */
  outcome?: CallOutcome | undefined;
}

/**
 * The answers to calls that ended with `outcome-unknown`, for `outcomeOf`.
 *
 * Such a call stays unsettled, so the group keeps its answer until it is copied from the replica to here. A taken item
 * then stays until the application asks for it. Of other answers only the latest are kept.
 */
export class LateAnswers {
  readonly #settle: (call: number) => void;
  /** Calls whose outcome the replica does not have yet. */
  readonly #pending = new Map<Receipt, LateCall>();
  readonly #taken = new Map<Receipt, LateCall>();
  #takenBytes = 0;
  readonly #latest = new Map<Receipt, LateCall>();

  constructor(settle: (call: number) => void) {
    this.#settle = settle;
  }

  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  add(receipt: Receipt, call: LateCall): void {
    this.#pending.set(receipt, call);
  }

  get(receipt: Receipt): LateCall | undefined {
    return this.#pending.get(receipt) ?? this.#taken.get(receipt) ?? this.#latest.get(receipt);
  }

  /**
   * Copies the outcomes that are final. A client's commands are applied in order, so those before its latest one are.
   */
  collect(state: CollectionsState | undefined, client: number): void {
    const answers = state?.clients.get(client)?.answers;
    if (answers === undefined) return;
    for (const [receipt, late] of this.#pending) {
      if (late.call > answers.last) continue;
      late.outcome = answers.get(late.call);
      this.#pending.delete(receipt);
      this.#settle(late.call);
      const bytes = late.isTake ? bytesOf(late) : 0;
      this.#takenBytes += bytes;
      if (bytes > 0) this.#taken.set(receipt, late);
      else this.#rememberAnswer(receipt, late);
    }
  }

  /** The application has the answer, so it may be forgotten. */
  onDelivered(receipt: Receipt, late: LateCall): void {
    late.isTake = false;
    if (!this.#taken.delete(receipt)) return;
    this.#takenBytes -= bytesOf(late);
    this.#rememberAnswer(receipt, late);
  }

  /**
   * Applies backpressure to calls that take items.
   *
   * @throws `overloaded`
   */
  assertRoom(): void {
    if (this.#taken.size < LIMITS.unclaimedItemsMax && this.#takenBytes < LIMITS.unclaimedBytesMax) return;
    const text = `${this.#taken.size} calls took items and ended with \`outcome-unknown\`: pass their receipts to \`outcomeOf\` before you take more`;
    throw mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: [] } });
  }

  #rememberAnswer(receipt: Receipt, late: LateCall): void {
    this.#latest.set(receipt, late);
    if (this.#latest.size > LIMITS.lateAnswersMax) this.#latest.delete(this.#latest.keys().next().value as Receipt);
  }
}

function bytesOf({ outcome }: LateCall): number {
  const answer = outcome !== undefined && "answer" in outcome ? outcome.answer : undefined;
  let bytes = 0;
  for (const value of Array.isArray(answer) ? answer : [answer])
    if (typeof value === "string") bytes += value.length + 1;
  return bytes;
}
