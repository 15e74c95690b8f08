import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { failure, hold, nodes, onBothConnections, Repeatable, serveName, serveSecondIfSharing, Work } from "./kit.ts";

const NO_DEADLINE = { timeoutMs: Number.POSITIVE_INFINITY };

async function block(sim: Simulation, node: SimulatedNode, ms: number): Promise<void> {
  node.pause();
  await sim.sleep(ms);
  node.resume();
}

/** Starts a call from bob without a deadline, and waits until ada runs it. */
async function running(sim: Simulation, ada: SimulatedNode, bob: SimulatedNode, service = Work) {
  const { held } = hold(ada);
  const client = bob.network.services.connect(service, NO_DEADLINE);
  const state = { result: undefined as unknown };
  client.call("first").then(
    (reply) => Object.assign(state, { result: reply }),
    (error) => Object.assign(state, { result: error.code }),
  );
  await sim.until(() => held.length > 0, 10_000);
  const ends = async (withinMs: number): Promise<unknown> => {
    await sim.until(() => state.result !== undefined, withinMs, "the call to end");
    return state.result;
  };
  return { held, client, ends };
}

describe("a blocked server", () => {
  it("keeps its running call, and gets new ones only when it responds again", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, client, ends } = await running(sim, ada, bob);
      const blocked = block(sim, ada, 45_000);
      await client.when.offline();
      await failure(client.call("meanwhile", { timeoutMs: 1_000 }), "no-server", "not-applied");
      void client.call("later").catch(() => {});
      await blocked;
      await sim.sleep(100);
      deepEqual(
        held.map(({ request }) => request),
        ["first", "later"],
      );
      held[0]?.reply("done");
      equal(await ends(100), "done");
    }));

  for (const [winner, loser] of [
    ["ada", "cyd"],
    ["cyd", "ada"],
  ] as const) {
    it(`shares an idempotent call with another server, and the first reply wins (${winner})`, () =>
      onBothConnections(async (sim) => {
        const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
        const { held, ends } = await running(sim, ada, bob, Repeatable);
        const runs = { ada: held, cyd: hold(cyd).held };
        await block(sim, ada, 12_000);
        await sim.sleep(100);
        runs[winner][0]?.reply(winner);
        equal(await ends(100), winner);
        await sim.sleep(100);
        deepEqual(
          runs[loser].map(({ call }) => call.signal.aborted),
          [true],
        );
      }));
  }

  it("does not get the repeat of its own idempotent call", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, ends } = await running(sim, ada, bob, Repeatable);
      await block(sim, ada, 12_000);
      await sim.sleep(3_000);
      held[0]?.reply("done");
      equal(await ends(100), "done");
      equal(held.length, 1);
    }));
});

describe("a call without a deadline", () => {
  const faults: Record<string, (sim: Simulation, ada: SimulatedNode, bob: SimulatedNode) => unknown> = {
    "the server's host is gone": (_, ada) => ada.crash({ silent: true }),
    "only its connection is dead": (sim, ada, bob) => sim.breakConnections("half-open", ada, bob),
    "the host of a blocked server is gone": async (sim, ada) => {
      ada.pause();
      await sim.sleep(15_000);
      ada.crash({ silent: true });
    },
  };
  for (const [name, fault] of Object.entries(faults)) {
    it(`ends if ${name}`, () =>
      onBothConnections(async (sim) => {
        const [ada, bob] = await nodes(sim, "ada", "bob");
        const { ends } = await running(sim, ada, bob);
        await fault(sim, ada, bob);
        equal(await ends(18_000), "no-reply");
      }));
  }

  it("is aborted if the caller's host is gone", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = await running(sim, ada, bob);
      bob.crash({ silent: true });
      await sim.until(() => held[0]?.call.signal.aborted === true, 33_000);
    }));
});

describe("a blocked caller", () => {
  it("keeps its running call", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, ends } = await running(sim, ada, bob);
      await block(sim, bob, 45_000);
      held[0]?.reply("done");
      equal(await ends(100), "done");
    }));

  it("reads a reply that arrived in time before it applies the deadline", () =>
    onBothConnections(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      serveName(ada, 20);
      const client = bob.network.services.connect(Work);
      await client.when.online();
      const call = client.call(1, { timeoutMs: 200 });
      await sim.sleep(10);
      // As in Node, the timer runs first when the process wakes.
      const hold = { kind: "stall", concerns: () => true, isBlocking: true } as const;
      sim.networkFaults.begin(hold);
      bob.pause();
      await sim.sleep(500);
      sim.networkFaults.end(hold);
      await sim.sleep(10);
      bob.resume();
      equal(await call, "ada");
    }));

  it("sends no call to a server that died meanwhile", () =>
    onBothConnections(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      for (const node of [ada, cyd]) serveName(node, 0);
      const client = bob.network.services.connect(Work);
      await client.when.online({ minimumOf: 2 });
      const replies = bob.network.clock.sleep(0).then(() => Promise.all([client.call(1), client.call(2)]));
      const blocked = block(sim, bob, 3_000);
      ada.crash();
      await blocked;
      deepEqual(await replies, ["cyd", "cyd"]);
    }));
});

describe("a relayed call", () => {
  async function relayed(sim: Simulation) {
    await sim.addNode("relay", { relay: true });
    const ada = await sim.addNode("ada", {}, { nat: "left" });
    const bob = await sim.addNode("bob", {}, { nat: "right" });
    serveSecondIfSharing(sim, ada);
    return { ada, bob, ...(await running(sim, ada, bob)) };
  }

  it("survives a block of either end", () =>
    onBothConnections(async (sim) => {
      const { ada, bob, held, ends } = await relayed(sim);
      await block(sim, ada, 20_000);
      await sim.sleep(3_000);
      await block(sim, bob, 20_000);
      held[0]?.reply("done");
      equal(await ends(100), "done");
    }));

  it("ends if the server's host is gone", () =>
    onBothConnections(async (sim) => {
      const { ada, ends } = await relayed(sim);
      ada.crash({ silent: true });
      equal(await ends(33_000), "no-reply");
    }));
});
