/**
 * Schemas for the JSON that nodes send. Each schema checks untrusted input and also defines its TypeScript type, so the
 * two cannot drift apart.
 */
import { type PeerId, UniqueId } from "../identity/index.ts";
import { DecodeError } from "../wire/index.ts";

/** Returns the checked value, or throws `DecodeError`. `field` names the value in the error. */
type Schema<T> = (value: unknown, field?: string) => T;
type Shape = Readonly<Record<string, Schema<unknown>>>;

/** The object that a shape describes. A field that accepts `undefined` may be left out. */
type ObjectOf<S extends Shape> = {
  readonly [K in keyof S as undefined extends ReturnType<S[K]> ? never : K]: ReturnType<S[K]>;
} & {
  readonly [K in keyof S as undefined extends ReturnType<S[K]> ? K : never]?: ReturnType<S[K]>;
};

/** Above all limits of a node that keeps its own. */
const ITEMS_MAX = 4_096;
const TEXT_MAX = 4_096;

const isText = (value: unknown): value is string => typeof value === "string" && value.length <= TEXT_MAX;
const isFiniteNumber = (value: unknown): value is number => Number.isFinite(value);
const isNumber = (value: unknown): value is number => isFiniteNumber(value) && value >= 0;
const isList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length <= ITEMS_MAX;
const items = checked(`a list of at most ${ITEMS_MAX}`, isList);

export const text = checked("short text", isText);
export const texts = listWhere("a list of short texts", isText);
/** A finite number that is not negative. */
export const number = checked("a non-negative number", isNumber);
export const numbers = listWhere("a list of non-negative numbers", isNumber);
export const boolean = checked("true or false", (value) => typeof value === "boolean");
export const peerId = checked("an id", (value): value is PeerId => UniqueId.is(value));
/** Any finite number. The field may be missing, but not null. */
export const optionalFinite = checked("a number", (value) => value === undefined || isFiniteNumber(value));
/** The field may be missing, but not null. */
export const optionalTextOrNumber = checked(
  "short text or a number",
  (value) => value === undefined || isText(value) || isFiniteNumber(value),
);
/** Base64 of any length. The field may be missing, but not null. */
export const optionalBase64 = checked("base64", (value) => value === undefined || typeof value === "string");

/** Reads a missing or null field as `undefined`. */
export function optional<T>(schema: Schema<T>): Schema<T | undefined> {
  return (value, field) => (value === undefined || value === null ? undefined : schema(value, field));
}

export function list<T>(item: Schema<T>): Schema<readonly T[]> {
  return (value, field) => items(value, field).map((one) => item(one, field));
}

/** Reads own properties only, and drops unknown ones, because a later version may add fields. */
export function object<S extends Shape>(shape: S): Schema<ObjectOf<S>> {
  const fields = Object.entries(shape);
  return (value) => {
    if (typeof value !== "object" || value === null) throw new DecodeError("the response is not an object");
    const own = (field: string): unknown => (Object.hasOwn(value, field) ? Reflect.get(value, field) : undefined);
    return Object.fromEntries(fields.map(([field, schema]) => [field, schema(own(field), field)])) as ObjectOf<S>;
  };
}

function listWhere<T>(wanted: string, isValid: (value: unknown) => value is T): Schema<readonly T[]> {
  const all = checked(wanted, (values): values is T[] => (values as unknown[]).every(isValid));
  return (value, field) => all(items(value, field), field);
}

function checked<T>(wanted: string, isValid: (value: unknown) => value is T): Schema<T> {
  return (value, field) => {
    if (!isValid(value)) throw new DecodeError(`\`${field}\` in the response is not ${wanted}`);
    return value;
  };
}
