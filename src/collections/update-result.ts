// What the callback of `update` may return. The portable client includes this file.
import { badOption } from "../env/index.ts";

/**
 * Return this from the callback of `update` to delete the entry.
 *
 * @example
 * await stock.update("tea", (count = 0) => (count > 1 ? count - 1 : DELETE));
 */
export const DELETE: unique symbol = Symbol.for("mosaik.delete");

/** The `result` of an `update` whose callback returns `Result`. It is `undefined` after a deletion. */
export type Updated<Result> = Result extends typeof DELETE ? undefined : Result;

/**
 * Returns the value to store, or undefined to leave the key absent.
 *
 * @throws `bad-option` if the callback has returned nothing for an entry that exists
 */
export function valueToStore(returned: unknown, exists: boolean): unknown {
  if (returned !== undefined || !exists) return returned === DELETE ? undefined : returned;
  throw badOption(
    "next",
    "returned nothing for an existing entry: return the value to store, or `DELETE` to delete it",
  );
}
