import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import type { TraceMessage } from "../../../src/index.ts";

/** Stands for a tracer's notion of the current request. */
export const request = new AsyncLocalStorage<string>();

export interface Recorded<M> {
  readonly message: M;
  readonly events: string[];
  /** The current request at each event. */
  readonly requests: Set<string | undefined>;
}

export const SUCCEEDED = ["start", "end", "asyncStart", "asyncEnd"];
export const FAILED = ["start", "end", "error", "asyncStart", "asyncEnd"];

/** Returns the operations that were published on a tracing channel while `work` ran. */
export async function record<M extends TraceMessage>(
  name: string,
  work: () => Promise<unknown>,
): Promise<Recorded<M>[]> {
  const all = new Map<M, Recorded<M>>();
  const on = (event: string) => (message: M) => {
    const one: Recorded<M> = all.get(message) ?? { message, events: [], requests: new Set() };
    all.set(message, one);
    one.events.push(event);
    one.requests.add(request.getStore());
  };
  const subscribers = {
    start: on("start"),
    end: on("end"),
    error: on("error"),
    asyncStart: on("asyncStart"),
    asyncEnd: on("asyncEnd"),
  };
  const channel = tracingChannel<unknown, M>(name);
  channel.subscribe(subscribers);
  try {
    await work();
    return [...all.values()];
  } finally {
    channel.unsubscribe(subscribers);
    // The files of `npm test` share processes, and an enabled store slows every promise down.
    request.disable();
  }
}
