import { isError, LIMITS, MosaikError, mosaikError } from "../env/index.ts";
import { encodeMessagePack, parseWithSchema, type Schema, type Validated, validate } from "../wire/index.ts";
import type { ServiceRuntime } from "./define.ts";

/**
 * Validates and encodes a request or reply. The value itself is sent, because the receiver applies the schema again.
 *
 * @throws `schema-rejected`, `not-encodable`, `too-large`
 */
export function encodeValue(
  service: ServiceRuntime,
  part: "request" | "reply" | "rejection",
  value: unknown,
): Uint8Array {
  const schema = part === "rejection" ? undefined : service[part];
  if (schema !== undefined) parseWithSchema(schema, value, `the ${part} of service \`${service.name}\``);
  let bytes: Uint8Array;
  try {
    bytes = encodeMessagePack(value, 2, part).bytes;
  } catch (cause) {
    const reason = MosaikError.is(cause, "not-encodable") ? `: ${cause.message.replace(" (not-encodable)", "")}` : "";
    const message = `the ${part} of service \`${service.name}\` cannot be encoded${reason}`;
    throw mosaikError("not-encodable", message, { outcome: "not-applied", hidden: { rejected: [value] }, cause });
  }
  const bytesMax = LIMITS.callValueBytesMax;
  if (bytes.length <= bytesMax) return bytes;
  const message = `the ${part} of service \`${service.name}\` is too large: got ${bytes.length} bytes, but the limit is ${bytesMax}; split it, or store it elsewhere and send a reference`;
  throw mosaikError("too-large", message, {
    outcome: "not-applied",
    details: { bytesMax },
    hidden: { rejected: [value] },
  });
}

/** Applies a schema to a peer's value. A schema that throws rejects the value, because a peer must never crash this node. */
export function checkReceived(schema: Schema<unknown> | undefined, value: unknown): Validated<unknown> {
  if (schema === undefined) return { ok: true, value };
  try {
    return validate(schema, value);
  } catch (cause) {
    return { ok: false, issues: [{ message: `the schema threw: ${isError(cause) ? cause.message : "?"}` }] };
  }
}
