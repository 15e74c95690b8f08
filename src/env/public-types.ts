import type { MosaikError } from "./errors.ts";

// Types shared across the public API.

/** Fields that may be missing or `undefined`, so that `process.env.NAME` can be passed as it is. */
export type Options<Fields> = { readonly [Name in keyof Fields]?: Fields[Name] | undefined };
/** Options for a call that waits. */
export type Wait = Options<{
  /** Cancels the wait. The call then rejects with the signal's reason. */
  signal: AbortSignal;
}>;
/** How long a call may take. */
export type Deadline = Wait &
  Options<{
    /** The call fails after this many milliseconds. Cheaper than `AbortSignal.timeout`. Default: the `timeoutMs` of `join`. */
    timeoutMs: number;
  }>;
/** One value, or a list of them. */
export type OneOrMore<T> = T | readonly T[];
/** One wait function per condition. */
export type Conditions<Names extends string, Result = void> = {
  readonly [Name in Names]: (options?: Wait) => Promise<Result>;
};
/**
 * A resource that the application must close. `close` is graceful and idempotent. `closed` never rejects: it resolves
 * with the cause of a failure, or with `undefined` after `close`. If the `signal` of any `close` call aborts, so does
 * the work that `close` waits for: calls are aborted, jobs are handed back, and queued values are dropped.
 */
export interface Handle extends AsyncDisposable {
  readonly closed: Promise<MosaikError | undefined>;
  close(options?: Wait): Promise<void>;
}
