// Two replicas of a service: the warning, and the third voter that `mosaik vote` runs.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { VOTER_OPTIONS } from "../../../src/cli/commands/vote.ts";
import { type CollectionGroup, defineMap } from "../../../src/collections/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem } from "../../support/groups/problem-kit.ts";

const Orders = defineMap<string, string>("orders");
const LIMIT = { timeoutMs: 60_000 };

/** @returns a function that starts a replica, or the voter if the name is `voter`. On disk, a name keeps its data */
function service(nodes: Nodes, expect: number, isOnDisk = false, maxBytes?: number) {
  const disks = new Map<string, SimDisk>();
  return async (name: string): Promise<CollectionGroup> => {
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(`disk/${name}`));
    disks.set(name, disk);
    const network = await nodes.start(name, isOnDisk ? { disk } : {});
    return network.collections.join("shop", name === "voter" ? VOTER_OPTIONS : { expect, maxBytes });
  };
}

const ready = (nodes: Nodes, ...names: string[]): Promise<unknown> =>
  nodes.within(90_000, Promise.all(names.map((name) => nodes.network(name).when.ready())));
const warnings = (nodes: Nodes): string[] =>
  nodes.log.filter(({ message }) => message.includes("mosaik vote")).map(({ message }) => message);

for (const [expect, text] of [
  [2, /^group `shop` has only two voters, so writes stop if either one fails/],
  [1, /^group `shop` has two members but only one voter, so writes stop if the leader fails/],
] as const) {
  scenario(`two replicas with \`expect: ${expect}\` log one warning, and report no problem`, async (nodes) => {
    const start = service(nodes, expect);
    await start("ada");
    await start("bob");
    await nodes.sleep(130_000);
    equal(warnings(nodes).length, 1);
    match(warnings(nodes).join(), text);
    for (const name of ["ada", "bob"]) deepEqual(nodes.network(name).status().problems, []);
  });
}

scenario("a group of three that forms and restarts slowly logs no warning", async (nodes) => {
  const start = service(nodes, 3);
  for (const name of ["ada", "bob", "cyd"]) await start(name);
  for (const name of ["ada", "bob"]) {
    await ready(nodes, "ada", "bob", "cyd");
    await nodes.network(name).close();
    await nodes.sleep(70_000);
    await start(name);
    await nodes.sleep(3_000);
  }
  deepEqual(warnings(nodes), []);
});

for (const isOnDisk of [false, true]) {
  const where = isOnDisk ? "on disk" : "in memory";

  scenario(`a write that only the third voter still has reaches the surviving replica, ${where}`, async (nodes) => {
    const start = service(nodes, isOnDisk ? 3 : 2, isOnDisk);
    const [ada, bob, voter] = [await start("ada"), await start("bob"), await start("voter")];
    await ready(nodes, "ada", "bob", "voter");
    const [leader, follower, survivor] = ada.isLeader ? (["ada", "bob", bob] as const) : (["bob", "ada", ada] as const);
    nodes.cut([leader], [follower]);
    await (ada.isLeader ? ada : bob).collection(Orders).set("1", "paid");
    nodes.kill(leader);
    await survivor.collection(Orders).set("2", "new", { timeoutMs: 10_000 });
    deepEqual([survivor.collection(Orders).get("1"), survivor.isLeader, voter.isLeader], ["paid", true, false]);
  });
}

/** Starts two replicas and the voter, writes an order, and then stops both replicas and starts them again. */
async function restartBoth(nodes: Nodes, start: ReturnType<typeof service>) {
  const [first, , voter] = [await start("ada"), await start("bob"), await start("voter")];
  await ready(nodes, "ada", "bob", "voter");
  await first.collection(Orders).set("1", "paid");
  for (const name of ["ada", "bob"]) await nodes.network(name).close();
  const [ada] = [await start("ada"), await start("bob")];
  return { orders: ada.collection(Orders), voter };
}

scenario("on disk, the group continues after a stop of both replicas", async (nodes) => {
  const { orders } = await restartBoth(nodes, service(nodes, 3, true));
  await orders.set("2", "new");
  equal(orders.get("1"), "paid");
});

scenario("after a stop of both in-memory replicas, `recover` on the third voter keeps the data", async (nodes) => {
  const { orders, voter } = await restartBoth(nodes, service(nodes, 3));
  await expectProblem(nodes, "voter", "no-quorum", /run `mosaik recover`/);
  await nodes.sleep(31_000);
  await voter.recover({ acceptDataLoss: true });
  await orders.set("2", "new", LIMIT);
  equal(orders.get("1"), "paid");
});

scenario("after a stop of both in-memory replicas, restarting the third voter starts an empty group", async (nodes) => {
  const start = service(nodes, 3);
  const { orders } = await restartBoth(nodes, start);
  await rejects(orders.set("2", "new"), { code: "group-offline" });
  await nodes.network("voter").close();
  nodes.invariants.onExtinct();
  await start("voter");
  await orders.set("2", "new", LIMIT);
  equal(orders.get("1"), undefined);
});

scenario(
  "the third voter joins an in-memory pair, outlasts a rolling deploy, and does not lower `maxBytes`",
  async (nodes) => {
    const maxBytes = 2 ** 32;
    const start = service(nodes, 2, false, maxBytes);
    let [latest] = [await start("ada"), await start("bob")];
    await latest.collection(Orders).set("1", "paid");
    await start("voter");
    await ready(nodes, "voter");
    for (const name of ["ada", "bob"]) {
      await nodes.network(name).close();
      latest = await start(name);
      await ready(nodes, name);
    }
    equal(latest.collection(Orders).get("1"), "paid");
    await nodes.sleep(3_000);
    for (const name of ["ada", "voter"])
      match(nodes.network(name).metrics(), new RegExp(`^mosaik_group_collections_max_bytes\\{.*\\} ${maxBytes}$`, "m"));
  },
);
