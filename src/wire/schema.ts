import type { StandardSchemaV1 } from "@standard-schema/spec";
import { badOption, mosaikError } from "../env/index.ts";

/**
 * A schema from zod, valibot, arktype or any other Standard Schema library. The schema's output is what gets sent or
 * stored.
 */
// biome-ignore lint/suspicious/noExplicitAny: as in the public API, a schema's input is what its library says
export type Schema<Out, In = any> = StandardSchemaV1<In, Out>;

export type Validated<Out> =
  | { readonly ok: true; readonly value: Out }
  | { readonly ok: false; readonly issues: readonly StandardSchemaV1.Issue[] };

/** Validates a value. Only synchronous schemas work, because replicas and hot paths cannot wait. */
export function validate<Out>(schema: Schema<Out>, value: unknown): Validated<Out> {
  const result = schema["~standard"].validate(value);
  if (result instanceof Promise || typeof (result as { then?: unknown }).then === "function") {
    Promise.resolve(result).catch(() => {}); // an unhandled rejection would crash the process
    throw badOption("schema", "must be synchronous");
  }
  const settled = result as Exclude<typeof result, Promise<unknown>>;
  return settled.issues === undefined ? { ok: true, value: settled.value } : { ok: false, issues: settled.issues };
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
