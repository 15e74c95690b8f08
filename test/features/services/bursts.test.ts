import { deepEqual, equal, ok } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { describe, it } from "node:test";
import { z } from "zod";
import { defineService } from "../../../src/index.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { blocker, failure, nodes, serveName, times, underSeeds, Work } from "./kit.ts";

/** A server whose handler blocks for 50 ms, and a client on the same node. */
async function blocking(sim: Simulation, onStart: (request: unknown) => void = () => {}) {
  const [ada] = await nodes(sim, "ada");
  const block = blocker(ada);
  const started: unknown[] = [];
  const server = ada.network.services.serve(Work, (request) => {
    started.push(request);
    onStart(request);
    block(50);
  });
  const client = ada.network.services.connect(Work);
  await client.when.online();
  return { ada, started, server, client };
}

describe("a burst of synchronous handlers", () => {
  it("sends finished replies, and sees cancellations, before it starts further calls", () =>
    underSeeds(async (sim) => {
      const { started, client } = await blocking(sim);
      const controller = new AbortController();
      const first = client.call(0).then(() => controller.abort());
      await Promise.allSettled([first, ...times(19, (index) => client.call(1 + index, { signal: controller.signal }))]);
      await sim.sleep(10);
      ok(started.length <= 3, `${started} started`);
    }));

  it("counts deadlines from the arrival, and skips the calls that have expired", () =>
    underSeeds(async (sim) => {
      const { started, client } = await blocking(sim);
      await Promise.allSettled(times(20, (index) => client.call(index, { timeoutMs: 180 })));
      await client.call("next");
      deepEqual(started, [0, 1, 2, 3, "next"]);
    }));

  it("also yields if the handlers block after an `await`", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const block = blocker(ada);
      let started = 0;
      ada.network.services.serve(Work, async () => {
        await started++;
        block(10);
      });
      const client = ada.network.services.connect(Work, { timeoutMs: 500 });
      await client.when.online();
      const results = await Promise.allSettled(times(200, (index) => client.call(index)));
      const answered = results.filter(({ status }) => status === "fulfilled").length;
      ok(answered >= 32 && started <= 64, `${started} started, ${answered} answered`);
    }));

  it("starts a newer call before one whose time is nearly up", () =>
    underSeeds(async (sim) => {
      const { started, client } = await blocking(sim);
      const burst = times(20, (index) => client.call(index, { timeoutMs: 1_030 }));
      await Promise.allSettled([...burst, client.call("newer")]);
      deepEqual(started.slice(18, 20), [18, "newer"]);
    }));

  it("passes on the calls that have not started when the server closes", () =>
    underSeeds(async (sim) => {
      const { ada, started, server, client } = await blocking(sim);
      const calls = times(10, (index) => client.call(index));
      await calls[0];
      await server.close();
      const { requests } = serveName(ada, 0);
      await Promise.all(calls);
      ok(requests.length > 0);
      deepEqual(
        [...started, ...requests],
        times(10, (index) => index),
      );
    }));
});

describe("calls that share a frame", () => {
  it("do not start if their cancellation is in it too", () =>
    underSeeds(async (sim) => {
      const { started, client } = await blocking(sim);
      const controller = new AbortController();
      const aborted = failure(client.call(0, { signal: controller.signal }), "no-reply", "unknown");
      controller.abort();
      await Promise.all([aborted, client.call(1)]);
      deepEqual(started, [1]);
    }));

  it("run schemas and abort listeners in the async context of `serve` or `connect`", () =>
    underSeeds(async (sim) => {
      const [{ network }] = await nodes(sim, "ada");
      const storage = new AsyncLocalStorage<string>();
      const seen = new Set<string>();
      const note = (what: string): boolean => seen.add(`${what} in ${storage.getStore()}`).size > 0;
      const noting = (what: string) => z.unknown().refine(() => note(what));
      storage.run("serve", () =>
        network.services.serve(
          defineService<unknown, unknown>("work", { request: noting("request") }),
          (isHeld, { signal }) =>
            isHeld ? new Promise((end) => signal.addEventListener("abort", () => end(note("abort")))) : 1,
        ),
      );
      const client = storage.run("connect", () =>
        network.services.connect(defineService<boolean, unknown>("work", { reply: noting("reply") })),
      );
      await client.when.online();
      const call = (isHeld: boolean) => storage.run("a caller", () => client.call(isHeld, { timeoutMs: 50 }));
      await Promise.allSettled([call(true), call(false)]);
      await sim.sleep(10);
      storage.disable();
      equal([...seen].sort().join(", "), "abort in serve, reply in connect, request in serve");
    }));
});
