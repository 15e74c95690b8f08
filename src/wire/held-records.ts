/**
 * A transform may keep a record in a private field or a closure, where nothing shows which of its fields are needed.
 * That takes two things: the record itself must reach the transform, and the output must have room to hide it.
 */
import { type FieldWatch, objectsIn, type Use, type WatchedRecord } from "./field-uses.ts";
import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/** Each kind of record costs one validation. Beyond this many, a record counts as not handed on. */
const KINDS_MAX = 256;
/** By schema, and by the names that it reads from a record. */
const VERDICTS = new WeakMap<object, Map<string, boolean>>();

/** Whether the output may hold a record of which it lacks a field. The counterpart is at the record's place in it. */
export type MayBeHeld = (record: object, counterpart: unknown, use: Use) => boolean;

export function heldRecords(schema: Schema<unknown>, output: unknown, { records }: FieldWatch): MayBeHeld {
  const hasHolder = containsHolder(output);
  return (record, counterpart, use) => {
    if (counterpart !== undefined && Object(counterpart) !== counterpart) return false;
    if (use === "ignored") return hasHolder && isHandedOn(schema, records.get(record) as WatchedRecord);
    // Listing proves little, because a step that copies its input does it too.
    if (counterpart === undefined || kindOf(counterpart as object) !== "record") return true;
    return containsHolder(Object.entries(counterpart as object).filter(([name]) => !Object.hasOwn(record, name)));
  };
}

function containsHolder(output: unknown): boolean {
  return [...objectsIn(output)].some((object) => kindOf(object) === undefined && !(object instanceof URL));
}

/** True if a transform gets the record itself, and not the copy that an object schema makes of its declared fields. */
function isHandedOn(schema: Schema<unknown>, watched: WatchedRecord): boolean {
  const verdicts = VERDICTS.get(schema) ?? new Map<string, boolean>();
  VERDICTS.set(schema, verdicts);
  const kind = Array.from(watched.names, String).join();
  if (!verdicts.has(kind) && verdicts.size < KINDS_MAX)
    verdicts.set(kind, !deletesUndeclared(schema) && acceptsDisguised(schema, watched));
  return verdicts.get(kind) === true;
}

/**
 * True if the schema reads and accepts the record when it poses as an array. An object schema that strips fields does
 * not, except in Valibot, where the record therefore poses as a function.
 */
function acceptsDisguised(schema: Schema<unknown>, { record, replace, names }: WatchedRecord): boolean {
  let isRead = false;
  // The item makes a union's variant for lists reject it.
  const disguise = schema["~standard"].vendor === "valibot" ? () => {} : [Symbol("invalid")];
  const disguised = new Proxy(disguise, {
    get: (target, name) => {
      const isField = names.has(name) && name !== "length";
      isRead ||= isField;
      return Reflect.get(isField ? record : target, name);
    },
    has: (_, name) => name in record,
  });
  return tryValidate(schema, replace(disguised)).ok && isRead;
}

/** ArkType's object schemas accept both disguises. They hand a record on, unless they are told to strip it. */
function deletesUndeclared(schema: Schema<unknown>): boolean {
  const { vendor } = schema["~standard"];
  return vendor === "arktype" && JSON.stringify(Reflect.get(schema, "json") ?? {}).includes('"undeclared":"delete"');
}
