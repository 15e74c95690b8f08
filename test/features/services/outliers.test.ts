import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Call, Rejection } from "../../../src/index.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { nodes, Repeatable, times, underSeeds, Work } from "./kit.ts";

type Handler = (call: Call) => unknown;

const hang: Handler = ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve));
const fail: Handler = () => Promise.reject(new Error("the database is down"));
const reply: Handler = () => "ok";

/** One server for each handler. The caller is on the node of the first, which is therefore the nearest. */
async function cluster(sim: Simulation, ...handlers: Handler[]) {
  const started = await nodes(sim, ...handlers.map((_, at) => `node-${at}`));
  const runs = handlers.map(() => 0);
  for (const [at, { network }] of started.entries()) {
    network.services.serve(Work, (_, call) => {
      runs[at] = (runs[at] ?? 0) + 1;
      return handlers[at]?.(call);
    });
  }
  const client = (started[0] as (typeof started)[number]).network.services.connect(Work, { timeoutMs: 200 });
  await client.when.online({ minimumOf: handlers.length });
  /** Returns how many of the calls each server ran. */
  const calls = async (count: number, pauseMs: number, call = () => client.call(1)): Promise<number[]> => {
    runs.fill(0);
    for (let left = count; left > 0; left--, await sim.sleep(pauseMs)) await call().catch(() => {});
    return [...runs];
  };
  return { handlers, client, calls };
}

describe("outlier detection", () => {
  for (const [name, broken] of Object.entries({ hangs: hang, throws: fail })) {
    for (const pauseMs of [50, 40_000]) {
      it(`gives few calls to a server that ${name}, ${pauseMs} ms apart, and all once it has recovered`, () =>
        underSeeds(async (sim) => {
          const { handlers, calls } = await cluster(sim, broken, reply);
          const [lost = 0] = await calls(30, pauseMs);
          ok(lost > 3 && lost <= 5, `${lost} of 30`);
          handlers[0] = reply;
          await calls(33, 200);
          deepEqual(await calls(5, 0), [5, 0]);
        }));
    }
  }

  it("returns to a server whose old handlers never end", () =>
    underSeeds(async (sim) => {
      const { handlers, calls } = await cluster(sim, () => new Promise(() => {}), reply);
      deepEqual(await calls(5, 0), [1, 4]);
      handlers[0] = reply;
      await calls(10, 200);
      deepEqual(await calls(5, 0), [5, 0]);
    }));

  it("ejects two servers of three, and one that fails every second call", () =>
    underSeeds(async (sim) => {
      let count = 0;
      const { calls } = await cluster(sim, (call) => (count++ % 2 === 0 ? fail : reply)(call), hang, reply);
      const [, , healthy = 0] = await calls(100, 50);
      ok(healthy >= 80, `${healthy} of 100`);
    }));

  it("ejects none if all servers fail", () =>
    underSeeds(async (sim) => {
      const { client, calls } = await cluster(sim, hang, hang, hang);
      await calls(20, 10);
      deepEqual(await calls(1, 0, () => Promise.allSettled(times(6, () => client.call(1)))), [2, 2, 2]);
    }));

  for (const service of [Work, Repeatable]) {
    it(`remembers a server that blocks until it loses its link${service === Work ? "" : ", if calls are repeated"}`, () =>
      underSeeds(async (sim) => {
        const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
        let blocks = 0;
        ada.network.services.serve(Work, async () => {
          blocks++;
          ada.pause();
          await sim.sleep(15_000);
          ada.resume();
        });
        const client = cyd.network.services.connect(service);
        for (let left = 3; left > 0; left--, await sim.sleep(20_000)) await client.call(1).catch(() => {});
        bob.network.services.serve(Work, () => "ok");
        await client.when.online({ minimumOf: 2 });
        await Promise.allSettled(times(4, () => client.call(1)));
        equal(blocks, 3);
      }));
  }

  /** The nearest server has one slot, which the first call takes forever. The other fails this many calls. */
  async function withFullServer(sim: Simulation, failures: number, firstTimeoutMs: number) {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    let runs = 0;
    ada.network.services.serve(Work, () => new Promise(() => {}), { concurrency: 1 });
    bob.network.services.serve(Work, (_, call) => (++runs <= failures ? fail : reply)(call));
    const client = ada.network.services.connect(Work);
    await client.when.online({ minimumOf: 2 });
    client.call(1, { timeoutMs: firstTimeoutMs }).catch(() => {});
    await sim.sleep(200);
    return async (count: number, timeoutMs: number): Promise<unknown[]> => {
      const results: unknown[] = [];
      while (results.length < count) results.push(await client.call(1, { timeoutMs }).catch(({ code }) => code));
      return results;
    };
  }

  it("ejects none for the sake of a server whose slots are all stuck", () =>
    underSeeds(async (sim) => {
      const calls = await withFullServer(sim, 10, 100);
      deepEqual(await calls(11, 500), [...times(10, () => "call-failed"), "ok"]);
    }));

  it("lets no call wait for a full server after a few failures of the other", () =>
    underSeeds(async (sim) => {
      const calls = await withFullServer(sim, 4, 60_000);
      deepEqual(await calls(5, 500), [...times(4, () => "call-failed"), "ok"]);
    }));

  it("gives a waiting call to an ejected server after the pause, without further calls", () =>
    underSeeds(async (sim) => {
      const calls = await withFullServer(sim, 6, 60_000);
      deepEqual(await calls(7, 200), [...times(6, () => "call-failed"), "no-server"]);
      deepEqual(await calls(1, 5_000), ["ok"]);
    }));

  it("still sends an ejected server the calls that name it", () =>
    underSeeds(async (sim) => {
      const { client, calls } = await cluster(sim, fail, reply);
      const to = sim.node("node-0").peerId;
      deepEqual(await calls(6, 0, () => client.call(1, { to })), [6, 0]);
      deepEqual(await calls(6, 0), [0, 6]);
    }));

  it("counts neither a rejection nor an abort, unless that is a timeout", () =>
    underSeeds(async (sim) => {
      const { handlers, client, calls } = await cluster(sim, () => Promise.reject(new Rejection("sold-out")), reply);
      deepEqual(await calls(10, 10), [10, 0]);
      handlers[0] = hang;
      const abortedBy = (name: string) => () => {
        const controller = new AbortController();
        void sim.sleep(50).then(() => controller.abort(new DOMException("stop", name)));
        return client.call(1, { signal: controller.signal });
      };
      deepEqual(await calls(10, 10, abortedBy("AbortError")), [10, 0]);
      equal((await calls(10, 10, abortedBy("TimeoutError")))[0], 3);
    }));
});
