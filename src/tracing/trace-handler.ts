import { queueMicrotask } from "../env/index.ts";
import type { HandlerTrace, TraceMessage } from "./messages.ts";
import { handlerTracer, type Span, type Tracer } from "./tracer.ts";

export function traceHandler(message: HandlerTrace, invoke: (span: Span<HandlerTrace>) => void): void {
  traceInContext(handlerTracer, message, invoke);
}

/** Calls `invoke` exactly once and synchronously, whatever a subscriber's `runInContext` does. */
export function traceInContext<M extends TraceMessage & Pick<HandlerTrace, "runInContext">>(
  tracer: Tracer<M>,
  message: M,
  invoke: (span: Span<M>) => void,
): void {
  tracer.trace(message, (span) => {
    let hasRun = false;
    const runOnce = (): void => {
      if (hasRun) return;
      hasRun = true;
      invoke(span);
    };
    try {
      message.runInContext?.(runOnce);
    } catch (error) {
      // Node reports an exception in a subscriber the same way.
      queueMicrotask(() => {
        throw error;
      });
    }
    runOnce();
  });
}
