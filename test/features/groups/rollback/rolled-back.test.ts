// Stores that go back in time: a volume snapshot is put back, or a copy of a volume runs next to its original.
import { deepEqual, equal, notEqual, ok } from "node:assert/strict";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { addFive, expectFullVoter, expectStores, PATIENT, type Pod, runClone, startPods } from "./kit.ts";

const SNAPSHOTS = {
  "of a running member": async (pod: Pod) => pod.snapshot(),
  "from before a restart": (pod: Pod) => pod.snapshotBeforeRestart(),
};

const quarantines = (nodes: Nodes): number => nodes.log.filter(({ message }) => /quarantined;/.test(message)).length;

/** Starts a pod that meets the leader first, so that it cannot fetch the lost entries before their loss is noticed. */
async function startNextToLeader(nodes: Nodes, pod: Pod, other: Pod): Promise<void> {
  nodes.cut([pod.name], [other.name]);
  await pod.start();
  await nodes.sleep(1_500);
  nodes.heal();
}

for (const [kind, snapshot] of Object.entries(SNAPSHOTS)) {
  for (const idleMs of [0, 15_000]) {
    scenario(
      `a snapshot ${kind} is quarantined, after ${idleMs} idle ms, and its member votes again`,
      async (nodes) => {
        const [leader, victim, third] = await startPods(nodes);
        const { storeId } = victim;
        const rollBack = await snapshot(victim);
        await addFive(nodes, leader);
        await nodes.sleep(idleMs);
        rollBack();
        await startNextToLeader(nodes, victim, third);
        await victim.ready();
        notEqual(victim.storeId, storeId);
        deepEqual(leader.problems, []);
        await expectFullVoter(nodes, victim, third);
        equal(quarantines(nodes), 1);
      },
    );
  }

  for (const isSilent of [false, true]) {
    scenario(`a snapshot ${kind} stays if the third voter is ${isSilent ? "silent" : "down"}`, async (nodes) => {
      const [leader, victim, third] = await startPods(nodes, PATIENT);
      const { storeId } = victim;
      const rollBack = await snapshot(victim);
      await addFive(nodes, leader);
      nodes.kill(third.name, { silent: isSilent });
      rollBack();
      await victim.start();
      await expectFullVoter(nodes, victim);
      equal(victim.storeId, storeId);
      if (isSilent) return;
      await expectProblem(
        nodes,
        leader.name,
        "store-rolled-back",
        /^the store of voter .* is an older copy, and catches up/,
      );
    });
  }

  scenario(`two snapshots ${kind} that are put back together both stay`, async (nodes) => {
    const [leader, ...victims] = await startPods(nodes, PATIENT);
    const storeIds = victims.map(({ storeId }) => storeId);
    const rollBacks = [await snapshot(victims[0]), await snapshot(victims[1])];
    await addFive(nodes, leader);
    for (const rollBack of rollBacks) rollBack();
    for (const victim of victims) await victim.start();
    await nodes.sleep(3_000);
    expectStores(victims, storeIds);
    await expectProblem(nodes, leader.name, "store-rolled-back", /is an older copy/);
    await victims[1].ready();
    await expectFullVoter(nodes, victims[0], leader);
    expectStores(victims, storeIds);
  });

  scenario(`a snapshot ${kind} that replaces the leader's volume loses no write`, async (nodes) => {
    const pods = await startPods(nodes);
    const rollBacks = [];
    for (const pod of pods) rollBacks.push(await snapshot(pod));
    await addFive(nodes, pods[0]);
    const at = pods.findIndex(({ group }) => group.isLeader);
    const victim = pods[at] as Pod;
    rollBacks[at]?.();
    await victim.start();
    await expectFullVoter(nodes, victim, pods[(at + 1) % 3]);
  });
}

scenario(
  "a store that stays is reported for five minutes, and is not quarantined when the quorum returns",
  async (nodes) => {
    const [leader, victim, third] = await startPods(nodes, PATIENT);
    const { storeId } = victim;
    const rollBack = victim.snapshot();
    await addFive(nodes, leader);
    third.kill();
    rollBack();
    await victim.start();
    await expectProblem(nodes, leader.name, "store-rolled-back", /is an older copy/);
    await third.start();
    await nodes.sleep(295_000);
    deepEqual(leader.problems, ["store-rolled-back"]);
    await expectResolved(nodes, leader.name, "store-rolled-back", 6_000);
    equal(victim.storeId, storeId);
  },
);

scenario("under a new leader, which has no evidence, a rolled-back store catches up and stays", async (nodes) => {
  const [leader, victim, third] = await startPods(nodes);
  const { storeId } = victim;
  const rollBack = victim.snapshot();
  await addFive(nodes, leader);
  rollBack();
  leader.kill();
  await leader.start();
  await leader.ready();
  await victim.start();
  await expectFullVoter(nodes, victim, third);
  equal(victim.storeId, storeId);
});

scenario(
  "two rolled-back voters do not elect each other while they fetch what the third has committed",
  async (nodes) => {
    const [survivor, ...victims] = await startPods(nodes);
    const rollBacks = victims.map((victim) => victim.snapshot());
    await survivor.group.execute({ note: "x".repeat(400_000) });
    await addFive(nodes, survivor);
    for (const rollBack of rollBacks) rollBack();
    await nodes.sleep(3_000);
    for (const victim of victims) nodes.rates.set(victim.name, 50_000);
    for (const victim of victims) await victim.start();
    await victims[0].ready(60_000);
    // Further copies of the large entry may still be in transit, at 8 s each. A write gets through only after them.
    nodes.rates.clear();
    await victims[0].group.execute({ add: 0 }, { timeoutMs: 60_000 });
    await expectFullVoter(nodes, victims[0]);
  },
);

for (const hasRestarted of [false, true]) {
  scenario(
    `when a clone is removed, the original votes again, ${hasRestarted ? "after" : "without"} a restart`,
    async (nodes) => {
      // The invariants cannot follow two processes with one member id.
      const [leader, original, third] = await startPods(nodes, undefined, { hasUnseenHistory: true });
      if (hasRestarted) await original.snapshotBeforeRestart();
      await runClone(nodes, original, leader);
      await nodes.sleep(30_000);
      await expectFullVoter(nodes, original, third);
      // Each may lose the shared store, and the original may lose its next one to the clone's, once in 30 s.
      ok(quarantines(nodes) <= 3, "the two processes do not keep replacing their stores");
    },
  );
}

scenario(
  "when a clone is removed, the original votes again even if the group has no quorum without it",
  async (nodes) => {
    const [leader, original, third] = await startPods(nodes, undefined, { hasUnseenHistory: true });
    const { storeId } = original;
    third.kill();
    await runClone(nodes, original, leader);
    await original.ready(60_000);
    await expectFullVoter(nodes, original);
    equal(original.storeId, storeId);
  },
);
