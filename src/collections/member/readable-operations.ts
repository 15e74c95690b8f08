// An operation is built when it is called, which may be before this member knows the group's version. So it always has
// the latest form, and a command converts it if some member may be unable to read that.
import type { Clock } from "../../env/index.ts";
import { withoutBufferMarkers } from "../../wire/index.ts";
import { deadlineOf, isWallTtl, type Operation } from "../state/index.ts";

type WallClock = Pick<Clock, "wallMs">;

const VERSION = 7;
/** The fields of operations that hold encoded values, at any depth. */
const VALUE_FIELDS = ["value", "values", "result", "detail"];

/** Returns the operations as every member of a group with this version can read them. */
export function readableAt(
  version: number | undefined,
  operations: readonly Operation[],
  clock: WallClock,
): readonly Operation[] {
  return (version ?? 0) >= VERSION ? operations : operations.map((one) => oneReadableAt(version, one, clock));
}

/** Below version 7, a value has no markers, and a time to live starts now, by this node's clock. */
export function oneReadableAt(version: number | undefined, operation: Operation, clock: WallClock): Operation {
  if ((version ?? 0) >= VERSION) return operation;
  const lifetime = "lifetime" in operation ? operation.lifetime : undefined;
  const timed = isWallTtl(lifetime) ? { ...operation, lifetime: deadlineOf(lifetime, clock.wallMs()) } : operation;
  return unmarked(timed, false) as Operation;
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
