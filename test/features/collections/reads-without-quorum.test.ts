// Strong reads while the leader has vouched for a write that neither follower can store.
import { equal, rejects } from "node:assert/strict";
import { type CollectionGroup, defineMap } from "../../../src/collections/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";

const Texts = defineMap<string, string>("texts");
/** Too long for the space that a full disk's log has left. */
const LONG = "x".repeat(200_000);

interface Member {
  readonly name: string;
  readonly group: CollectionGroup;
  readonly disk: FileDisk;
}

const FAULTS = {
  full: { start: (disk: FileDisk) => disk.setRoom(0), end: (disk: FileDisk) => disk.setRoom() },
  stuck: { start: (disk: FileDisk) => disk.stick(), end: (disk: FileDisk) => disk.unstick() },
};

/**
 * Three members on disk. The leader is first. They take no snapshot, because the leader would announce its lease again
 * behind the next write, and it vouches only if its log ends with a command.
 */
async function start(nodes: Nodes): Promise<[Member, Member, Member]> {
  const members: Member[] = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const disk = new FileDisk(nodes.world.random.fork(`disk/${name}`));
    const network = await nodes.start(name, { disk });
    members.push({ name, disk, group: network.collections.join("shop", { expect: 3 }) });
  }
  await nodes.within(20_000, Promise.all(members.map(({ group }) => group.collection(Texts).set("k", "old"))));
  await nodes.sleep(500);
  return members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Member, Member, Member];
}

async function read({ group }: Member): Promise<string | undefined> {
  await group.sync();
  return group.collection(Texts).get("k");
}

for (const [name, fault] of Object.entries(FAULTS)) {
  scenario(`strong reads continue while both followers are ${name}, unless one is unreachable`, async (nodes) => {
    const members = await start(nodes);
    const [leader, author, other] = members;
    fault.start(author.disk);
    fault.start(other.disk);
    const write = author.group.collection(Texts).set("k", LONG, { timeoutMs: 120_000 });
    for (const waitMs of [100, 6_000]) {
      await nodes.sleep(waitMs);
      for (const member of members) equal(await nodes.within(500, read(member)), "old");
    }

    nodes.cut([author.name], [leader.name, other.name]);
    const waiting = read(leader);
    await rejects(nodes.within(2_000, waiting), /took more than/);
    nodes.heal();
    equal(await nodes.within(10_000, waiting), "old");

    fault.end(author.disk);
    fault.end(other.disk);
    await nodes.within(20_000, write);
    for (const member of members) equal((await read(member))?.length, LONG.length);
  });
}

scenario("a strong read sees a write that a follower acknowledged without the leader's knowledge", async (nodes) => {
  const [leader, author, other] = await start(nodes);
  author.disk.stick();
  other.disk.stick();
  const write = author.group.collection(Texts).set("k", "new");
  await nodes.sleep(100);
  nodes.cut([author.name], [leader.name, other.name]);
  author.disk.unstick();
  await nodes.within(100, write);
  equal(leader.group.collection(Texts).get("k"), "old");
  const reads = [read(leader), read(other)];
  await nodes.sleep(500);
  other.disk.unstick();
  for (const one of reads) equal(await one, "new");
});
