import { deepEqual, equal, ok } from "node:assert/strict";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { TwoGroups } from "../../../support/groups/two-groups.ts";

const LOST = ["bob", "cyd"];
const ALL = ["ada", ...LOST];

/** Two of three voters are lost. The third recovers the group, and accepts a command. */
async function recoverOnAda(nodes: Nodes): Promise<TwoGroups> {
  const fleet = new TwoGroups(nodes);
  await fleet.start(ALL);
  await fleet.untilReady(ALL);
  const ada = fleet.group("ada");
  await ada.execute({ add: 5 });
  await nodes.sleep(1_000);
  fleet.kill(LOST);
  await nodes.within(20_000, ada.when.noQuorum());
  await ada.recover({ acceptDataLoss: true });
  await ada.execute({ add: 6 });
  return fleet;
}

async function expectRejoined(fleet: TwoGroups): Promise<void> {
  const { incarnation } = fleet.inspect("ada");
  await fleet.until(() => LOST.every((name) => fleet.inspect(name).incarnation === incarnation));
  await fleet.untilReady(ALL);
  for (const name of ALL) equal(await counted(fleet.group(name), "strong"), 11);
}

scenario("lost voters that return together elect no leader, and join the recovered group", async (nodes) => {
  const fleet = await recoverOnAda(nodes);
  const { leaderships } = nodes.invariants;
  await fleet.start(LOST);
  const write = fleet.group("bob").execute({ note: "after the return" }, { timeoutMs: 60_000 });
  await nodes.sleep(8_000);
  equal(nodes.invariants.leaderships, leaderships);
  deepEqual(fleet.ready(ALL), ["ada"]);
  await expectRejoined(fleet);
  equal((await write).result, 11);
});

scenario(
  "returned voters that already serve yield once they reach the recovered group, although their logs have later no-ops",
  async (nodes) => {
    const fleet = await recoverOnAda(nodes);
    await fleet.start(LOST, { apartFrom: ["ada"] });
    await fleet.untilReady(LOST);
    const { term } = fleet.group("bob");
    const former = fleet.inspect("bob").incarnation;
    nodes.heal();
    await fleet.until(() => LOST.some((name) => fleet.inspect(name).incarnation !== former));
    await nodes.sleep(1_000);
    const staying = LOST.filter((name) => fleet.inspect(name).incarnation === former);
    equal(staying.length, 1);
    deepEqual(fleet.ready(staying), []);
    await expectRejoined(fleet);
    ok(fleet.group("bob").term > term);
  },
);

scenario("returned voters that have acknowledged a command keep it, and both groups report `rival`", async (nodes) => {
  const fleet = await recoverOnAda(nodes);
  await fleet.start(LOST, { apartFrom: ["ada"] });
  await fleet.group("bob").execute({ add: 100 }, { timeoutMs: 30_000 });
  nodes.heal();
  await fleet.until(() => fleet.reporting("rival", ALL).length === 3);
  await nodes.sleep(15_000);
  deepEqual([await counted(fleet.group("ada"), "strong"), await counted(fleet.group("cyd"), "strong")], [11, 105]);
  deepEqual(fleet.ready(ALL), ALL);
  await fleet.endAsRivals();
});

scenario("a leader with an uncommitted command that the recovered group lacks does not yield", async (nodes) => {
  const fleet = new TwoGroups(nodes);
  await fleet.start(ALL);
  await fleet.untilReady(ALL);
  const bob = fleet.group("bob");
  await bob.transferLeadership(nodes.network("bob").peerId);
  await bob.execute({ add: 5 });
  await nodes.sleep(2_000);
  nodes.cut(["ada"], LOST);
  await fleet.group("ada").recover({ acceptDataLoss: true, force: true });
  await fleet.group("ada").execute({ add: 6 });
  nodes.heal();
  nodes.cut(["bob"], ["cyd"]);
  const write = bob.execute({ add: 100 }, { timeoutMs: 60_000 });
  write.catch(() => undefined);
  await nodes.sleep(300);
  deepEqual([bob.isLeader, bob.position], [true, 1]);
  nodes.heal();
  equal((await write).result, 105);
  await fleet.until(() => fleet.reporting("rival", ALL).length === 3);
  await fleet.endAsRivals();
});
