import { types } from "node:util";
import { kindOf as kindOfValue } from "../../../wire/index.ts";

/**
 * The classes of plain data. `typed` is a typed array of any element type, `Buffer` included; `buffer` an `ArrayBuffer`
 * or a `DataView`.
 */
export type PlainKind = "record" | "array" | "map" | "set" | "date" | "typed" | "buffer";

/**
 * The kind of an object, or undefined if it is not plain data, such as a class instance, a function or a `RegExp`.
 *
 * A state may store a command's input, so these are the kinds that the codec accepts. Objects from other realms
 * (`node:vm`, Jest) count too.
 */
export function kindOf(value: object): PlainKind | undefined {
  const kind = kindOfValue(value);
  if (kind === "bytes") return "typed";
  if (kind === "view") return types.isTypedArray(value) ? "typed" : "buffer";
  return kind;
}
