import { extendMessage, isError, MosaikError } from "../errors.ts";

/**
 * Explains why a wait timed out by setting the error's `cause`, unless it has one. The error itself must remain the
 * signal's reason, because applications compare the two.
 *
 * @param error - the error that the wait rejects with
 * @param why - returns undefined if nothing was wrong
 */
export function explainTimeout(error: unknown, why: () => MosaikError | undefined): void {
  if (!isError(error) || (error.name !== "TimeoutError" && !MosaikError.is(error, "timeout"))) return;
  if ("cause" in error || !Object.isExtensible(error)) return;
  const cause = why();
  if (cause === undefined) return;
  Object.defineProperty(error, "cause", { value: cause, configurable: true, writable: true });
  // Many logs show only the message. A `TimeoutError` belongs to the application, so its message stays.
  if (MosaikError.is(error)) extendMessage(error, `: ${cause.message.replace(` (${cause.code})`, "")}`);
}
