import { MosaikError } from "../errors.ts";

/**
 * Mirrors a promise, except that rejections accepted by `isQuiet` do not count as unhandled. An unhandled rejection
 * crashes the process, and an application may ignore a call that failed because it closed the group. Callers that await
 * the promise still get the error.
 *
 * By default that covers `closed`, the caller's own abort, and `overloaded`. Commands, queries and collections exclude
 * `overloaded` (`mayStayUnhandledIn`), because an application that does not await its writes would otherwise lose them
 * unnoticed.
 *
 * A successful call costs only one extra promise, because this is on the hot path.
 */
export function allowUnhandled<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  isQuiet: (error: unknown, signal: AbortSignal | undefined) => boolean = isEndOrOverload,
): Promise<T> {
  const outcome: Promise<T> = work.then(undefined, (cause: unknown) => {
    if (isQuiet(cause, signal)) outcome.catch(() => {});
    throw cause;
  });
  return outcome;
}

/** True if the call ended because its target was closed, or because its caller aborted it. */
export function isClosedOrAborted(error: unknown, signal: AbortSignal | undefined): boolean {
  return MosaikError.is(error, "closed") || (signal?.aborted === true && error === signal.reason);
}

function isEndOrOverload(error: unknown, signal: AbortSignal | undefined): boolean {
  return isClosedOrAborted(error, signal) || MosaikError.is(error, "overloaded");
}
