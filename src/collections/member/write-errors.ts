import { MosaikError } from "../../env/index.ts";
import { extendMessage, nameCollection } from "../values.ts";
import type { Request } from "./access-types.ts";

/** Enough for the frames between a public method and its sender, and some of the application's. */
const FRAMES_MIN = 20;

/** An error can pass through several writes, as when a transaction's function throws it. */
const explained = new WeakSet<MosaikError>();

/**
 * Makes the error of a failed write name its collection and its caller, at no cost to the writes that succeed.
 *
 * Call it within the public method, or in a handler of the promise that it returned. There, V8 lists the async functions that await that promise.
 *
 * @param request - undefined if it could not be built
 * @param signal - its reason belongs to the application, so it is left alone
 * @param largest - describes the largest collections, for `group-full`
 */
export function explainWriteError(
  error: unknown,
  request: Pick<Request<unknown>, "operations" | "preconditions"> | undefined,
  signal: AbortSignal | undefined,
  largest?: () => string,
): void {
  // Errors with these codes concern the whole member, and many calls share one object.
  if (!MosaikError.is(error) || MosaikError.is(error, "closed", "machine-failed", "storage-failed")) return;
  const own = error as MosaikError;
  if (own === signal?.reason || explained.has(own)) return;
  explained.add(own);
  const collection = (request?.operations[0] ?? request?.preconditions?.at(-1))?.collection;
  if (collection && own.code !== "condition-failed") nameCollection(own, collection);
  if (own.code === "group-full" && largest !== undefined) extendMessage(own, largest());
  appendCallers(own);
}

function appendCallers(error: MosaikError): void {
  const limit = Error.stackTraceLimit;
  if (!(limit > 0) || typeof error.stack !== "string") return;
  const here: { stack?: unknown } = {};
  Reflect.set(Error, "stackTraceLimit", Math.max(limit, FRAMES_MIN));
  Error.captureStackTrace(here, explainWriteError);
  Reflect.set(Error, "stackTraceLimit", limit);
  if (typeof here.stack !== "string") return;
  const known = new Set(error.stack.split("\n"));
  const frames = here.stack.split("\n").slice(1);
  Reflect.set(error, "stack", [error.stack, ...frames.filter((frame) => !known.has(frame))].join("\n"));
}
