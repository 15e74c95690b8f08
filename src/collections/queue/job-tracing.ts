import { LIMITS } from "../../env/index.ts";
import { addTracer, type TraceContext, validTraceContext } from "../../tracing/index.ts";
import { type JobRecord, type NewJob, NO_EXTRAS } from "../state/queue/index.ts";

/**
 * Publishes a call that adds jobs.
 *
 * @returns a function that attaches the subscribers' trace context to each of its jobs
 */
export function traceAdd(queue: string): (added: NewJob) => NewJob {
  if (!addTracer.isActive) return unchanged;
  const message = { queue, traceContext: {} };
  addTracer.trace(message, (span) => span.succeed());
  const { traceparent, tracestate } = validTraceContext(message.traceContext);
  if (!isStorable(traceparent)) return unchanged;
  const context = { traceparent, tracestate: isStorable(tracestate) ? tracestate : "" };
  return ({ job, replaces }) => ({ job: { ...job, extras: { ...(job.extras ?? NO_EXTRAS), ...context } }, replaces });
}

/** The context that was stored with a job. Empty if it has no valid one. */
export function traceContextOf({ extras = NO_EXTRAS }: JobRecord): TraceContext {
  return validTraceContext({ traceparent: extras.traceparent, tracestate: extras.tracestate || undefined });
}

function unchanged(added: NewJob): NewJob {
  return added;
}

function isStorable(text: string | undefined): text is string {
  return text !== undefined && text.length <= LIMITS.jobTraceBytesMax && /^[\t -~]+$/.test(text);
}
