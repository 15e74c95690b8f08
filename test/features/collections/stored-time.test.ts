// The time that passes in an idle group counts on its clock, also after a graceful restart and in a backup.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineMap } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { join, setOnGroupClock } from "./members.ts";

const Codes = defineMap<string, string>("codes");
const NAMES = ["ada", "bob", "cyd"];
const TTL_MS = 600_000;
const IDLE_MS = 8_000;

/** Three voters on disk, the leader first, that have been idle since they stored a key with a TTL. */
async function idleGroup(nodes: Nodes) {
  const members = [];
  for (const name of NAMES) {
    const disk = new SimDisk(name, nodes.world.random.fork(`disk/${name}`));
    members.push({ name, disk, group: await join(nodes, name, disk) });
  }
  await Promise.all(members.map(({ group }) => group.when.online()));
  await setOnGroupClock(members[0]?.group as CollectionGroup, Codes.name, "reset", TTL_MS);
  const setMs = nodes.nowMs();
  await nodes.sleep(IDLE_MS);
  members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader));
  type Member = (typeof members)[number];
  const assertCounted = (group: CollectionGroup, untilMs: number): void => {
    const countedMs = TTL_MS - (group.collection(Codes).entry("reset")?.expiresInMs ?? 0);
    ok(countedMs >= untilMs - setMs - 1_000, `only ${countedMs} of ${untilMs - setMs} ms have counted`);
    ok(countedMs <= nodes.nowMs() - setMs + 100, `${countedMs} ms have counted`);
  };
  return { members: members as [Member, Member, Member], assertCounted };
}

/** The members that close in each step, by their index. The leader is 0. */
const ORDERS = {
  together: [[0, 1, 2]],
  "in turn, the leader first": [[0], [1], [2]],
  "in turn, the leader last": [[1], [2], [0]],
  "after both followers together": [[1, 2], [0]],
} as const;

for (const [order, steps] of Object.entries(ORDERS)) {
  scenario(`voters that close ${order} store the time until they lose the quorum`, async (nodes) => {
    const { members, assertCounted } = await idleGroup(nodes);
    let [open, quorumMs] = [NAMES.length, 0];
    for (const step of steps) {
      if (open === 2) await nodes.sleep(IDLE_MS);
      if (open >= 2) quorumMs = nodes.nowMs();
      await Promise.all(step.map((at) => nodes.network(members[at].name).close()));
      open -= step.length;
    }
    // The worst majority lacks the last member that closed.
    const returning = members.filter((_, at) => at !== steps.at(-1)?.at(0));
    const groups = [];
    for (const { name, disk } of returning) groups.push(await join(nodes, name, disk));
    await nodes.within(20_000, Promise.all(groups.map((group) => group.when.online())));
    for (const group of groups) assertCounted(group, quorumMs);
  });
}

scenario("a closing follower stores the time within a round trip, and no position changes", async (nodes) => {
  const [leader, follower] = (await idleGroup(nodes)).members;
  const { position, logEnd } = leader.group;
  await nodes.sleep(IDLE_MS);
  deepEqual(leader.group.logEnd, logEnd);
  await nodes.within(100, follower.group.close());
  equal(leader.group.position, position);
});

scenario("a backup from any member has the time", async (nodes) => {
  const { members, assertCounted } = await idleGroup(nodes);
  for (const { name, group } of members.slice(0, 2)) {
    const [from, exportedMs] = [[] as Uint8Array[], nodes.nowMs()];
    for await (const bytes of group.export()) from.push(bytes);
    const copy = nodes.network(name).collections.join(`copy of ${name}`, { expect: 1, from });
    await copy.when.online();
    assertCounted(copy, exportedMs);
  }
});

scenario("a recovered group has the time", async (nodes) => {
  const { members, assertCounted } = await idleGroup(nodes);
  const [, , { group }] = members;
  for (const { name } of members.slice(0, 2)) nodes.kill(name);
  await nodes.sleep(3_000);
  const recoveredMs = nodes.nowMs();
  await group.recover({ acceptDataLoss: true, force: true });
  await group.when.online();
  assertCounted(group, recoveredMs);
});
