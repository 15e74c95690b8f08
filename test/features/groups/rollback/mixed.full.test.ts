// Rolled-back and cloned stores next to the real code of 0.4.0, which does not detect them. It needs the git history.
import { equal, notEqual } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { addFive, expectFullVoter, expectStores, PATIENT, Pod, runClone, startPods } from "./kit.ts";

const OLD = { create: (await releaseOf("0.4.0")).createNode };

async function restart(pod: Pod, options: Pod["options"]): Promise<void> {
  pod.kill();
  pod.options = options;
  await pod.start();
  await pod.ready();
}

scenario("a leader makes a rolled-back member of the release quarantine its store", async (nodes) => {
  const [leader, victim, third] = await startPods(nodes);
  await restart(victim, OLD);
  const { storeId } = victim;
  const rollBack = victim.snapshot();
  await addFive(nodes, leader);
  rollBack();
  nodes.cut([victim.name], [third.name]);
  await victim.start();
  await nodes.sleep(1_500);
  nodes.heal();
  await expectFullVoter(nodes, victim, third);
  notEqual(victim.storeId, storeId);
});

scenario("a member of the release keeps an older copy of its store if the group needs it", async (nodes) => {
  const [leader, victim, third] = await startPods(nodes);
  await restart(victim, OLD);
  const { storeId } = victim;
  const rollBack = await victim.snapshotBeforeRestart();
  await addFive(nodes, leader);
  third.kill();
  rollBack();
  await victim.start();
  await expectFullVoter(nodes, victim);
  equal(victim.storeId, storeId);
});

scenario("a rolled-back member fetches the entries that a leader of the release does not resend", async (nodes) => {
  const [leader, victim, third] = await startPods(nodes, undefined, OLD);
  const rollBack = victim.snapshot();
  await addFive(nodes, leader);
  rollBack();
  victim.options = {};
  nodes.cut([victim.name], [third.name]);
  await victim.start();
  await expectFullVoter(nodes, victim, third);
});

scenario("a store that a quorum of the release rejects is quarantined", async (nodes) => {
  const [leader, victim, third] = await startPods(nodes, undefined, OLD);
  const { storeId } = victim;
  const rollBack = await victim.snapshotBeforeRestart();
  await addFive(nodes, leader);
  rollBack();
  victim.options = {};
  await victim.start();
  await expectFullVoter(nodes, victim, third);
  notEqual(victim.storeId, storeId);
});

scenario("two stores that one member of the release rejects stay, and wait for its upgrade", async (nodes) => {
  const [survivor, ...victims] = await startPods(nodes, PATIENT, OLD);
  const storeIds = victims.map(({ storeId }) => storeId);
  const rollBacks = [await victims[0].snapshotBeforeRestart(), await victims[1].snapshotBeforeRestart()];
  await addFive(nodes, survivor);
  for (const rollBack of rollBacks) rollBack();
  for (const victim of victims) {
    victim.options = {};
    await victim.start();
  }
  await nodes.sleep(12_000);
  await expectProblem(nodes, victims[0].name, "store-rolled-back", /upgrade or restart that node$/);
  survivor.kill();
  await nodes.sleep(25_000);
  survivor.options = {};
  await survivor.start();
  await expectFullVoter(nodes, victims[0]);
  expectStores(victims, storeIds);
});

for (const isOriginalOld of [true, false]) {
  scenario(
    `the original votes again after its clone, if ${isOriginalOld ? "it is" : "the others are"} of the release`,
    async (nodes) => {
      // The invariants cannot follow two processes with one member id.
      const optionsOf = (isOld: boolean) => ({ hasUnseenHistory: true, ...(isOld && OLD) });
      const others = ["ada", "bob"].map((name) => new Pod(nodes, name, undefined, optionsOf(!isOriginalOld))) as [
        Pod,
        Pod,
      ];
      const original = new Pod(nodes, "cyd", undefined, optionsOf(isOriginalOld));
      for (const pod of [...others, original]) await pod.start();
      await nodes.within(20_000, original.group.execute({ add: 0 }));
      await runClone(nodes, original, others[0]);
      await nodes.sleep(60_000);
      await expectFullVoter(nodes, original, others[1]);
    },
  );
}
