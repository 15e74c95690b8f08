import { MosaikError } from "./errors.ts";

/**
 * The error of a call that had already written some of its items. Repeating the call would write those twice, so the
 * error must not say `not-applied`. The application's own errors and abort reasons stay as they are.
 */
export function afterItems(applied: number, cause: unknown, signal: AbortSignal | undefined): unknown {
  if (applied === 0 || !MosaikError.is(cause) || cause === signal?.reason) return cause;
  const message = `after the first ${applied} items were applied: ${cause.message}`;
  const error = MosaikError.make(cause.code, message, { outcome: "unknown", cause });
  Object.assign(Object.defineProperties(error.details, Object.getOwnPropertyDescriptors(cause.details)), { applied });
  return error;
}
