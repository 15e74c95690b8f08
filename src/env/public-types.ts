import type { MosaikError } from "./errors.ts";

// Types shared across the public API. A named public type writes its fields out, because compiler errors print an alias
// of `Readonly<{ … }>` or `Options<{ … }>` as its expansion, and not by its name.

/** Fields that may be missing or `undefined`, so that `process.env.NAME` can be passed as it is. */
export type Options<Fields> = { readonly [Name in keyof Fields]?: Fields[Name] | undefined };
/** Options for a subscription, or for anything else that runs until you end it. */
export type Wait = {
  /** Cancels the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
};
/** Options for a call that waits. */
export type Deadline = {
  /** Cancels the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The call fails after waiting this many milliseconds. It never ends a subscription, a held lock or your callback.
   * Writes, reads and service calls default to the `timeoutMs` of `join` or `connect`. Other calls, such as
   * `when.online` and `acquire`, wait forever by default.
   */
  readonly timeoutMs?: number | undefined;
};
/** One value, or a list of them. */
export type OneOrMore<Value> = Value | readonly Value[];
/** One wait function per condition. */
export type Conditions<Names extends string, Result = void> = {
  readonly [Name in Names]: (options?: Deadline) => Promise<Result>;
};
/** A resource that the application must close. */
export interface Handle extends AsyncDisposable {
  /** Never rejects: it resolves with the cause of a failure, or with `undefined` after `close`. */
  readonly closed: Promise<MosaikError | undefined>;
  /**
   * Waits for running work, and can be called more than once. After `timeoutMs`, or when `signal` aborts, that work is
   * cut short: calls are aborted, jobs are handed back, and queued values are dropped. With `timeoutMs`, it still
   * resolves once the handle has closed. With `signal`, it rejects immediately, except for a worker.
   */
  close(options?: Deadline): Promise<void>;
}
