// The wall clock, which is the default of an application's state machine.
import { deepEqual, equal, ok } from "node:assert/strict";
import { Counter, scenario } from "../../../support/groups/nodes.ts";
import { TwoGroups } from "../../../support/groups/two-groups.ts";
import { asleep, NAMES, SLEEPLESS, untilAsleep } from "../hibernation-kit.ts";
import { assertTime, DAY_MS, Pausing, Voters, Wall } from "./clock-kit.ts";

scenario("a sole voter has the time in its first command after downtime or a suspend", async (nodes) => {
  const voters = await new Voters(nodes, ["ada"]).start(Wall);
  await assertTime(nodes, voters.group("ada"));
  await voters.crashFor(90_000);
  await voters.start(Wall);
  await assertTime(nodes, voters.group("ada"));
  await nodes.sleep(10_000);
  voters.stepClocks(DAY_MS);
  await assertTime(nodes, voters.group("ada"), DAY_MS);
});

scenario("a bare majority has the time in its first command after all voters were down", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  await assertTime(nodes, voters.group("ada"));
  await voters.crashFor(90_000);
  await voters.start(Wall, ["bob", "cyd"]);
  await assertTime(nodes, voters.group("bob"));
});

for (const names of [NAMES, ["ada", "bob"]]) {
  scenario(`one clock of ${names.length} that is far ahead moves nothing, even with observers`, async (nodes) => {
    const voters = await new Voters(nodes, names).start(Wall);
    for (const name of ["dan", "eve"])
      await (await nodes.start(name)).groups.join("stamps", { machine: Wall, leadership: "observer" }).when.online();
    voters.stepClocks(365 * DAY_MS, ["ada", "dan", "eve"]);
    await nodes.sleep(2_000);
    for (const name of names) await assertTime(nodes, await voters.elect(name));
  });
}

scenario("a leader whose clock is far behind follows the majority", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  const leader = await voters.elect("ada");
  voters.stepClocks(-DAY_MS, ["ada"]);
  voters.stepClocks(20_000, ["bob"]);
  voters.stepClocks(30_000, ["cyd"]);
  await nodes.sleep(500);
  await assertTime(nodes, leader, 20_000);
});

scenario("clocks that step back neither rewind nor stop the time", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  await assertTime(nodes, voters.group("ada"));
  voters.stepClocks(-DAY_MS);
  await nodes.sleep(2_000);
  for (const name of NAMES) await assertTime(nodes, await voters.elect(name));
});

scenario("a clock that was corrected, or whose voter is gone, no longer counts", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  const leader = await voters.elect("ada");
  for (const [name, byMs] of [
    ["bob", DAY_MS],
    ["bob", -DAY_MS],
    ["cyd", DAY_MS],
  ] as const) {
    voters.stepClocks(byMs, [name]);
    await nodes.sleep(500);
    await assertTime(nodes, leader);
  }
  nodes.kill("cyd");
  await nodes.sleep(500);
  voters.stepClocks(DAY_MS, ["ada"]);
  await assertTime(nodes, leader);
});

scenario("a sleeping group makes up for a leader whose clock runs slow", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall, NAMES, { code: SLEEPLESS });
  const leader = await voters.elect("ada");
  nodes.world.node("ada").setDrift(-40_000);
  await nodes.sleep(45_000);
  await assertTime(nodes, leader, 0, 700);
});

scenario("a hibernating group learns of a step without waking up", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  const leader = await voters.elect("ada");
  await untilAsleep(nodes, 1);
  await nodes.sleep(5_000);
  voters.stepClocks(DAY_MS);
  for (let second = 0; second < 31; second++) {
    await nodes.sleep(1_000);
    deepEqual(
      NAMES.map((name) => asleep(nodes, name)),
      [1, 1, 1],
    );
  }
  await assertTime(nodes, leader, DAY_MS);
});

scenario("a command that is retried across a jump applies once", async (nodes) => {
  const voters = await new Voters(nodes).start(Wall);
  const leader = await voters.elect("ada");
  await voters.group("cyd").execute("count");
  nodes.deafen(["cyd"], ["ada", "bob"]);
  const retried = voters.group("cyd").execute("count", { timeoutMs: 60_000 });
  await nodes.within(
    1_000,
    nodes.until(() => leader.position === 2),
  );
  voters.stepClocks(365 * DAY_MS);
  await nodes.sleep(500);
  await assertTime(nodes, leader, 365 * DAY_MS);
  await nodes.sleep(3_000);
  nodes.kill("ada");
  nodes.heal();
  equal((await retried).result, 2);
  equal((await voters.group("cyd").execute("count")).result, 3);
});

scenario("a deploy starts the wall clock once a majority has it, and stops it without a step back", async (nodes) => {
  const voters = await new Voters(nodes).start(Pausing);
  await voters.group("ada").execute("now");
  voters.stepClocks(DAY_MS);
  await voters.start(Wall, ["ada"]);
  await assertTime(nodes, await voters.elect("ada"));
  await voters.start(Wall, ["bob"]);
  await assertTime(nodes, voters.group("bob"), DAY_MS);
  await voters.start(Pausing, ["bob"]);
  voters.stepClocks(DAY_MS);
  await nodes.sleep(500);
  for (const name of NAMES) await assertTime(nodes, await voters.elect(name), DAY_MS);
});

scenario("a restored group has the time in its first command", async (nodes) => {
  const voters = await new Voters(nodes, ["ada"]).start(Wall);
  await voters.group("ada").execute("now");
  const from: Uint8Array[] = [];
  for await (const bytes of voters.group("ada").export()) from.push(bytes);
  await nodes.sleep(20_000);
  await assertTime(nodes, nodes.network("ada").groups.join("copy", { machine: Wall, expect: 1, from }));
});

scenario("a jump does not make a young group the senior", async (nodes) => {
  const [older, younger] = [["ada"], ["dan", "eve", "fay"]];
  const fleet = new TwoGroups(nodes, Counter);
  await fleet.start(older, { join: { expect: 1 } });
  await fleet.group("ada").execute({ add: 5 });
  await nodes.sleep(10_000);
  for (const name of younger) nodes.world.node(name).jumpWallClock(-DAY_MS);
  const bootstrap = [1, 2, 3, 4].map((place) => `10.0.0.${place}:7000`);
  await fleet.start(younger, { apartFrom: older, node: { bootstrap: bootstrap.slice(1) } });
  await fleet.untilReady(younger);
  for (const name of younger) await nodes.network(name).update({ bootstrap });
  for (const name of younger) nodes.world.node(name).jumpWallClock(DAY_MS);
  await nodes.sleep(2_000);
  await fleet.group("dan").execute({ add: 100 });
  const timeMs = nodes.invariants.timeAt(fleet.inspect("dan").incarnation as never, 1) ?? 0;
  ok(nodes.network("ada").clock.nowMs() - timeMs < 1_000, "the clock has not jumped");
  // After a restart, a member first derives the age from the group's time.
  fleet.kill(["fay"]);
  await fleet.start(["fay"], { apartFrom: older });
  await fleet.untilReady(younger);
  nodes.heal();
  await fleet.until(() => fleet.reporting("outranked", younger).length === younger.length);
  deepEqual(fleet.ready([...older, ...younger]), older);
  await fleet.endAsRivals();
});
