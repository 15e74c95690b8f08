import { equal, ok, rejects } from "node:assert/strict";
import { SimDisk } from "../../src/storage/index.ts";
import { Counter, type Counters, type Nodes, scenario } from "./nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

/** Starts three durable members, and picks a follower as the target of a transfer. */
async function start(nodes: Nodes) {
  const disks = new Map(NAMES.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const join = async (name: string): Promise<Counters> =>
    (await nodes.start(name, { disk: disks.get(name) as SimDisk })).groups.join("g", { expect: 3, machine: Counter });
  const groups: Counters[] = [];
  for (const name of NAMES) groups.push(await join(name));
  await nodes.within(10_000, Promise.all(groups.map((group) => group.when.online())));
  const at = groups.findIndex((group) => group.isLeader);
  const target = NAMES[(at + 1) % 3] as string;
  const callers = { leader: groups[at] as Counters, follower: groups[(at + 2) % 3] as Counters };
  return { ...callers, join, target, targetId: nodes.network(target).peerId };
}

for (const caller of ["leader", "follower"] as const) {
  scenario(`a transfer that the ${caller} requests waits for a target that is restarting`, async (nodes) => {
    const { join, target, targetId, ...groups } = await start(nodes);
    await nodes.network(target).close();
    await nodes.sleep(500);
    const transfer = groups[caller].transferLeadership(targetId);
    await nodes.sleep(500);
    await join(target);
    await nodes.within(5_000, transfer, "the transfer");
    equal(groups[caller].leader, targetId);
  });
}

scenario("a transfer waits for a target that lags, and delays writes only once", async (nodes) => {
  const { leader, target, targetId } = await start(nodes);
  nodes.rates.set(target, 50_000);
  for (let i = 0; i < 10; i++) await leader.execute({ note: "x".repeat(20_000) });
  let isDone = false;
  const transfer = leader.transferLeadership(targetId).finally(() => {
    isDone = true;
  });
  let stalls = 0;
  while (!isDone) {
    const startMs = nodes.nowMs();
    await leader.execute({ add: 1 });
    if (nodes.nowMs() - startMs > 900) stalls++;
    await nodes.sleep(100);
  }
  await transfer;
  equal(leader.leader, targetId);
  ok(stalls <= 1, `writes stalled ${stalls} times`);
});

scenario("a transfer that timed out is not carried out when its target returns", async (nodes) => {
  const { leader, follower, join, target, targetId } = await start(nodes);
  await nodes.network(target).close();
  await rejects(follower.transferLeadership(targetId), { code: "group-offline" });
  await (await join(target)).when.online();
  await nodes.sleep(2_000);
  ok(leader.isLeader);
});
