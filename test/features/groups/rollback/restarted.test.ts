// The only voter with the latest writes has restarted, so it does not know that they were committed.
import { ok } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";
import { addFive, expectFullVoter, startPods } from "./kit.ts";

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
