// The state keeps a taken item for its caller, who confirms it so that `compact()` can erase it.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, definePriorityQueue } from "../../../src/index.ts";
import { Nodes, scenario } from "../../support/groups/nodes.ts";
import { ROLES } from "../../support/groups/roles-kit.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { EMAIL, type Member, pushAndPop, start, Waiting, warned } from "./erasure-kit.ts";
import { three, withoutAnswers } from "./members.ts";

const Bids = definePriorityQueue<string, string>("bids", { capacity: 1 });
const bid = (group: CollectionGroup) => group.collection(Bids).set({ key: EMAIL, priority: 1, value: EMAIL });
const push = (group: CollectionGroup) => group.collection(Waiting).push(EMAIL);

const REMOVALS: Record<string, (group: CollectionGroup) => Promise<unknown>> = {
  pop: (group) => push(group).then(() => group.collection(Waiting).pop()),
  shift: (group) => push(group).then(() => group.collection(Waiting).shift()),
  splice: (group) => push(group).then(() => group.collection(Waiting).splice(0, 1)),
  takeMin: (group) => bid(group).then(() => group.collection(Bids).takeMin()),
  takeMax: (group) => bid(group).then(() => group.collection(Bids).takeMax()),
  transaction: (group) =>
    bid(group).then(() => group.transaction((on) => void on(group.collection(Bids)).delete(EMAIL))),
  eviction: (group) => bid(group).then(() => group.collection(Bids).set({ key: "bob", priority: 2, value: "" })),
};

/** A voter, and an observer that writes. */
async function pair(nodes: Nodes): Promise<[Member, Member]> {
  return [await start(nodes, "ada", {}), await start(nodes, "bob", { leadership: "observer", expect: undefined })];
}

scenario("compacting erases what its own process has just removed, without waiting", async (nodes) => {
  const ada = await start(nodes, "ada", {});
  for (const [name, remove] of Object.entries(REMOVALS)) {
    await remove(ada.group);
    ok(ada.hasEmail(), name);
    await nodes.within(900, ada.group.compact());
    ok(!ada.hasEmail(), name);
  }
});

scenario("a member without the `write` role compacts once the caller has confirmed", async (nodes) => {
  const ada = await start(nodes, "ada", { require: ROLES }, { tags: ["in", "write", "vote"] });
  const reader = await start(nodes, "reader", { require: ROLES }, { tags: ["in"] });
  await reader.group.when.online();
  await rejects(push(reader.group), { code: "not-allowed" });
  // The caller's delay grows to its maximum.
  for (let round = 0; round < 4; round++) {
    await pushAndPop(ada);
    await reader.group.compact();
    ok(!reader.hasEmail());
  }
  deepEqual(warned(nodes), []);
});

scenario("a caller that closes confirms first", async (nodes) => {
  const [ada, bob] = await pair(nodes);
  await pushAndPop(bob);
  await nodes.network("bob").close();
  await nodes.within(900, ada.group.compact());
  ok(!ada.hasEmail());
});

scenario("a caller that was cut off confirms when it returns", async (nodes) => {
  const [ada, bob] = await pair(nodes);
  await pushAndPop(bob);
  nodes.cut(["bob"], ["ada"]);
  await nodes.sleep(60_000);
  nodes.heal();
  await nodes.sleep(60_000);
  await ada.group.compact();
  ok(!ada.hasEmail());
});

test("the item of a dead caller stays for ten minutes, and compacting warns of it within its timeout", async () => {
  const nodes = new Nodes(FIRST_SEED, { virtualMsMax: 700_000 });
  await nodes.world.run(async () => {
    const [ada, bob] = await pair(nodes);
    await pushAndPop(bob);
    nodes.kill("bob");
    await ada.group.compact({ timeoutMs: 4_000 });
    await nodes.sleep(60_000);
    await nodes.within(3_000, ada.group.compact());
    ok(ada.hasEmail());
    await nodes.sleep(540_000);
    await ada.group.compact();
    ok(!ada.hasEmail());
    deepEqual(warned(nodes), ["ada", "ada"]);
    await nodes.closeAll();
  });
});

scenario("one confirmation follows a take, and the group then stays idle", async (nodes) => {
  const [ada, bob] = await pair(nodes);
  await pushAndPop(bob);
  const { position } = bob.group;
  await nodes.sleep(2_000);
  equal(ada.group.position, position + 1);
  await nodes.sleep(120_000);
  await bob.group.collection(Waiting).pop();
  await bob.group.compact();
  await nodes.sleep(60_000);
  equal(ada.group.position, position + 2, "an empty answer needs none");
});

scenario("a steady caller sends at most two confirmations before its last take", async (nodes) => {
  const { group } = await start(nodes, "ada", {});
  const waiting = group.collection(Waiting);
  // A new voter first reports its memory limit.
  await nodes.sleep(5_000);
  for (const [everyMs, confirmations] of [
    [0, 0],
    [900, 0],
    [3_000, 1],
    [20_000, 2],
  ] as const) {
    const { position } = await waiting.pushMany(Array.from({ length: 10 }, () => EMAIL));
    for (let at = 0; at < 10; at++) await nodes.sleep(everyMs).then(() => waiting.shift());
    equal(group.position - position, 10 + confirmations, `every ${everyMs} ms`);
    await nodes.sleep(30_000);
  }
});

scenario("compacting confirms no answer that its caller still waits for", async (nodes) => {
  const groups = await three(nodes);
  await groups[0].collection(Waiting).pushMany(["a", "b", "c"]);
  const take = (own: CollectionGroup) => [own.collection(Waiting).shift({ timeoutMs: 60_000 })] as const;
  const { own, other, calls } = await withoutAnswers(nodes, groups, take);
  await Promise.all([own.compact(), other.compact()]);
  equal((await calls[0]).result, "a");
  deepEqual([...other.collection(Waiting)], ["b", "c"]);
});
