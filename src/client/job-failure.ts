import { isRejection } from "../env/index.ts";
import { tagged, untagged } from "../typed-json/index.ts";

/** The group keeps less than this of any part. */
const PART_LENGTH_MAX = 8_192;

/** The options of `fail` that describe what a handler has thrown. Never throws, and always fits into a request. */
export function describeFailure(thrown: unknown): Record<string, unknown> {
  const failure: Record<string, unknown> = {};
  const keep = (name: string, part: unknown): void => {
    if (typeof part === "string") failure[name] = part.slice(0, PART_LENGTH_MAX);
    else if (Number.isFinite(part)) failure[name] = part;
  };
  try {
    const { message, stack, code, status, statusCode, cause } = Object(thrown);
    keep("message", String(message || cause?.message || thrown));
    keep("stack", stack && `${stack}${cause?.stack ? `\nCaused by: ${cause.stack}` : ""}`);
    keep("code", code ?? cause?.code);
    keep("status", status ?? statusCode ?? cause?.status ?? cause?.statusCode);
    if (isRejection(thrown)) {
      keep("reason", String(thrown.reason));
      const data = tagged(thrown.data);
      if (JSON.stringify(data).length <= PART_LENGTH_MAX) failure.data = untagged(data);
    }
  } catch {
    // The failure is recorded without the parts that cannot be read or encoded.
  }
  return failure;
}
