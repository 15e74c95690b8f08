import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

interface Member {
  readonly name: string;
  readonly group: Counters;
  readonly disk: FileDisk;
}

/** Three members on disk. The leader is first. */
async function start(nodes: Nodes): Promise<[Member, Member, Member]> {
  const members: Member[] = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const disk = new FileDisk(nodes.world.random.fork(`disk/${name}`));
    const network = await nodes.start(name, { disk });
    members.push({ name, disk, group: network.groups.join("counter", { expect: 3, machine: Counter }) });
  }
  await nodes.within(20_000, Promise.all(members.map(({ group }) => group.execute({ add: 1 }))));
  return members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Member, Member, Member];
}

const soon = (nodes: Nodes, condition: () => boolean): Promise<void> => nodes.within(20_000, nodes.until(condition));

const isReported = (nodes: Nodes, { name }: Member): boolean =>
  nodes
    .network(name)
    .status()
    .problems.some(({ code }) => code === "storage-stuck");

scenario("under light load a leader with a stuck disk steps down, keeps serving, and recovers", async (nodes) => {
  const [stuck, bob, cyd] = await start(nodes);
  stuck.disk.stick();
  equal((await stuck.group.execute({ add: 1 })).result, 4);
  await soon(nodes, () => bob.group.isLeader || cyd.group.isLeader);
  await expectProblem(
    nodes,
    stuck.name,
    "storage-stuck",
    /^this node's disk is not responding to the writes of group `counter`/,
  );
  match(nodes.network(stuck.name).metrics(), /^mosaik_group_storage_stuck\{.*\} 1$/m);
  const { term } = bob.group;
  for (let second = 1; second <= 10; second++) {
    equal((await stuck.group.execute({ add: 1 })).result, 4 + second);
    await nodes.sleep(1_000);
  }
  equal(await counted(stuck.group, "strong"), 14);
  equal(bob.group.term, term);

  stuck.disk.unstick();
  await expectResolved(nodes, stuck.name, "storage-stuck");
  nodes.kill(bob.name);
  equal((await nodes.within(20_000, cyd.group.execute({ add: 1 }))).result, 15);
});

scenario("a leader with a stuck disk stays if the others cannot elect a successor without it", async (nodes) => {
  const [stuck, bob, cyd] = await start(nodes);
  const { term } = stuck.group;
  stuck.disk.stick();
  await bob.group.execute({ add: 1 });
  nodes.kill(cyd.name);
  const waiting = bob.group.execute({ add: 1 }, { timeoutMs: 60_000 });
  await nodes.sleep(10_000);
  ok(isReported(nodes, stuck));
  equal(await counted(bob.group, "strong"), 4);
  stuck.disk.unstick();
  equal((await waiting).result, 5);
  equal(stuck.group.term, term);
});

scenario("a slow disk on the leader delays no write, and is not a problem", async (nodes) => {
  const [slow, bob] = await start(nodes);
  slow.disk.setSyncDelay({ fromUs: 100_000, toUs: 100_000 });
  for (const untilMs = nodes.nowMs() + 5_000; nodes.nowMs() < untilMs; await nodes.sleep(40)) {
    await nodes.within(30, bob.group.execute({ add: 1 }));
  }
  deepEqual([slow.group.isLeader, isReported(nodes, slow)], [true, false]);
});

scenario("a node with a stuck disk closes, and a new member of a group waits for the old store", async (nodes) => {
  const [stuck, bob, cyd] = await start(nodes);
  stuck.disk.stick();
  await stuck.group.execute({ add: 1 });
  await nodes.within(8_000, stuck.group.close());
  ok(nodes.log.some(({ message }) => message.startsWith("the disk is not responding")));
  const again = nodes.network(stuck.name).groups.join("counter", { expect: 3, machine: Counter });
  await rejects(nodes.within(2_000, again.when.online()), /took more than/);
  stuck.disk.unstick();
  equal((await again.execute({ add: 1 })).result, 5);

  cyd.disk.stick();
  await bob.group.execute({ add: 1 });
  await nodes.within(8_000, nodes.network(cyd.name).close());
  cyd.disk.unstick();
});
