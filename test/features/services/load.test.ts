import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { MosaikError, Rejection } from "../../../src/index.ts";
import { failure, hold, nodes, serveName, statsOf, throttle, times, underSeeds, Work } from "./kit.ts";

describe("the choice of a server", () => {
  it("gives a slow server fewer calls", () =>
    underSeeds(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      const [slow, fast] = [serveName(ada, 200), serveName(bob, 5)];
      const client = cyd.network.services.connect(Work);
      await client.when.online({ minimumOf: 2 });
      // The callers share the calls, because a lone caller finds both servers idle and takes the nearer one.
      let left = 100;
      await Promise.all(
        times(4, async () => {
          while (left-- > 0) await client.call(1);
        }),
      );
      ok(slow.requests.length >= 2 && slow.requests.length <= 8, `${slow.requests.length} of 100`);
      equal(slow.requests.length + fast.requests.length, 100);
    }));

  it("avoids a server that fails quickly until it recovers, but not one that rejects calls", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      let thrown: Error = new Error("the database is down");
      ada.network.services.serve(Work, () => Promise.reject(thrown));
      const { requests } = serveName(bob, 20);
      const client = ada.network.services.connect(Work);
      await client.when.online({ minimumOf: 2 });
      for (let left = 50; left > 0; left--, await sim.sleep(10)) client.call(1).catch(() => {});
      ok(requests.length >= 45, `${requests.length} of 50`);
      thrown = new Rejection("sold-out");
      await sim.sleep(1_000);
      for (let left = 3; left > 0; left--) await failure(client.call(1), "call-rejected", undefined);
    }));

  it("prefers the nearest of equally busy servers, obeys `to`, and stops probing while idle", () =>
    underSeeds(async (sim) => {
      const [far, near, cyd] = await nodes(sim, "far", "near", "cyd");
      const delay = { fromUs: 20_000, toUs: 20_000 };
      sim.networkFaults.begin({ kind: "delay", concerns: (from) => from === far.address, delay });
      for (const node of [far, near]) serveName(node, 1);
      const client = cyd.network.services.connect(Work);
      await sim.sleep(3_000);
      deepEqual([await client.call(1), await client.call(2)], ["near", "near"]);
      deepEqual(await Promise.all([client.call(1), client.call(2)]), ["near", "far"]);
      const absent = failure(client.call(1, { to: cyd.network.peerId, timeoutMs: 500 }), "no-server", "not-applied");
      equal(await client.call(1, { to: far.network.peerId, timeoutMs: 100 }), "far");
      match((await absent).message, /the node in `to` .* does not serve it/);
      serveName(cyd, 1);
      await client.when.online({ minimumOf: 3 });
      equal(await client.call(1), "cyd");
      const isProbing = (): boolean => /"needs":1/.test(JSON.stringify(cyd.network.inspect().discovery));
      ok(isProbing());
      await sim.sleep(120_000);
      ok(!isProbing());
      await client.call(1);
      ok(isProbing());
    }));
});

describe("a server at capacity", () => {
  it("passes the call on", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada, { concurrency: 1 });
      void ada.network.services.connect(Work).call("first", { timeoutMs: 60_000 });
      await sim.sleep(10);
      serveName(bob, 0);
      const client = ada.network.services.connect(Work);
      await client.when.online({ minimumOf: 2 });
      deepEqual([await client.call(1), await client.call(2)], ["bob", "bob"]);
      equal(held.length, 1);
      equal(statsOf(ada).passedOn, 1);
    }));

  it("serves waiting clients in turn, each in order, without polling", () =>
    underSeeds(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      const { requests } = serveName(ada, 50, { concurrency: 2 });
      const [greedy, modest] = [bob.network.services.connect(Work), cyd.network.services.connect(Work)];
      await Promise.all([greedy.when.online(), modest.when.online()]);
      const calls = times(40, (index) => greedy.call(index));
      await sim.sleep(20);
      await Promise.all([...calls, ...times(5, (index) => modest.call(100 + index))]);
      deepEqual(
        requests.filter((request) => Number(request) < 100),
        times(40, (index) => index),
      );
      deepEqual(
        requests.filter((request) => Number(request) >= 100),
        [100, 101, 102, 103, 104],
      );
      ok(requests.indexOf(104) < 16, `${requests}`);
      ok(statsOf(ada).passedOn <= 8, `${statsOf(ada).passedOn} calls were passed on`);
    }));

  for (const workMs of [100, 600]) {
    it(`keeps answering calls of ${workMs} ms under steady overload, and does not start the others`, () =>
      underSeeds(async (sim) => {
        const [ada] = await nodes(sim, "ada");
        serveName(ada, workMs, { concurrency: workMs / 100 });
        const client = ada.network.services.connect(Work, { timeoutMs: 1_000 });
        const calls: Promise<unknown>[] = [];
        const codeOf = (error: unknown) => (MosaikError.is(error, "no-server") ? error.details.reason : error);
        for (let left = 140; left > 0; left--, await sim.sleep(50)) calls.push(client.call(1).catch(codeOf));
        // The calls of three seconds, in which the server can answer 30.
        const results = (await Promise.all(calls)).slice(60, 120);
        deepEqual(new Set(results), new Set(["ada", "busy"]));
        ok(results.filter((result) => result === "ada").length >= 27, `${results}`);
      }));
  }

  it("keeps the order of calls that can all finish in time, even late in their timeout", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { requests } = serveName(ada, 50, { concurrency: 1 });
      const client = ada.network.services.connect(Work, { timeoutMs: 1_000 });
      let count = 0;
      await Promise.all(times(19, () => client.call(count++)));
      await Promise.all(
        times(15, async () => {
          while (count < 60) await client.call(count++);
        }),
      );
      deepEqual(
        requests,
        times(60, (index) => index),
      );
    }));

  it("fails no call if each can finish in its turn with little time to spare", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      serveName(ada, 300, { concurrency: 1 });
      const client = ada.network.services.connect(Work, { timeoutMs: 1_000 });
      let count = 0;
      await Promise.all(
        times(3, async () => {
          while (count < 60) equal(await client.call(count++), "ada");
        }),
      );
    }));

  it("takes back the slots that it reserved for a frozen client", () =>
    underSeeds(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      serveName(ada, 100, { concurrency: 1 });
      const [frozen, other] = [bob.network.services.connect(Work), cyd.network.services.connect(Work)];
      await Promise.all([frozen.when.online(), other.when.online()]);
      const first = other.call(1);
      await sim.sleep(10);
      const late = frozen.call(2);
      await sim.sleep(10);
      bob.pause();
      await first;
      await other.call(3, { timeoutMs: 1_500 });
      bob.resume();
      await late;
    }));

  it("keeps a reserved slot while its request is arriving", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      serveName(ada, 500, { concurrency: 2 });
      const [near, slow] = [ada.network.services.connect(Work), bob.network.services.connect(Work)];
      await slow.when.online();
      throttle(sim, bob, 25_000);
      const others = Promise.all(times(50, () => near.call(1, { timeoutMs: 60_000 })));
      await slow.call(new Uint8Array(50_000), { timeoutMs: 6_000 });
      await others;
    }));

  it("keeps the slot of a handler that never returns, and reports it", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada, { concurrency: 1 });
      const client = bob.network.services.connect(Work, { timeoutMs: 100 });
      await client.when.online();
      await failure(client.call(1), "no-reply", "unknown");
      equal((await failure(client.call(2), "no-server", "not-applied")).details.reason, "busy");
      deepEqual(ada.network.status().problems, []);
      await sim.sleep(LIMITS.handlerStuckAfterMs);
      deepEqual(
        ada.network.status().problems.map(({ code }) => code),
        ["handler-stuck"],
      );
      const next = client.call(3);
      held[0]?.reply();
      await sim.sleep(10);
      held[1]?.reply("done");
      equal(await next, "done");
      deepEqual(ada.network.status().problems, []);
    }));
});
