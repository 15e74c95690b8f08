import { inspect } from "node:util";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { badOption, isError, mosaikError } from "../env/index.ts";

/**
 * A schema from zod, valibot, arktype or any other Standard Schema library. Commands and collections store the schema's
 * output. Streams, topics and services send the input without the fields that the schema strips, and the receiver gets
 * the output.
 */
// biome-ignore lint/suspicious/noExplicitAny: as in the public API, a schema's input is what its library says
export type Schema<Out, In = any> = StandardSchemaV1<In, Out>;

export type Validated<Out, Issue = StandardSchemaV1.Issue> =
  | { readonly ok: true; readonly value: Out }
  | { readonly ok: false; readonly issues: readonly Issue[] };

export interface PlainIssue {
  readonly message: string;
  readonly path: readonly (string | number)[];
}

/** zod also returns a promise if a synchronous transform throws. */
const ASYNC_SCHEMA =
  "must be synchronous, but returned a promise: remove its async refinements and transforms, and make sure that none throws";

/**
 * Explains issues from `tryValidate` that are caused by an async schema. Other issues may quote the value, so they stay
 * out of messages.
 */
export function asyncSchemaHint(issues: readonly Pick<PlainIssue, "message">[]): string {
  return issues[0]?.message.includes(ASYNC_SCHEMA) === true ? `; the schema ${ASYNC_SCHEMA}` : "";
}

/** Validates a value. Only synchronous schemas work, because replicas and hot paths cannot wait. */
export function validate<Out>(schema: Schema<Out>, value: unknown): Validated<Out> {
  const result = schema["~standard"].validate(value);
  if (result instanceof Promise || typeof (result as { then?: unknown }).then === "function") {
    Promise.resolve(result).catch(() => {}); // an unhandled rejection would crash the process
    throw badOption("schema", ASYNC_SCHEMA);
  }
  const settled = result as Exclude<typeof result, Promise<unknown>>;
  if (settled.issues === undefined) return { ok: true, value: settled.value };
  const { issues } = settled;
  return { ok: false, issues: QUOTING_VENDORS.includes(schema["~standard"].vendor) ? hideValues(issues) : issues };
}

/** Like `validate`, but never throws: a schema that fails rejects the value. The issues are plain data. */
export function tryValidate(schema: Schema<unknown> | undefined, value: unknown): Validated<unknown, PlainIssue> {
  if (schema === undefined) return { ok: true, value };
  try {
    const result = validate(schema, value);
    return result.ok ? result : { ok: false, issues: Array.from(result.issues, plainIssue) };
  } catch (cause) {
    return { ok: false, issues: [{ message: `the schema threw: ${messageOf(cause)}`, path: [] }] };
  }
}

/**
 * Reduces an issue from a schema library or a peer to plain data. A path may contain any value, such as the key of a
 * `Map`.
 */
export function plainIssue({ message, path }: StandardSchemaV1.Issue): PlainIssue {
  const keys = Array.from(Array.isArray(path) ? path : [], (part) => (Object(part) === part ? part.key : part));
  return { message: textOf(message), path: keys.map((key) => (typeof key === "number" ? key : textOf(key))) };
}

/** Never converts an object, because that would run its code. */
function textOf(value: unknown): string {
  return Object(value) === value ? "?" : String(value);
}

function messageOf(cause: unknown): string {
  try {
    return isError(cause) ? textOf(cause.message) : "?";
  } catch {
    return "?";
  }
}

/** The libraries whose issues repeat the value that they rejected, and the fields in which they do. */
const QUOTING_VENDORS = ["valibot", "arktype"];
const VALUE_FIELDS = ["input", "data", "value", "received", "actual"];

/** Applications can still read the value in the issues, but JSON and logs leave it out. */
function hideValues(issues: readonly StandardSchemaV1.Issue[]): readonly StandardSchemaV1.Issue[] {
  const isShown = ([name, value]: [string, unknown]): boolean =>
    ["string", "number", "boolean"].includes(typeof value) && !VALUE_FIELDS.includes(name);
  const shown = (): object[] =>
    Array.from(issues, (issue) => ({
      ...Object.fromEntries(Object.entries(issue).filter(isShown)),
      ...plainIssue(issue),
    }));
  // The list itself is kept, because arktype's has further members, such as `summary`.
  for (const key of ["toJSON", inspect.custom]) Reflect.defineProperty(issues, key, { value: shown });
  return issues;
}

/**
 * Returns the schema's output for the value.
 *
 * @param what - names the value in the message: "command `put`", "a value of stream `prices`"
 * @throws `schema-rejected` with the value in `details.rejected`; `bad-option` for a schema that returns a promise
 */
export function parseWithSchema<Out>(schema: Schema<Out>, value: unknown, what: string): Out {
  const result = validate(schema, value);
  if (result.ok) return result.value;
  throw mosaikError("schema-rejected", `${what} does not match its schema`, {
    outcome: "not-applied",
    details: { issues: result.issues },
    hidden: { rejected: [value] },
  });
}
