import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineCell, defineService } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { failure, hold, nodes, onBothConnections, Repeatable, serveName, throttle, times, Work } from "./kit.ts";

describe("closing a server", () => {
  it("fails no call and runs none twice in a rolling restart", () =>
    onBothConnections(async (sim) => {
      const [cyd, ada, bob] = await nodes(sim, "cyd", "ada", "bob");
      const runs = [ada, bob].map((node) => serveName(node, 20).requests);
      const client = cyd.network.services.connect(Work);
      await client.when.online({ minimumOf: 2 });
      const calls: Promise<unknown>[] = [];
      for (const node of [ada, bob]) {
        const closing = sim.sleep(10).then(() => node.close());
        // One call per millisecond, so that some cross the server's notice.
        for (let left = 40; left > 0; left--) {
          calls.push(client.call(calls.length));
          await sim.sleep(1);
        }
        await closing;
        node.exit();
        await node.restart();
        runs.push(serveName(node, 20).requests);
      }
      await Promise.all(calls);
      deepEqual(
        runs
          .flat()
          .map(Number)
          .sort((a, b) => a - b),
        times(80, (index) => index),
      );
    }));

  it("passes on a call that arrives only after the link has closed", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const first = serveName(ada, 0);
      const client = bob.network.services.connect(Work);
      await client.when.online();
      const call = client.call("crossing");
      await first.server.close();
      const second = serveName(ada, 0);
      equal(await call, "ada");
      deepEqual([first.requests, second.requests], [[], ["crossing"]]);
    }));

  it("withdraws the server, waits for its calls, and aborts them if the signal does", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, server } = hold(ada);
      const client = bob.network.services.connect(Work);
      const [answered, aborted] = [client.call(1), failure(client.call(2), "no-reply", "unknown")];
      await sim.sleep(1_000);
      const controller = new AbortController();
      const closing = server.close({ signal: controller.signal });
      await client.when.offline();
      deepEqual(client.servers, []);
      await sim.sleep(6_000);
      held[0]?.reply("late");
      equal(await answered, "late");
      const spare = serveName(bob, 0);
      await client.when.online();
      controller.abort(new Error("enough"));
      await rejects(closing, /enough/);
      ok(held[1]?.call.signal.aborted);
      await aborted;
      equal(await server.closed, undefined);
      deepEqual(spare.requests, []);
    }));

  it("aborts its calls after `timeoutMs`", () =>
    onBothConnections(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { held, server } = hold(ada);
      const failed = failure(ada.network.services.connect(Work).call(1), "no-reply", "unknown");
      await sim.sleep(10);
      await server.close({ timeoutMs: 500 } as never);
      equal(held[0]?.call.signal.reason.message, "the server is closed");
      await failed;
    }));

  it("lets clients reach its successor on the same node while a long call is still running", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, server } = hold(ada);
      const clients = [ada, bob].map(({ network }) => network.services.connect(Work, { timeoutMs: 3_000 }));
      const long = Promise.all(clients.map(({ call }) => call(1, { timeoutMs: 60_000 })));
      await sim.sleep(1_000);
      void server.close();
      serveName(ada, 0);
      deepEqual(await Promise.all(clients.map(({ call }) => call(2))), ["ada", "ada"]);
      for (const { reply } of held) reply("old");
      deepEqual(await long, ["old", "old"]);
      await server.closed;
      deepEqual(await Promise.all(clients.map(({ call }) => call(3))), ["ada", "ada"]);
    }));

  for (const isRead of [true, false]) {
    it(isRead ? "waits while a slow client reads its replies" : "does not wait for replies that nobody reads", () =>
      onBothConnections(async (sim) => {
        const [ada, bob] = await nodes(sim, "ada", "bob");
        const { held, server } = hold(ada);
        const call = bob.network.services.connect(Work).call(1, { timeoutMs: 60_000 });
        const ended = isRead ? call : failure(call, "no-reply", "unknown");
        await sim.sleep(1_000);
        throttle(sim, ada, isRead ? 50_000 : 1_000);
        held[0]?.reply(new Uint8Array(1_000_000));
        const startMs = ada.network.clock.nowMs();
        await server.close();
        ok(isRead || ada.network.clock.nowMs() - startMs <= 15_000);
        await ended;
      }),
    );
  }
});

describe("closing the network", () => {
  it("aborts handlers when its signal aborts", () =>
    onBothConnections(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { held } = hold(ada);
      const failed = failure(ada.network.services.connect(Work).call(1), "no-reply", "unknown");
      await sim.sleep(10);
      const controller = new AbortController();
      const closing = ada.network.close({ signal: controller.signal });
      controller.abort(new Error("enough"));
      equal(held[0]?.call.signal.aborted, true);
      await Promise.all([rejects(closing, /enough/), failed, ada.network.closed]);
    }));

  it("lets running handlers use collections and other services, even on the same node", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { services, collections, clock } = ada.network;
      const Double = defineService<number, number>("double");
      const group = collections.join("shop", { expect: 1 });
      const cell = group.collection(defineCell<number>("last"));
      await group.when.online();
      services.serve(Double, (value) => 2 * value);
      services.serve(Work, async () => {
        await clock.sleep(2_000);
        await cell.set(await services.connect(Double).call(21));
        return cell.get();
      });
      const clients = [ada, bob].map(({ network }) => network.services.connect(Work));
      await Promise.all(clients.map(({ when }) => when.online()));
      const calls = Promise.all(clients.map(({ call }) => call(1)));
      await sim.sleep(10);
      const closing = ada.close();
      throws(() => services.serve(defineService("late"), () => {}), { code: "closed" });
      deepEqual(await calls, [42, 42]);
      await closing;
    }));

  it("lets another server repeat an idempotent call that it aborts, under `simulate`", () =>
    simulate(
      async (sim) => {
        const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
        ada.network.services.serve(Repeatable, () => new Promise(() => {}));
        const call = bob.network.services.connect(Repeatable).call(1);
        await sim.sleep(1_000);
        bob.network.services.serve(Repeatable, () => "bob");
        await ada.network.close();
        equal(await call, "bob");
      },
      { seeds: 1 },
    ));

  it("aborts handlers after five seconds", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, server } = hold(ada);
      const failed = failure(bob.network.services.connect(Work).call(1), "no-reply", "unknown");
      await sim.sleep(1_000);
      const closing = ada.close();
      await sim.sleep(4_990);
      equal(held[0]?.call.signal.aborted, false);
      await sim.sleep(20);
      equal(held[0]?.call.signal.aborted, true);
      await Promise.all([failed, closing, server.closed]);
    }));
});
