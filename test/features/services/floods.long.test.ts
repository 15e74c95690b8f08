import { equal, match, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { Simulation } from "../../../src/sim/simulation.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { failure, hold, nodes, statsOf, times, Work } from "./kit.ts";

const MiB = 1024 * 1024;

/** One seed, because each scenario moves many megabytes. */
function once(scenario: (sim: Simulation) => Promise<void>): Promise<void> {
  const sim = new Simulation({ seed: FIRST_SEED });
  return sim.world.run(() => scenario(sim));
}

describe("a server's memory is bounded", () => {
  it("when the requests of running calls are large", () =>
    once(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { held } = hold(ada);
      const request = new Uint8Array(2 * MiB);
      for (const client of times(2, () => ada.network.services.connect(Work))) times(34, () => client.call(request));
      await sim.sleep(100);
      equal(held.length, LIMITS.runningCallsBytesMax / request.length);
      for (const { reply } of held) reply();
      await sim.sleep(100);
      equal(held.length, 68);
    }));

  it("when small requests decode to large values", () =>
    once(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { held } = hold(ada);
      // 100 KB encoded, and 7.2 MB by the estimate.
      const request = times(100_000, () => ({}));
      const client = ada.network.services.connect(Work);
      times(22, () => client.call(request));
      await sim.sleep(100);
      equal(held.length, 19);
    }));

  it("and a distant client still gets its turn", () =>
    once(async (sim) => {
      const [ada, far] = await nodes(sim, "ada", "far");
      const delay = { fromUs: 25_000, toUs: 25_000 };
      sim.networkFaults.begin({ kind: "delay", concerns: (from) => from === far.address, delay });
      const { held } = hold(ada);
      const distant = far.network.services.connect(Work);
      await distant.when.online();
      const request = new Uint8Array(4 * MiB - 5);
      for (const client of times(2, () => ada.network.services.connect(Work))) times(19, () => client.call(request));
      await sim.sleep(100);
      void distant.call("small");
      for (const { reply } of held.slice(0, 3)) {
        await sim.sleep(200);
        reply();
      }
      await sim.sleep(200);
      ok(held.some((call) => call.request === "small"));
      ok(statsOf(ada).passedOn <= 8, `${statsOf(ada).passedOn} calls were passed on`);
    }));

  it("when a caller does not read its replies", () =>
    once(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const reply = new Uint8Array(MiB);
      ada.network.services.serve(Work, () => reply);
      const client = bob.network.services.connect(Work);
      await client.when.online();
      const cut = { kind: "cut-one-way", concerns: (from: string) => from === ada.address, isBlocking: true } as const;
      sim.networkFaults.begin(cut);
      const calls = times(30, () => client.call(1));
      await sim.sleep(1_000);
      ok(statsOf(ada).handled < 16, `${statsOf(ada).handled} handlers ran`);
      sim.networkFaults.end(cut);
      await Promise.all(calls);
      equal(statsOf(ada).handled, 30);
    }));

  it("when many large replies are ready together, and only the excess fails", () =>
    once(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada);
      const client = bob.network.services.connect(Work);
      const calls = Promise.allSettled(times(24, () => client.call(1)));
      await sim.sleep(1_000);
      for (const { reply } of held) reply(new Uint8Array(3 * MiB));
      const errors = (await calls).flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
      ok(errors.length > 0 && errors.length <= 5, `${errors.length} calls failed`);
      for (const { message } of errors) match(message, /too many replies were waiting.*call-failed/);
    }));
});

describe("limits", () => {
  it("a request or reply may have 4 MiB", () =>
    once(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      ada.network.services.serve(Work, (request) => (typeof request === "number" ? new Uint8Array(request) : request));
      const client = bob.network.services.connect(Work);
      await failure(client.call(new Uint8Array(4 * MiB)), "too-large", "not-applied");
      match(
        (await failure(client.call(4 * MiB), "call-failed", "unknown")).message,
        /reply is larger than 4194304 bytes/,
      );
      equal(((await client.call(new Uint8Array(4 * MiB - 5))) as Uint8Array).length, 4 * MiB - 5);
    }));

  it("a client rejects a flood of calls, by count and by size", () =>
    once(async (sim) => {
      const [{ network }] = await nodes(sim, "ada");
      for (const [count, request] of [
        [LIMITS.openCallsMax, 1],
        [64, new Uint8Array(2 * MiB)],
      ] as const) {
        const client = network.services.connect(Work);
        const calls = times(count, () => client.call(request));
        await failure(client.call(1), "overloaded", "not-applied");
        await client.close();
        await failure(calls.at(-1) as Promise<unknown>, "closed", "not-applied");
      }
    }));
});
