// What a round of Raft leaves out, and who must not wait because of that. Times are virtual, and a message takes at most 0.5 ms.
import { equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap, defineQueue } from "../../../src/collections/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { msOf, three } from "./members.ts";

const Counts = defineMap<string, number>("counts");
/** Less than the delay of an append, and more than the four messages of a follower's write. */
const PROMPT_MS = 2.5;

/** Three members that have all written before, and have been idle for a moment. */
async function roles(nodes: Nodes): Promise<Record<"leader" | "writer" | "other", CollectionGroup>> {
  const groups = await three(nodes);
  for (const group of groups) await group.collection(Counts).set("first", 0);
  await nodes.sleep(500);
  const [writer, other] = groups.filter((group) => !group.isLeader) as [CollectionGroup, CollectionGroup];
  return { leader: groups.find((group) => group.isLeader) as CollectionGroup, writer, other };
}

scenario("in a busy group, only the writer learns of a map's change immediately", async (nodes) => {
  const { writer, other } = await roles(nodes);
  const counts = writer.collection(Counts);
  const lagMs = () => msOf(nodes, other.when.reaches(writer.position));
  await counts.set("a", 0);
  ok((await lagMs()) < 1, "a write to an idle group is announced to all");
  const lagsMs = [];
  for (let count = 1; count <= 9; count++) {
    await counts.set("a", 0);
    ok((await msOf(nodes, counts.set("a", count))) < PROMPT_MS);
    lagsMs.push(await lagMs());
  }
  // The delay starts with the first entry, so it may end just after the second commit.
  ok(lagsMs.filter((ms) => ms > PROMPT_MS).length >= 5 && Math.max(...lagsMs) < 6, `${lagsMs}`);
});

interface OnDisk {
  readonly group: CollectionGroup;
  readonly disk: FileDisk;
  syncs: number;
}

/** Three members whose disks sync in 0.1 ms. The leader is first. */
async function onDisks(nodes: Nodes): Promise<[OnDisk, OnDisk, OnDisk]> {
  const members: OnDisk[] = [];
  for (const [at, name] of ["ada", "bob", "cyd"].entries()) {
    const disk = new FileDisk(nodes.world.random.fork(`disk/${name}`), (step) => {
      if (step.includes(" sync") && members[at]) members[at].syncs++;
    });
    disk.setSyncDelay({ fromUs: 100, toUs: 100 });
    const network = await nodes.start(name, { disk });
    members.push({ group: network.collections.join("shop", { expect: 3 }), disk, syncs: 0 });
  }
  await Promise.all(members.map(({ group }) => group.collection(Counts).set("first", 0)));
  await nodes.sleep(500);
  for (const member of members) member.syncs = 0;
  return members.toSorted((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [OnDisk, OnDisk, OnDisk];
}

/** Writes one value after another. @returns the number of writes that were not prompt */
async function lateWrites(nodes: Nodes, { group }: OnDisk, count: number): Promise<number> {
  let late = 0;
  for (let at = 0; at < count; at++) if ((await msOf(nodes, group.collection(Counts).set("a", at))) > 3) late++;
  return late;
}

scenario("in a busy group, a follower that no write waits for stores several entries with one sync", async (nodes) => {
  const [, writer, other] = await onDisks(nodes);
  equal(await lateWrites(nodes, writer, 200), 0);
  await nodes.sleep(6);
  equal(other.group.collection(Counts).get("a"), 199);
  ok(writer.syncs >= 200 && other.syncs < 20, `${writer.syncs} and ${other.syncs} syncs`);
});

scenario("that follower shares syncs between writes that are 20 ms apart", async (nodes) => {
  const [, writer, other] = await onDisks(nodes);
  for (let count = 0; count < 60; count++) {
    await nodes.sleep(20);
    equal(await lateWrites(nodes, writer, 1), 0);
    ok((await msOf(nodes, other.group.when.reaches(writer.group.position))) < 1, "its reads stay fresh");
  }
  // About every second write causes a sync.
  ok(other.syncs <= 33, `${other.syncs} syncs for 60 writes`);
});

scenario("members that write in turn are not delayed by the syncs that they have postponed", async (nodes) => {
  const members = await onDisks(nodes);
  for (let count = 0; count < 270; count++) equal(await lateWrites(nodes, members[count % 3] as OnDisk, 2), 0);
  const syncs = members.reduce((sum, member) => sum + member.syncs, 0);
  ok(syncs < 2.3 * 540, `${syncs} syncs for 540 writes`);
});

for (const [writer, slow] of [0, 1].flatMap((writer) => [0, 1, 2].map((slow) => [writer, slow] as const))) {
  scenario(`when member ${slow}'s disk gets slow, at most one write of member ${writer} is delayed`, async (nodes) => {
    const members = await onDisks(nodes);
    await lateWrites(nodes, members[writer] as OnDisk, 10);
    members[slow]?.disk.setSyncDelay({ fromUs: 100_000, toUs: 100_000 });
    ok((await nodes.within(1_000, lateWrites(nodes, members[writer] as OnDisk, 300))) <= 1);
  });
}

scenario("a slow member delays no write, even if it catches up between writes", async (nodes) => {
  const members = await onDisks(nodes);
  for (const slow of members) {
    slow.disk.setSyncDelay({ fromUs: 7_000, toUs: 7_000 });
    for (const writer of members) {
      let late = 0;
      for (let count = 0; count < 20; count++, await nodes.sleep(7.5)) late += await lateWrites(nodes, writer, 1);
      equal(late, 0);
      await nodes.sleep(100);
    }
    slow.disk.setSyncDelay({ fromUs: 100, toUs: 100 });
  }
});

scenario("a strong read does not wait for a delayed append", async (nodes) => {
  const { writer, other } = await roles(nodes);
  for (const count of [1, 2]) await writer.collection(Counts).set("a", count);
  ok((await msOf(nodes, other.sync())) < PROMPT_MS);
  equal(other.collection(Counts).get("a"), 2);
});

scenario("a busy group hands over locks and jobs without delay", async (nodes) => {
  const { writer, other } = await roles(nodes);
  const [Locks, Jobs] = [defineLocks("locks"), defineQueue<number>("jobs")];
  const lease = await writer.collection(Locks).acquire("a");
  const next = other.collection(Locks).acquire("a");
  await nodes.sleep(100);
  await writer.collection(Counts).set("a", 1);
  await lease.release();
  ok((await msOf(nodes, next)) < PROMPT_MS);
  await writer.collection(Counts).set("a", 2);
  await writer.collection(Jobs).add(1);
  ok((await msOf(nodes, other.when.reaches(writer.position))) < 1);
});

scenario("a follower's strong read takes one round trip among three voters", async (nodes) => {
  const { writer } = await roles(nodes);
  nodes.slownessUs = 10_000;
  ok((await msOf(nodes, writer.sync())) < 25);
});
