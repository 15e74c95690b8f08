// A value is encoded when it is passed, which may be before this member knows the group's version. So it always marks its
// buffers, and a command drops the markers if some member may be unable to read them.
import { withoutBufferMarkers } from "../../wire/index.ts";
import type { Operation } from "../state/index.ts";

const MARKERS_VERSION = 7;
/** The fields of operations that hold encoded values, at any depth. */
const VALUE_FIELDS = ["value", "values", "result", "detail"];

/** Returns the operations as every member of a group with this version can read them. */
export function readableAt<T extends Operation | readonly Operation[]>(version: number | undefined, operations: T): T {
  return (version ?? 0) >= MARKERS_VERSION ? operations : (unmarked(operations, false) as T);
}

/** Copies only what changes. */
function unmarked(part: unknown, isValue: boolean): unknown {
  if (typeof part === "string") return isValue ? withoutBufferMarkers(part) : part;
  if (typeof part !== "object" || part === null) return part;
  const isList = Array.isArray(part);
  let copy: object | undefined;
  for (const [name, field] of Object.entries(part)) {
    const changed = unmarked(field, isList ? isValue : VALUE_FIELDS.includes(name));
    if (Object.is(changed, field)) continue;
    copy ??= isList ? [...part] : { ...part };
    Reflect.set(copy, name, changed);
  }
  return copy ?? part;
}
