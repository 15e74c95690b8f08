import { queueMicrotask } from "../env/index.ts";
import type { HandlerTrace } from "./messages.ts";
import { handlerTracer, type Span } from "./tracer.ts";

/** Calls `invoke` exactly once and synchronously, whatever a subscriber's `runInContext` does. */
export function traceHandler(message: HandlerTrace, invoke: (span: Span<HandlerTrace>) => void): void {
  handlerTracer.trace(message, (span) => {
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
