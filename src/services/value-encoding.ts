import { LIMITS, MosaikError, mosaikError, type Rejection } from "../env/index.ts";
import {
  asyncSchemaHint,
  cutText,
  encodeMessagePack,
  encodeMessagePackPooled,
  omitStrippedFields,
  type PlainIssue,
  tryValidate,
} from "../wire/index.ts";
import type { ServiceRuntime } from "./define.ts";

/** How much of a schema's complaint goes back to the caller. */
const ISSUES_MAX = 16;
const ISSUE_BYTES_MAX = 256;

/**
 * Validates and encodes a request, a reply or a `Rejection`. The fields that its schema strips are left out.
 *
 * @throws `schema-rejected`, `not-encodable`, `too-large`
 */
export function encodeValue(
  service: ServiceRuntime,
  part: "request" | "reply" | "rejection",
  value: unknown,
): Uint8Array {
  const schema = part === "rejection" ? undefined : service[part];
  const checked = tryValidate(schema, value);
  if (!checked.ok) {
    const path = checked.issues[0]?.path.join(".");
    const where = path ? ` at ${JSON.stringify(shorten(path))}` : asyncSchemaHint(checked.issues);
    throw mosaikError("schema-rejected", `${describe(service, part)} does not match its schema${where}`, {
      outcome: "not-applied",
      details: { issues: checked.issues },
      hidden: { rejected: [value] },
    });
  }
  let bytes: Uint8Array;
  try {
    const sent =
      part === "rejection" ? contentOf(value as Rejection) : omitStrippedFields(schema, value, checked.value);
    bytes = encodeMessagePackPooled(sent, 2, part);
  } catch (cause) {
    const reason = MosaikError.is(cause, "not-encodable") ? `: ${cause.message.replace(" (not-encodable)", "")}` : "";
    const message = `${describe(service, part)} cannot be encoded${reason}`;
    throw mosaikError("not-encodable", message, { outcome: "not-applied", hidden: { rejected: [value] }, cause });
  }
  const bytesMax = LIMITS.callValueBytesMax;
  if (bytes.length <= bytesMax) return bytes;
  const message = `${describe(service, part)} is too large: got ${bytes.length} bytes, but the limit is ${bytesMax}; split it, or store it elsewhere and send a reference`;
  throw mosaikError("too-large", message, {
    outcome: "not-applied",
    details: { bytesMax },
    hidden: { rejected: [value] },
  });
}

function describe({ name }: ServiceRuntime, part: string): string {
  return `the ${part} ${part === "request" ? "to" : "from"} service \`${name}\``;
}

function contentOf({ reason, data }: Rejection): [string, unknown] {
  return [String(reason), data];
}

/** The value of an `invalid` message. Never throws. */
export function encodeIssues(issues: readonly PlainIssue[]): Uint8Array {
  const shortened = issues.slice(0, ISSUES_MAX).map(({ message, path }) => ({
    message: shorten(message),
    path: path.slice(0, ISSUES_MAX).map((key) => (typeof key === "number" ? key : shorten(key))),
  }));
  return encodeMessagePack(shortened, 2).bytes;
}

/** Also replaces lone surrogates, which a schema creates when it cuts a value for its message. */
function shorten(text: string): string {
  return Buffer.from(cutText(text, ISSUE_BYTES_MAX)).toString();
}
