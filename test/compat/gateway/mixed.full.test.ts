// A gateway next to the real code of 0.3.0, which has no sessions, and of 0.4.0, which records no hashes. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { openClient } from "../../../src/client/internal/index.ts";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { defineMachine } from "../../../src/groups/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { SESSION, serve, serveOne, TOKEN } from "../../features/gateway/kit.ts";
import { nodes, underSeeds } from "../../features/services/kit.ts";
import { exportOf, simulated } from "../../released/stored-nodes.ts";
import { putBackup } from "../../sim/disks/backups.ts";
import { GatewayCore, simulatedGateway } from "../../support/gateway.ts";
import { CURRENT, defineLocks, defineMap, defineQueue, releaseOf, releaseWith } from "../builds/builds.ts";

const release = await releaseOf("0.3.0");
const COUNT = ["orders", "increment", "count"];
const ACQUIRE = ["doors", "acquire", "front", { claim: 1, leaseMs: 60_000 }];
const join = ({ network }: SimulatedNode, expect = 3) => network.collections.join("shop", { expect });

test("only sessions and workers wait for the upgrade, whichever version leads", () =>
  underSeeds(async (sim) => {
    sim.creatorOf = ({ name }) => (name === "ada" ? CURRENT : release).createNode;
    const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
    const [group, old, other] = [join(ada), join(bob), join(cyd)];
    await Promise.all([group, old, other].map(({ when }) => when.online()));
    const { call, numbered } = serve(group);
    let count = 0;
    for (const { name: id, peerId } of [ada, bob]) {
      await group.transferLeadership(peerId);
      await sim.sleep(1_000);
      deepEqual(await numbered(1, COUNT, ACQUIRE), ["command-unsupported", "command-unsupported"]);
      deepEqual(await numbered(undefined, ["doors", "renew", "front", { claim: 1 }]), ["command-unsupported"]);
      equal(await call(...COUNT), ++count);
      equal(
        await call("", "transaction", { checks: [["mode", null, 0]], writes: [["mails", "add", 1, { id }]] }),
        true,
      );
      deepEqual((await call("mails", "take", { worker: id, waitMs: 2_000 })).jobs, []);
      await call("mails", "take", { worker: id, stop: true });
      await old.sync();
      equal(old.collection(defineMap("orders")).get("count"), count);
      equal(old.collection(defineQueue("mails")).get(id)?.state, "waiting");
    }

    sim.creatorOf = () => CURRENT.createNode;
    for (const node of [bob, cyd]) {
      deepEqual(await numbered(1, COUNT), ["command-unsupported"]);
      await node.restart();
      await Promise.all([join(node).when.online(), sim.sleep(5_000)]);
    }
    for (let left = 60; left > 0 && (await numbered(1, COUNT))[0] === "command-unsupported"; left--)
      await sim.sleep(15_000);
    deepEqual(await numbered(1, COUNT), [count + 1]);
    ok((await numbered(2, ACQUIRE))[0] > 0);
    equal((await call("mails", "take", { worker: "w", waitMs: 2_000 })).jobs[0].id, "ada");
  }));

test("0.3.0 restores an export with open sessions, and keeps their locks until the lease ends", async () => {
  const { backup, token } = await simulated(async (world) => {
    const { group, numbered } = await serveOne(world);
    const waiter = ["doors", "acquire", "front", { claim: 2, wait: true }];
    const [token] = await numbered(1, ACQUIRE, waiter, COUNT, ["stock", "increment", "tea", -1]);
    const backup = await exportOf(group);
    deepEqual(await numbered(2, COUNT), [2], "the export leaves the live session alone");
    return { backup, token };
  });
  await underSeeds(async (sim) => {
    sim.creatorOf = () => release.createNode;
    const [ada] = await nodes(sim, "ada");
    putBackup(ada, "shop", backup);
    const group = join(ada, 1);
    await group.when.online();
    equal(group.collection(defineMap("orders")).get("count"), 1);
    const doors = group.collection(defineLocks("doors"));
    equal(await doors.tryAcquire("front"), undefined);
    await sim.sleep(90_000);
    ok(((await doors.tryAcquire("front"))?.token ?? 0) > token);
  });
});

const WITH_GATEWAY = { ...CURRENT, GatewayCore, openClient, defineMachine, defineMap };
const previous = await releaseWith<typeof WITH_GATEWAY>(
  "0.4.0",
  `export { openClient } from "./src/client/internal/index.ts";
  export { GatewayCore } from "./src/gateway/core.ts";
  export { defineMachine } from "./src/groups/index.ts";`,
);
const Orders = defineMap<string, number>("orders");
const Counter = {
  state: () => ({ value: 0 }),
  commands: { add: (state: { value: number }) => ++state.value },
};

/** Joins the collections and a counter, and serves both with the gateway of the node's own build. */
async function serveWith(build: typeof previous, node: SimulatedNode, expect: number) {
  const group = join(node, expect);
  const counter = node.network.groups.join("counter", { expect, machine: build.defineMachine("counter", Counter) });
  await Promise.all([group.when.online(), counter.when.online()]);
  const options = { group, collections: [build.defineMap("orders")], machines: [counter], token: TOKEN };
  const { fetch } = simulatedGateway(options, build.GatewayCore);
  const results = async (body: object): Promise<unknown[]> => {
    const response = await fetch("", { body: JSON.stringify(body), headers: { authorization: `Bearer ${TOKEN}` } });
    return Object(await response.json()).answers.map(({ result, error }: never) => Object(error).code ?? result);
  };
  return { group, fetch, results };
}

test("clients and gateways of 0.4.0 work with new ones, before and after the group moves to version 5", () =>
  underSeeds(async (sim) => {
    sim.creatorOf = ({ name }) => (name === "ada" ? CURRENT : previous).createNode;
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const [served, old] = await Promise.all([serveWith(WITH_GATEWAY, ada, 2), serveWith(previous, bob, 2)]);
    const counts = { orders: 0, counter: 0 };
    const useEachClient = async (fetch: typeof served.fetch): Promise<void> => {
      for (const { openClient } of [WITH_GATEWAY, previous]) {
        const env = sim.world.env("client");
        const clock = { monotonicUs: () => env.clock.monotonicUs(), wallMs: () => env.clock.wallMs() + 3_600_000 };
        const wrongEnv = { clock, random: env.random, after: env.after.bind(env) };
        const client = openClient(wrongEnv, "http://127.0.0.1/", { token: TOKEN, fetch });
        for (const _ of [1, 2]) {
          equal((await client.collection(Orders).increment("count")).result, ++counts.orders);
          equal((await client.machine("counter").execute({ add: 1 } as never)).result, ++counts.counter);
        }
        await client.close();
      }
    };
    const set = (key: string) => ({ session: SESSION, seq: 1, calls: [["orders", "set", key, 1]] });
    for (const { fetch } of [served, old]) await useEachClient(fetch);
    // Version 3 records no hash.
    deepEqual([await served.results(set("a")), await old.results(set("a"))], [[true], [true]]);
    deepEqual(await served.results(set("b")), [true]);

    sim.creatorOf = () => CURRENT.createNode;
    await bob.restart();
    const upgraded = await serveWith(WITH_GATEWAY, bob, 2);
    const version = () => internalsOf(served.group)?.member.version;
    for (let left = 60; left > 0 && version() === 3; left--, await sim.sleep(15_000)) await served.results(set("a"));
    equal(version(), 5);
    await useEachClient(upgraded.fetch);
    const [c, d] = ["c", "d"].map((key) => ({ ...set(key), session: `${SESSION}-2` })) as [object, object];
    deepEqual([await served.results(c), await upgraded.results(d)], [[true], ["bad-option"]]);
  }));

test("0.4.0 restores an export of version 5", async () => {
  const backup = await simulated(async (world) => {
    const { group, numbered } = await serveOne(world);
    await numbered(1, COUNT, ["mails", "add", 1, { attempts: 2 }]);
    return exportOf(group);
  });
  await underSeeds(async (sim) => {
    sim.creatorOf = () => previous.createNode;
    const [ada] = await nodes(sim, "ada");
    putBackup(ada, "shop", backup);
    const group = join(ada, 1);
    await group.when.online();
    deepEqual([group.collection(Orders).get("count"), group.collection(defineQueue("mails")).counts.waiting], [1, 1]);
  });
});
