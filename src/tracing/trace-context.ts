import type { TraceContext } from "./messages.ts";

/** Version, trace id, parent id and flags. Versions after 00 may append fields. */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:$|(?<!^00.*)-)/;

/** Returns a copy of a context, or an empty one if its `traceparent` is invalid, because `tracestate` means nothing without it. */
export function validTraceContext({ traceparent, tracestate }: Readonly<TraceContext>): TraceContext {
  if (typeof traceparent !== "string" || !TRACEPARENT.test(traceparent)) return {};
  return tracestate === undefined ? { traceparent } : { traceparent, tracestate };
}
