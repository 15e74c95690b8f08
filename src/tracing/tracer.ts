import { type Channel, channel } from "node:diagnostics_channel";
import { deferred } from "../env/index.ts";
import type { AddTrace, CallTrace, CommandTrace, HandlerTrace, JobTrace, SendTrace, TraceMessage } from "./messages.ts";

/** One traced operation. Only the first call of `succeed` or `fail` counts. */
export interface Span<M extends TraceMessage> {
  readonly message: { -readonly [Field in keyof M]: M[Field] };
  readonly succeed: () => void;
  readonly fail: (error: unknown) => void;
}

/**
 * Publishes the five events of a `TracingChannel`.
 *
 * It does not use `tracePromise`, which returns a different promise. That one settles a microtask later, so results
 * could change their order, and its rejection would be unhandled even where the library has marked the original as
 * handled. Watching the original would hide real unhandled rejections instead. So the operation itself reports its
 * outcome to a `Span`.
 */
export class Tracer<M extends TraceMessage> {
  readonly #start: Channel;
  readonly #end: Channel;
  readonly #error: Channel;
  readonly #asyncStart: Channel;
  readonly #asyncEnd: Channel;

  constructor(name: string) {
    this.#start = channel(`tracing:${name}:start`);
    this.#end = channel(`tracing:${name}:end`);
    this.#error = channel(`tracing:${name}:error`);
    this.#asyncStart = channel(`tracing:${name}:asyncStart`);
    this.#asyncEnd = channel(`tracing:${name}:asyncEnd`);
  }

  /** True if any event has a subscriber or a bound store. */
  get isActive(): boolean {
    return (
      this.#start.hasSubscribers ||
      this.#end.hasSubscribers ||
      this.#error.hasSubscribers ||
      this.#asyncStart.hasSubscribers ||
      this.#asyncEnd.hasSubscribers
    );
  }

  /**
   * Runs the synchronous part of an operation between `start` and `end`. `work` must either throw or eventually end the
   * span.
   */
  trace<R>(message: M, work: (span: Span<M>) => R): R {
    return this.#start.runStores(message, () => {
      const span = this.#openSpan(message);
      try {
        return work(span);
      } catch (error) {
        span.fail(error);
        throw error;
      } finally {
        this.#end.publish(message);
      }
    }) as R;
  }

  /**
   * The outcome is published in a microtask, so subscribers run in the operation's async context, and never in the
   * middle of the library's work.
   */
  #openSpan(message: Span<M>["message"]): Span<M> {
    const { promise: outcome, resolve: settle } = deferred<{ readonly error: unknown } | undefined>();
    void outcome.then((failure) => {
      if (failure !== undefined) this.#error.publish(Object.assign(message, failure));
      this.#asyncStart.publish(message);
      this.#asyncEnd.publish(message);
    });
    return { message, succeed: () => settle(undefined), fail: (error) => settle({ error }) };
  }
}

export const callTracer: Tracer<CallTrace> = new Tracer("mosaik.call");
export const handlerTracer: Tracer<HandlerTrace> = new Tracer("mosaik.handler");
export const addTracer: Tracer<AddTrace> = new Tracer("mosaik.add");
export const jobTracer: Tracer<JobTrace> = new Tracer("mosaik.job");
export const commandTracer: Tracer<CommandTrace> = new Tracer("mosaik.command");
export const sendTracer: Tracer<SendTrace> = new Tracer("mosaik.send");
