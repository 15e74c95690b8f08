import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineService } from "../../../src/index.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { hold, nodes, throttle, times, underSeeds, Work } from "./kit.ts";

const Echo = defineService<number, number>("echo");

async function pair(sim: Simulation) {
  const [ada, bob] = await nodes(sim, "ada", "bob");
  const { held } = hold(ada);
  ada.network.services.serve(Echo, (value) => value);
  const [work, echo] = [bob.network.services.connect(Work), bob.network.services.connect(Echo)] as const;
  await Promise.all([work.when.online(), echo.when.online()]);
  return { ada, bob, held, work, echo };
}

describe("services between two nodes", () => {
  it("share one connection, which closes after the last client", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      await sim.sleep(10_000);
      const before = sim.wire.connectionCount;
      const services = times(50, (at) => defineService<void, number>(`service-${at}`));
      for (const [at, service] of services.entries()) ada.network.services.serve(service, () => at);
      const clients = services.map((service) => bob.network.services.connect(service));
      deepEqual(
        await Promise.all(clients.map((client) => client.call())),
        times(50, (at) => at),
      );
      equal(sim.wire.connectionCount, before + 1);
      await Promise.all(clients.map((client) => client.close()));
      await sim.sleep(6_000);
      equal(sim.wire.connectionCount, before);
    }));

  it("share it among many clients of a single service", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      ada.network.services.serve(Echo, (value) => value);
      await sim.sleep(10_000);
      const before = sim.wire.connectionCount;
      await Promise.all(times(10, (at) => bob.network.services.connect(Echo).call(at)));
      equal(sim.wire.connectionCount, before + 1);
    }));

  it("do not wait for each other's megabytes on a slow line", () =>
    underSeeds(async (sim) => {
      const { ada, held, work, echo } = await pair(sim);
      throttle(sim, ada, 1_000_000);
      const large = Promise.all(times(2, () => work.call(1)));
      await sim.until(() => held.length === 2, 1_000);
      for (const { reply } of held) reply(new Uint8Array(3_000_000));
      for (let count = 0; count < 5; count++) equal(await echo.call(count, { timeoutMs: 1_000 }), count);
      await large;
    }));

  it("keep a running call through a block, while an idle client reconnects", () =>
    underSeeds(async (sim) => {
      const { ada, held, work, echo } = await pair(sim);
      const call = work.call(1, { timeoutMs: 60_000 });
      await sim.until(() => held.length > 0, 1_000);
      ada.pause();
      await sim.sleep(20_000);
      deepEqual([work.isOnline, echo.isOnline], [false, false]);
      ada.resume();
      held[0]?.reply("done");
      deepEqual([await call, await echo.call(1)], ["done", 1]);
    }));

  it("deliver a large reply to a caller that is blocked until its server has closed", () =>
    underSeeds(async (sim) => {
      const { ada, bob, held, work, echo } = await pair(sim);
      for (let count = 0; count < 10; count++) await echo.call(count);
      const call = work.call(1, { timeoutMs: 60_000 });
      await sim.until(() => held.length > 0, 1_000);
      bob.pause();
      held[0]?.reply("x".repeat(150_000));
      await ada.close();
      bob.resume();
      equal(String(await call).length, 150_000);
    }));
});
