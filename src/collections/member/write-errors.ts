import { attributeToCaller, belongsToCall, extendMessage } from "../../env/index.ts";
import { nameCollection } from "../values.ts";
import type { Request } from "./access-types.ts";

/**
 * Makes the error of a failed write name its collection and its caller. See `attributeToCaller` for where to call it.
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
  if (!belongsToCall(error, signal)) return;
  const collection = (request?.operations[0] ?? request?.preconditions?.at(-1))?.collection;
  if (collection && error.code !== "condition-failed") nameCollection(error, collection);
  if (error.code === "group-full" && largest !== undefined) extendMessage(error, largest());
  attributeToCaller(error);
}
