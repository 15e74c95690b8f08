import { isError, isRejection, type MosaikError, mosaikError, withoutStack } from "../../env/index.ts";
import { copyOf } from "../machine/plain/plain-copy.ts";

/** The error for the caller of a query that has thrown. A gateway passes it on, so clients get the same one. */
export function queryErrorOf(thrown: unknown): MosaikError {
  if (isRejection(thrown)) {
    const { reason, data } = thrown;
    // The data may be a part of the state.
    const init = { details: { reason }, hidden: { data: copyOf(data) } };
    // It gets the caller's frames later.
    return withoutStack(() => mosaikError("query-rejected", `the state machine rejected the query: ${reason}`, init));
  }
  // A client gets no `cause`, and no member logs it.
  const text = isError(thrown) ? thrown.message : typeof thrown === "string" ? thrown : "no reason was given";
  return mosaikError("query-failed", `the query threw an error: ${text}`, { cause: thrown });
}
