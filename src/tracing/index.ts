/**
 * Publishes calls, commands and stream sends on `node:diagnostics_channel`. `docs/guides/tracing.md` describes the channels.
 *
 * Hot paths check `isActive` before they build a message, so tracing allocates nothing without a subscriber.
 */
export { CapturedContext } from "./captured-context.ts";
export type { CallTrace, CommandTrace, HandlerTrace, SendTrace, TraceContext, TraceMessage } from "./messages.ts";
export { validTraceContext } from "./trace-context.ts";
export { traceHandler } from "./trace-handler.ts";
export { callTracer, commandTracer, handlerTracer, type Span, sendTracer, type Tracer } from "./tracer.ts";
