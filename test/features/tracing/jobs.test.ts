import { deepEqual, equal } from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { type AddTrace, defineQueue, type JobTrace } from "../../../src/index.ts";
import { local, outcomeOf } from "../queues/setup.ts";
import { FAILED, record, request, SUCCEEDED } from "./recorder.ts";

const TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

local("each attempt gets the trace context of the call that added its job", async (shop) => {
  const jobs = shop.collection(defineQueue<string>("jobs"));
  let context: object = {};
  const inject = (message: unknown): void => void Object.assign((message as AddTrace).traceContext, context);
  const extract = (message: unknown): void => {
    const trace = message as JobTrace;
    trace.runInContext = (handler) => request.run(trace.traceContext.tracestate ?? "none", handler);
  };
  const seen: string[] = [];
  subscribe("tracing:mosaik.add:start", inject);
  subscribe("tracing:mosaik.job:start", extract);
  const attempts = await record<JobTrace>("mosaik.job", async () => {
    for (const [name, call] of Object.entries<() => Promise<unknown>>({
      add: () => jobs.add("flaky", { backoffMs: 0 }),
      many: () => jobs.addMany([{ value: "x" }, { value: "x" }]),
      transaction: () => shop.transaction((on) => on(jobs).add("x")),
      run: async () => void outcomeOf(jobs.run("x")),
    })) {
      context = { traceparent: TRACEPARENT, tracestate: `by=${name}` };
      await call();
    }
    for (context of [
      { traceparent: "nonsense" },
      { traceparent: TRACEPARENT, tracestate: `a=${"b".repeat(200)},`.repeat(3) },
    ])
      await jobs.add("x");
    jobs.work(async ({ value, attempt }) => {
      await null;
      seen.push(`${request.getStore()}`);
      if (value === "flaky" && attempt === 1) throw new Error("down");
    });
    await shop.advance(1);
  }).finally(() => {
    unsubscribe("tracing:mosaik.add:start", inject);
    unsubscribe("tracing:mosaik.job:start", extract);
  });
  deepEqual(seen, ["by=add", "by=many", "by=many", "by=transaction", "by=run", "none", "none", "by=add"]);
  deepEqual(
    attempts.slice(5).map(({ message }) => message.traceContext),
    [{}, { traceparent: TRACEPARENT }, { traceparent: TRACEPARENT, tracestate: "by=add" }],
  );
  deepEqual([attempts[0]?.events, attempts.at(-1)?.events], [FAILED, SUCCEEDED]);
  equal(attempts.at(-1)?.message.attempt, 2);
});
