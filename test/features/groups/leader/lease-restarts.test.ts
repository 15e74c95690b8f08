// When `whileLeader` starts after a restart. The rules themselves are in `test/features/raft/data/lease-*.txt`.
import { equal, ok } from "node:assert/strict";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { PATIENT, Pod, startPods } from "../rollback/kit.ts";

const ALONE = { expect: 1 };
/** The simulator picks no port, so this stands for an address that no other node knows. */
const RANDOM_PORT = { listen: "10.9.0.1:0", advertise: "10.9.0.1:50000" };
/** The default election timeout, plus 10% for clock drift. */
const WAIT_MS = 1_100;

/** @returns a promise of the time from the restart until the work starts */
async function restart(nodes: Nodes, pod: Pod, options?: object): Promise<{ readonly workMs: Promise<number> }> {
  await nodes.network(pod.name).close();
  const startMs = nodes.nowMs();
  await pod.start(options);
  return { workMs: new Promise((resolve) => void pod.group.whileLeader(() => resolve(nodes.nowMs() - startMs))) };
}

/** Leaves a snapshot, and a later entry in which the leader announces its lease again. */
async function compact(pod: Pod): Promise<void> {
  await pod.group.execute({ add: 1 });
  await pod.group.compact();
  await pod.group.execute({ add: 1 });
}

scenario("a sole voter starts its work immediately after a restart, with or without a snapshot", async (nodes) => {
  const ada = new Pod(nodes, "ada", undefined, RANDOM_PORT);
  await ada.start(ALONE);
  await ada.group.execute({ add: 1 });
  for (const from of ["log", "snapshot"]) {
    if (from === "snapshot") await compact(ada);
    const { workMs } = await restart(nodes, ada, ALONE);
    ok((await workMs) < 50, `the start from a ${from} took ${await workMs} ms`);
  }
});

scenario("a sole voter waits for a removed voter's lease, and compacts its log only afterwards", async (nodes) => {
  const [ada, bob] = [new Pod(nodes, "ada"), new Pod(nodes, "bob", PATIENT)];
  await bob.start(ALONE);
  await bob.group.execute({ add: 1 });
  await ada.start(ALONE);
  await ada.ready();
  await bob.group.leave();
  const startMs = nodes.nowMs();
  const { workMs } = await restart(nodes, ada, ALONE);
  await ada.group.execute({ add: 1 });
  ok(nodes.nowMs() - startMs < PATIENT.electionTimeoutMs, "writes do not wait for the lease");
  await ada.group.compact();
  ok(nodes.nowMs() - startMs > PATIENT.electionTimeoutMs, "the compaction waits");
  ok((await workMs) > PATIENT.electionTimeoutMs, "the work waits");

  const again = await restart(nodes, ada, ALONE);
  await nodes.within(PATIENT.electionTimeoutMs, again.workMs, "the start from the snapshot");
});

scenario("a member that has restarted from a snapshot waits for one lease, counted from its start", async (nodes) => {
  const [leader, target] = (await startPods(nodes)) as [Pod, Pod, Pod];
  await compact(target);
  await compact(leader);
  await nodes.sleep(2_000);
  const { workMs } = await restart(nodes, target);
  await nodes.sleep(500);
  await leader.group.transferLeadership(nodes.network(target.name).peerId);
  await nodes.within(50, target.group.execute({ add: 1 }), "the first write");
  equal(Math.floor((await workMs) / 100) * 100, WAIT_MS);
});
