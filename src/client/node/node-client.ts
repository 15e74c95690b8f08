import { bindContext, type Handle } from "../../env/index.ts";
import { openClient } from "../client.ts";
import type { TrackingEnv } from "../tracker.ts";
import { ClientDeadlocks, type LockCalls } from "./deadlocks.ts";
import { AsyncReadTracker } from "./read-tracker.ts";
import { traceJobs } from "./trace-jobs.ts";

type Callback = (...input: unknown[]) => unknown;
type Collection = LockCalls & { work(handler: unknown, options?: unknown): Handle };

/**
 * `openClient`, with what the portable client has no means or no room for: async contexts, tracing, and warnings of
 * deadlocks.
 */
export const openNodeClient: typeof openClient = (given, url, options, defaultFetch) => {
  const env: TrackingEnv = { ...given, tracker: new AsyncReadTracker() };
  // A request carries the calls of many callers, so it must not get the `token` of the one that came first.
  const client = openClient(env, url, bindCallbacks(options), defaultFetch);
  const deadlocks = new ClientDeadlocks(env);
  const open = client.collection as (definition: unknown) => Collection;
  const collection = (definition: string | { readonly name: string }): Collection => {
    const opened = open(definition);
    const name = typeof definition === "string" ? definition : definition.name;
    const start = opened.work;
    const work: Collection["work"] = (handler, settings) => {
      if (typeof handler !== "function") return start(handler, settings);
      return deadlocks.watchWorker(name, bindContext(traceJobs(name, handler as Callback)), (watched) =>
        start(watched, bindCallbacks(settings)),
      );
    };
    return Object.assign(opened, deadlocks.watchLocks(name, opened), { work });
  };
  return Object.assign(deadlocks.watchClient(client), { collection });
};

/** Copies options, with their functions bound to the current context. Anything invalid is left for the usual checks. */
function bindCallbacks<T>(options: T): T {
  const callbacks = Object.entries(options ?? {}).filter(([, value]) => typeof value === "function");
  if (callbacks.length === 0) return options;
  // Keeps properties such as `sendsOnce`.
  const bound = callbacks.map(([name, callback]) => [name, Object.assign(bindContext(callback as Callback), callback)]);
  return Object.assign(Object.create(Object.getPrototypeOf(options)), options, Object.fromEntries(bound));
}
