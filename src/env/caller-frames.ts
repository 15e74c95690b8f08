import { MosaikError } from "./errors.ts";
import { shareAcrossCopies } from "./module-copies.ts";

/** Enough for the frames within a public method, and some of the application's. */
const FRAMES_MIN = 20;

/** Errors whose stack already leads to the application's call. */
const ATTRIBUTED = /* @__PURE__ */ shareAcrossCopies("attributed-sql-errors", new WeakSet<object>());

/**
 * Adds the caller's frames to the stack of an error that a timer or a message created. Calls that succeed cost nothing.
 *
 * Call it within the public method, or in a handler of the promise that it returned. There, V8 lists the async
 * functions that await that promise.
 *
 * @param signal - its reason belongs to the application, so it is left alone
 */
export function attributeToCaller(error: unknown, signal?: AbortSignal): unknown {
  // Rejecting must stay much cheaper than serving, so an overload gets no stack.
  if (!belongsToCall(error, signal) || error.code === "overloaded") return error;
  keepStack(error);
  if (!(Error.stackTraceLimit > 0) || typeof error.stack !== "string") return error;
  const here: { stack?: unknown } = {};
  captureFrames(here, attributeToCaller);
  if (typeof here.stack !== "string") return error;
  const known = new Set(error.stack.split("\n"));
  const frames = here.stack.split("\n").slice(1);
  Reflect.set(error, "stack", [error.stack, ...frames.filter((frame) => !known.has(frame))].join("\n"));
  return error;
}

/**
 * Like `attributeToCaller`, for a call to a state machine. Its rejections are ordinary results whose own frames are all
 * mosaik's, so they get a new stack, which V8 formats only if it is read. Adding frames would format two.
 */
export function attributeMachineError(error: unknown, signal?: AbortSignal): unknown {
  if (!belongsToCall(error, signal)) return error;
  const { code } = error;
  if (code !== "command-rejected" && code !== "query-rejected" && code !== "schema-rejected")
    return attributeToCaller(error, signal);
  if (Error.stackTraceLimit > 0) captureFrames(error, attributeMachineError);
  return keepStack(error);
}

/** Sets the target's `stack` to the frames that have called `callee`. */
function captureFrames(target: object, callee: typeof attributeToCaller): void {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", Math.max(limit, FRAMES_MIN));
  try {
    Error.captureStackTrace(target, callee);
  } finally {
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}

/** True if the error concerns only the call that is failing with it, which may therefore add to it. */
export function belongsToCall(error: unknown, signal: AbortSignal | undefined): error is MosaikError {
  // Errors with these codes concern the whole member, and many calls share one object.
  if (MosaikError.is(error, "closed", "machine-failed", "storage-failed")) return false;
  return MosaikError.is(error) && error !== signal?.reason && !ATTRIBUTED.has(error);
}

/** True for an error that is only passing through an outer call, such as a transaction. */
export function hasReachedCaller(error: unknown): boolean {
  return MosaikError.is(error) && ATTRIBUTED.has(error);
}

/** Exempts an error of the application's callback from `attributeToCaller`. */
export function keepStack(error: unknown): unknown {
  if (MosaikError.is(error)) ATTRIBUTED.add(error);
  return error;
}
