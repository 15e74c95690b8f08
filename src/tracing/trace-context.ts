import type { TraceContext } from "./messages.ts";

/** Version, trace id, parent id and flags. Versions after 00 may append fields. */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:$|(?<!^00.*)-)/;

/** One entry of a `tracestate`. It may be empty. */
const ENTRY = /^(?:[\da-z][\da-z_*/@-]{0,255}=(?:(?![,=])[ -~]){1,256})?$/;
const ENTRIES_MAX = 32;

/**
 * Returns a copy of a context, or an empty one if its `traceparent` is invalid, because `tracestate` means nothing
 * without it.
 */
export function validTraceContext({ traceparent, tracestate }: Readonly<TraceContext>): TraceContext {
  if (typeof traceparent !== "string" || !TRACEPARENT.test(traceparent)) return {};
  return isTraceState(tracestate) ? { traceparent, tracestate } : { traceparent };
}

function isTraceState(text: unknown): text is string {
  if (typeof text !== "string") return false;
  const entries = text.split(",", ENTRIES_MAX + 1);
  return entries.length <= ENTRIES_MAX && entries.every((entry) => ENTRY.test(entry.trim()));
}
