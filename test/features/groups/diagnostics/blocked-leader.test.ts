import { deepEqual, equal, ok } from "node:assert/strict";
import { type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

async function startLedByAda(nodes: Nodes): Promise<Counters> {
  const ada = (await nodes.online(NAMES))[0] as Counters;
  await ada.transferLeadership(nodes.network("ada").peerId);
  await ada.execute({ add: 1 });
  return ada;
}

async function block(nodes: Nodes, name: string, ms: number): Promise<void> {
  nodes.world.node(name).pause();
  await nodes.sleep(ms);
  nodes.world.node(name).resume();
}

const warningsOf = (nodes: Nodes) => nodes.log.filter(({ message }) => message.includes("event loop was blocked"));

for (const [kind, idleMs] of Object.entries({ active: 0, sleeping: 3_000, hibernating: 120_000 })) {
  scenario(`a blocked leader logs why it was replaced, and the duration: ${kind} group`, async (nodes) => {
    const ada = await startLedByAda(nodes);
    await nodes.sleep(idleMs);
    await block(nodes, "ada", 4_000);
    await nodes.sleep(2_000);
    equal(ada.isLeader, false);
    const [warning, ...others] = warningsOf(nodes);
    deepEqual([warning?.node, warning?.level, others], ["ada", "warn", []]);
    const blockedMs = warning?.fields["blockedMs"] as number;
    ok(blockedMs > 3_500 && blockedMs <= 4_000, `${blockedMs}`);
    ok(warning?.message.includes(`group \`counter\` after its event loop was blocked for at least ${blockedMs} ms`));
  });
}

scenario("a block that costs no leadership is not blamed for a transfer or a partition", async (nodes) => {
  const ada = await startLedByAda(nodes);
  await block(nodes, "bob", 4_000);
  await nodes.sleep(2_000);
  await ada.execute({ add: 1 });
  await block(nodes, "ada", 700);
  await nodes.sleep(100);
  ok(ada.isLeader);
  await ada.transferLeadership(nodes.network("bob").peerId);
  await nodes.sleep(2_000);
  await block(nodes, "bob", 700);
  await nodes.sleep(10_000);
  nodes.cut(["bob"], ["ada", "cyd"]);
  await nodes.sleep(10_000);
  nodes.heal();
  await nodes.sleep(10_000);
  deepEqual(warningsOf(nodes), []);
});
