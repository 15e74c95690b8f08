import {
  checkNotPromise,
  checkSynchronous,
  type Deadline,
  LIMITS,
  type MosaikError,
  mosaikError,
  withAnySignal,
} from "../env/index.ts";
import type { NotAsync } from "../groups/index.ts";
import { viewOf } from "./definition.ts";
import type { Access, Request } from "./member/access-types.ts";
import { DraftAccess } from "./member/draft-access.ts";
import { isCheckedAdd } from "./member/sum-guards.ts";
import type { TransactionDraft } from "./member/transaction-draft.ts";
import {
  computedRequestOf,
  ENVELOPE_BYTES,
  encodedBytesMax,
  failing,
  LEASED,
  leasePreconditionsOf,
  type Method,
} from "./member/write-helpers.ts";
import type { LeaseOptions, Written } from "./options.ts";
import { parentsFirst } from "./queue/parents-first.ts";
import type { Operation, Precondition } from "./state/index.ts";

/** The write methods that a transaction may use. They return nothing, because the group has not applied them yet. */
export type WritesOf<Collection> = {
  readonly [M in keyof Collection as M extends
    | "update"
    | "pop"
    | "shift"
    | "takeMin"
    | "takeMax"
    | "run"
    | `${"set" | "add" | "push"}Many`
    ? never
    : // biome-ignore lint/suspicious/noExplicitAny: matches methods of any parameters
      Collection[M] extends (...input: any) => Written<any>
      ? M
      : never]: // biome-ignore lint/suspicious/noExplicitAny: as above
  Collection[M] extends (...input: infer I) => Written<any> ? (...input: I) => void : never;
};

/** Returns a collection's write methods within a transaction. */
export type On = <C extends object>(collection: C) => WritesOf<C>;

/** What a job adds to a transaction: the condition that its attempt still counts, and a last operation. */
export interface AttemptStep {
  readonly precondition: Precondition;
  readonly operationOf: (result: unknown) => Operation;
  /** Called if the transaction has read nothing, so that it cannot conflict. */
  readonly onBlind: (() => void) | undefined;
}

/**
 * Runs a transaction, and retries it while concurrent writes invalidate its reads. See `CollectionGroup.transaction`.
 */
export function transact<R extends NotAsync>(
  access: Access,
  run: (on: On) => R,
  options: LeaseOptions,
  attempt?: AttemptStep,
): Written<R> {
  let latest: TransactionDraft | undefined;
  const request = computedRequestOf(access, METHOD, options, () => {
    checkSynchronous("run", run);
    const leases = attempt === undefined ? leasePreconditionsOf(access, options) : [attempt.precondition];
    return (): Request<R> => {
      const { draft, outcome } = access.draft((open) => {
        for (const lease of leases) open.need(lease);
        try {
          const result = checkNotPromise("run", run(onOf(new DraftAccess(access, open)))) as R;
          // No read can follow it, so it is not applied to the draft.
          if (attempt !== undefined) open.operations.push(attempt.operationOf(result));
          return result;
        } finally {
          open.isOpen = false;
        }
      });
      latest = draft;
      const { preconditions: expired, mustRepeat } = draft.expiredPreconditions;
      if (mustRepeat) return failing(preconditionsWithin(draft, expired, []), undefined);
      const ending = draft.failure ?? outcome;
      if ("error" in ending) return failing(preconditionsWithin(draft, expired, []), ending.error);
      if (draft.operations.length > LIMITS.transactionStepsMax) throw tooManyWrites(draft.operations.length);
      const operations = parentsFirst(draft.operations);
      const preconditions = preconditionsWithin(draft, expired, operations);
      if (attempt?.onBlind !== undefined && isBlind(preconditions, operations)) attempt.onBlind();
      return { operations, preconditions, resultOf: () => ending.result };
    };
  });
  const attempts = startedNow(request);
  if (latest === undefined || (latest.signals.size === 0 && latest.timeoutMs === undefined))
    return access.write(attempts, options ?? {});
  return writeWithin(latest, access, attempts, options);
}

function isBlind(preconditions: readonly Precondition[], operations: readonly Operation[]): boolean {
  return preconditions.every(({ type }) => type === "lease") && !operations.some(isCheckedAdd);
}

/** Runs the first attempt before the write starts, because the options of its writes can limit the call. */
function startedNow<R>(request: () => Request<R>): () => Request<R> {
  let first: { readonly built: Request<R> } | { readonly error: unknown } | undefined;
  try {
    first = { built: request() };
  } catch (error) {
    first = { error };
  }
  return () => {
    const known = first;
    first = undefined;
    if (known === undefined) return request();
    if ("error" in known) throw known.error;
    return known.built;
  };
}

/**
 * The writes of a transaction share one outcome, so any of their signals aborts it, and the shortest timeout ends it.
 */
function writeWithin<R>(
  draft: TransactionDraft,
  access: Access,
  request: () => Request<R>,
  options: Deadline,
): Written<R> {
  const timeouts = [draft.timeoutMs, options.timeoutMs].filter((ms) => ms !== undefined);
  const timeoutMs = timeouts.length === 0 ? undefined : Math.min(...timeouts);
  const written = withAnySignal([options.signal, ...draft.signals], (signal) =>
    access.write(request, { signal, timeoutMs }),
  );
  return access.allowUnhandled(written, options);
}

const METHOD: Method = { name: "transaction", takes: LEASED };

/**
 * The draft's preconditions, followed by `expired`. Reads must not make a command too large, so where they would, one
 * precondition for a whole collection replaces those for its keys. That can only cause more retries.
 */
function preconditionsWithin(
  draft: TransactionDraft,
  expired: readonly Precondition[],
  operations: readonly Operation[],
): readonly Precondition[] {
  const { preconditions } = draft;
  if (preconditions.length === 0) return preconditions;
  let bytes = ENVELOPE_BYTES;
  for (const steps of [preconditions, expired, operations]) for (const step of steps) bytes += encodedBytesMax(step);
  if (bytes <= LIMITS.commandBytesMax) return expired.length === 0 ? preconditions : [...preconditions, ...expired];
  for (const { type, collection } of preconditions) if (type === "key") draft.record(collection, undefined);
  return [...draft.preconditions, ...expired];
}

function tooManyWrites(count: number): MosaikError {
  const text = `a transaction may have at most ${LIMITS.transactionStepsMax} writes, got ${count}: split it`;
  return mosaikError("too-large", text, {
    outcome: "not-applied",
    details: { bytesMax: LIMITS.commandBytesMax },
    hidden: { rejected: [] },
  });
}

function onOf(access: Access): On {
  return <C extends object>(collection: C) => viewOf(collection, access) as WritesOf<C>;
}
