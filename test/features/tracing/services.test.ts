// Service calls on `diagnostics_channel`, and their trace context.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { tracingChannel } from "node:diagnostics_channel";
import { type CallTrace, defineService, type HandlerTrace, Rejection, type TraceContext } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { FAILED, record, request, SUCCEEDED } from "./recorder.ts";

const Echo = defineService<string, unknown>("echo");
const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

async function onStart<M>(name: string, subscriber: (message: M) => void, work: () => Promise<void>): Promise<void> {
  const { start } = tracingChannel(name);
  const listener = (message: unknown): void => subscriber(message as M);
  start.subscribe(listener);
  await work().finally(() => start.unsubscribe(listener));
}

scenario("a call and its handler publish names, sizes and errors, but no requests or replies", async (nodes) => {
  const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob")];
  ada.services.serve(Echo, async (text) => {
    if (text === "reject!") throw new Rejection("denied");
    return text === "symbol!" ? Symbol() : text;
  });
  const client = bob.services.connect(Echo);
  let calls: Awaited<ReturnType<typeof record<CallTrace>>> = [];
  const handlers = await record<HandlerTrace>("mosaik.handler", async () => {
    calls = await record<CallTrace>("mosaik.call", async () => {
      await request.run("a", () => client.call("hunter2"));
      await rejects(client.call("reject!"), { code: "call-rejected" });
      await rejects(client.call("symbol!"), { code: "call-failed" });
      await rejects(client.call("hunter2", { signal: AbortSignal.abort() }), { name: "AbortError" });
    });
  });
  const common = { service: "echo", traceContext: {}, requestBytes: 8 };
  deepEqual(calls[0], { message: { ...common, server: ada.peerId }, events: SUCCEEDED, requests: new Set(["a"]) });
  deepEqual(handlers[0]?.message, { ...common, caller: bob.peerId });
  deepEqual(
    [calls.map(({ events }) => events), handlers.map(({ events }) => events)],
    [
      [SUCCEEDED, FAILED, FAILED, FAILED],
      [SUCCEEDED, FAILED, FAILED],
    ],
  );
});

scenario("the handler's side sees a valid trace context, and an invalid one does not fail the call", async (nodes) => {
  (await nodes.start("ada")).services.serve(Echo, (text) => text);
  const client = (await nodes.start("bob")).services.connect(Echo);
  const later = `${traceparent.replace("00", "01")}-more`;
  const invalid = [`${traceparent}-more`, `${later}${"e".repeat(512)}`, traceparent.toUpperCase(), "", 7];
  invalid.push(traceparent.replace("00", "ff"), traceparent.replace(/\w{32}/, "0".repeat(32)));
  const cases: readonly (readonly [given: object, seen: TraceContext])[] = [
    [
      { traceparent, tracestate: "a=1", baggage: "user=ann" },
      { traceparent, tracestate: "a=1" },
    ],
    [{ traceparent: later }, { traceparent: later }],
    [{ traceparent, tracestate: `a=${"1".repeat(254)},b=${"1".repeat(254)}` }, { traceparent }],
    [
      { traceparent, tracestate: "a@b=1 2,, c=3" },
      { traceparent, tracestate: "a@b=1 2,, c=3" },
    ],
    ...["NOT a list;;==", "a=", "a=1=2", "a=1,".repeat(33)].map(
      (tracestate) => [{ traceparent, tracestate }, { traceparent }] as const,
    ),
    [{ traceparent, tracestate: "a=1\r\nb=2" }, { traceparent }],
    ...invalid.map((text) => [{ traceparent: text, tracestate: "a=1" }, {}] as const),
  ];
  for (const [given, seen] of cases) {
    const inject = ({ traceContext }: CallTrace) => Object.assign(traceContext, given);
    const [handler] = await record<HandlerTrace>("mosaik.handler", () =>
      onStart("mosaik.call", inject, async () => equal(await client.call("a"), "a")),
    );
    deepEqual(handler?.message.traceContext, seen, JSON.stringify(given));
  }
});

scenario(
  "a handler starts in the async context of `serve`, whatever its callers and earlier calls did",
  async (nodes) => {
    const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob")];
    try {
      request.run("serve", () =>
        ada.services.serve(Echo, (text) => {
          const seen = request.getStore();
          request.enterWith(text);
          return seen;
        }),
      );
      for (const network of [ada, bob]) {
        const client = request.run("connect", () => network.services.connect(Echo));
        const calls = ["a", "b"].map((name) =>
          request.run(name, async () => [await client.call(name), request.getStore()]),
        );
        deepEqual((await Promise.all(calls)).flat(), ["serve", "a", "serve", "b"]);
      }
    } finally {
      request.disable();
    }
  },
);

scenario("a handler runs exactly once, even if `runInContext` calls it twice or never", async (nodes) => {
  const { services } = await nodes.start("ada");
  let runs = 0;
  services.serve(Echo, () => ++runs);
  const client = services.connect(Echo);
  for (const [at, times] of [2, 0].entries()) {
    const subscriber = (message: HandlerTrace): void => {
      message.runInContext = (handler) => Array.from({ length: times }, handler);
    };
    await onStart("mosaik.handler", subscriber, async () => deepEqual([await client.call(""), runs], [at + 1, at + 1]));
  }
});

scenario("the span of a handler fails if its call timed out, even if the handler returns normally", async (nodes) => {
  const { services, clock } = await nodes.start("ada");
  services.serve(Echo, () => clock.sleep(200));
  const [handler] = await record<HandlerTrace>("mosaik.handler", async () => {
    await rejects(services.connect(Echo).call("", { timeoutMs: 100 }), { code: "no-reply" });
    await clock.sleep(200);
  });
  deepEqual([handler?.events, (handler?.message.error as Error | undefined)?.name], [FAILED, "TimeoutError"]);
});
