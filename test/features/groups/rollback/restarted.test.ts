// The only voter with the latest writes has restarted, so it does not know that they were committed.
import { ok } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";
import { addFive, expectFullVoter, Pod, startPods } from "./kit.ts";

for (const leadership of ["reluctant", "never"] as const) {
  scenario(`two rolled-back voters wait for a restarted one with \`leadership: "${leadership}"\``, async (nodes) => {
    const [survivor, ...victims] = await startPods(nodes);
    const rollBacks = victims.map((victim) => victim.snapshot());
    await addFive(nodes, survivor);
    for (const rollBack of rollBacks) rollBack();
    survivor.kill();
    await survivor.start({ leadership });
    for (const victim of victims) await victim.start();
    await expectFullVoter(nodes, victims[0]);
  });
}

scenario("a rolled-back voter does not elect one that was only partitioned", async (nodes) => {
  const [survivor, victim, behind] = await startPods(nodes);
  const rollBack = victim.snapshot();
  nodes.cut([behind.name], [survivor.name, victim.name]);
  await addFive(nodes, survivor);
  rollBack();
  nodes.kill(survivor.name, { silent: true });
  survivor.disk.crash();
  await nodes.sleep(15_000);
  await survivor.start({ leadership: "reluctant" });
  await victim.start({ leadership: "reluctant" });
  await nodes.sleep(300);
  nodes.heal();
  await expectFullVoter(nodes, behind);
});

scenario("a long wait for a quorum does not use up the wait for the voter with the newer log", async (nodes) => {
  const pods = ["ada", "bob", "cyd", "dan", "eve"].map((name) => new Pod(nodes, name));
  for (const pod of pods) await pod.start({ expect: 5 });
  for (const pod of pods) await pod.ready();
  await nodes.sleep(3_000);
  pods.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader));
  const [survivor, lost, victim, early, late] = pods as [Pod, Pod, Pod, Pod, Pod];
  const rollBack = victim.snapshot();
  nodes.cut([early.name, late.name], [survivor.name, lost.name, victim.name]);
  await addFive(nodes, survivor);
  rollBack();
  for (const pod of [survivor, lost, early, late]) pod.kill();
  nodes.heal();
  // At first, the survivor reaches only the rolled-back voter.
  nodes.cut([survivor.name], [early.name, late.name]);
  for (const pod of [victim, early]) await pod.start({ expect: 5 });
  await nodes.sleep(30_000);
  await survivor.start({ expect: 5 });
  await nodes.sleep(1_500);
  await late.start({ expect: 5 });
  await nodes.sleep(4_500);
  nodes.heal();
  await expectFullVoter(nodes, victim);
});

scenario("restarted voters elect a leader if the one with a newer log cannot win", async (nodes) => {
  const [ahead, ...others] = await startPods(nodes);
  for (const other of others) other.kill();
  ahead.group.execute({ add: 1 }).catch(() => undefined);
  await nodes.sleep(200);
  ahead.kill();
  await ahead.start({ leadership: { reluctant: 100 } });
  for (const other of others) await other.start();
  await nodes.within(
    15_000,
    nodes.until(() => others.some(({ group }) => group.isLeader)),
  );
  ok(!ahead.group.isLeader);
});
