/**
 * Publishes calls, jobs, commands and stream sends on `node:diagnostics_channel`. `docs/guides/tracing.md` describes
 * the channels.
 *
 * Hot paths check `isActive` before they build a message, so tracing allocates nothing without a subscriber.
 */
export type {
  AddTrace,
  CallTrace,
  CommandTrace,
  HandlerTrace,
  JobTrace,
  SendTrace,
  TraceContext,
  TraceMessage,
} from "./messages.ts";
export { validTraceContext } from "./trace-context.ts";
export { traceHandler, traceInContext } from "./trace-handler.ts";
export { addTracer, callTracer, commandTracer, handlerTracer, jobTracer, type Span, sendTracer } from "./tracer.ts";
