import { deepEqual, equal, match, ok } from "node:assert/strict";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { asleep } from "../hibernation-kit.ts";
import { changesIn, podsOf } from "./pods-kit.ts";
import { NINE, ZonedFleet } from "./zones-kit.ts";

const THREE_VOTERS = { expect: 3, maxVoters: 3 };
const SEVEN = ["a1", "a2", "a3", "b1", "b2", "b3", "c1"];

async function rolledOut(nodes: Nodes, ...rollout: Parameters<ZonedFleet["rollOut"]>): Promise<ZonedFleet> {
  const fleet = new ZonedFleet(nodes);
  await fleet.rollOut(...rollout);
  return fleet;
}

/** The numbers of voters that the leaders' changes have left since this line of the log. */
const sizesSince = ({ log }: Nodes, from: number): unknown[] =>
  log.slice(from).flatMap(({ message, fields }) => (/ a voter$/.test(message) ? [fields["voters"]] : []));

scenario("a group that was rolled out zone by zone survives the loss of each zone in turn", async (nodes) => {
  const fleet = await rolledOut(nodes, NINE);
  for (const [round, zone] of [..."abc"].entries()) {
    equal(fleet.spread, "aabbc");
    const lost = podsOf(zone, "123");
    fleet.kill(...lost);
    const [survivor = ""] = fleet.groups.keys();
    equal((await fleet.of(survivor).execute({ add: 1 }, { timeoutMs: 10_000 })).result, round + 1);
    await nodes.sleep(40_000);
    match(fleet.spread, new RegExp(`^[^${zone}?]{5}$`));
    await fleet.start(lost);
    await nodes.sleep(15_000);
  }
  equal(fleet.spread, "aabbc");
});

scenario("the votes come to rest after a swap, and the group hibernates without a problem", async (nodes) => {
  const fleet = await rolledOut(nodes, SEVEN.slice(0, 5));
  const from = nodes.log.length;
  await fleet.grow(["c1"]);
  await nodes.sleep(5_000);
  deepEqual([fleet.spread, sizesSince(nodes, from)], ["aabbc", [6, 5]]);
  await fleet.assertAtRest();
  await nodes.sleep(120_000);
  for (const name of fleet.voters.names) equal(asleep(nodes, name), 1);
  deepEqual(fleet.advisories, []);
});

scenario("five members that are scaled down to four still survive the loss of each zone", async (nodes) => {
  const fleet = await rolledOut(nodes, ["a1", "b1", "c1", "a2", "b2"]);
  await fleet.close(["b2"]);
  await nodes.sleep(20_000);
  equal(fleet.spread, "aabc");
  await nodes.sleep(60_000);
  deepEqual([fleet.spread, fleet.advisories], ["abc", []]);
  await fleet.assertAtRest();
  await fleet.start(["b2"]);
  await nodes.sleep(10_000);
  equal(fleet.spread, "aabbc");
});

scenario("no vote moves to a new zone while a voter is down", async (nodes) => {
  const fleet = await rolledOut(nodes, SEVEN.slice(0, 5));
  fleet.kill("b2");
  await fleet.join(["c1"]);
  await nodes.sleep(15_000);
  equal(fleet.spread, "aaab?");
  await fleet.start(["b2"]);
  await nodes.sleep(5_000);
  equal(fleet.spread, "aabbc");
});

scenario("an in-memory group spreads its votes too", async (nodes) => {
  const fleet = new ZonedFleet(nodes);
  fleet.isDurable = false;
  await fleet.rollOut(["a1", "a2", "a3", "b1", "c1"], THREE_VOTERS);
  equal(fleet.spread, "abc");
  await fleet.assertAtRest();
});

scenario("the vote of a closing member stays in its zone, without a detour", async (nodes) => {
  const fleet = await rolledOut(nodes, ["a1", "a2", "b1", "c1", "c2"], THREE_VOTERS);
  const changes = changesIn(nodes);
  await fleet.close(["c1"]);
  await nodes.sleep(5_000);
  deepEqual([fleet.spread, changesIn(nodes) - changes], ["abc", 2]);
});

scenario("a leader that gives up its vote passes the leadership within its zone", async (nodes) => {
  const fleet = await rolledOut(nodes, SEVEN.slice(0, 5));
  await fleet.start(["c1"]);
  await nodes.sleep(5_000);
  const displaced = podsOf("a", "123").find((name) => !fleet.voters.names.includes(name)) as string;
  await fleet.close(["c1"]);
  await nodes.sleep(5_000);
  await fleet.of(displaced).transferLeadership(nodes.network(displaced).peerId);
  await fleet.start(["c1"]);
  await nodes.sleep(8_000);
  equal(fleet.spread, "aabbc");
  match(fleet.voters.names.find((name) => fleet.of(name).isLeader) ?? "", /^a/);
});

scenario("a rolling deploy that adds zones moves the votes once the last member has one", async (nodes) => {
  const fleet = new ZonedFleet(nodes);
  for (const name of SEVEN) fleet.overrides.set(name, {});
  await fleet.rollOut(SEVEN);
  for (const name of SEVEN.toReversed()) {
    equal(fleet.spread, "aaabb");
    fleet.overrides.delete(name);
    await fleet.restart(name);
    await fleet.of(name).execute({ add: 1 }, { timeoutMs: 3_000 });
    await nodes.sleep(8_000);
  }
  equal(fleet.spread, "aabbc");
  equal(await counted(fleet.of("c1"), "strong"), SEVEN.length);
});

scenario("a voter that restarts in a different zone counts there", async (nodes) => {
  const fleet = await rolledOut(nodes, ["a1", "b1", "c1", "c2"]);
  deepEqual(fleet.voters.names, ["a1", "b1", "c1"]);
  fleet.overrides.set("c1", { zone: "a" });
  fleet.kill("c1");
  await fleet.start(["c1"]);
  await nodes.sleep(8_000);
  ok(fleet.voters.names.includes("c2") && fleet.voters.names.includes("b1"), fleet.voters.names.join());
  equal(fleet.voters.count, 3);
});

scenario("two zones share the votes, and report no problem", async (nodes) => {
  const fleet = await rolledOut(nodes, [...podsOf("a", "12345"), "b1", "b2"]);
  equal(fleet.spread, "aaabb");
  await nodes.sleep(120_000);
  deepEqual(fleet.advisories, []);
});

scenario(
  "a learner without a zone is named until it is gone, but an observer or a script does not count",
  async (nodes) => {
    const fleet = await rolledOut(nodes, ["a1", "a2", "a3", "b1", "c1"], THREE_VOTERS);
    for (const name of ["observer", "script", "learner"]) fleet.overrides.set(name, {});
    await fleet.start(["observer"], { leadership: "observer" });
    await fleet.start(["script"], THREE_VOTERS);
    await nodes.sleep(8_000);
    equal(fleet.spread, "abc");
    await fleet.start(["learner"], THREE_VOTERS);
    await nodes.sleep(50_000);
    deepEqual([fleet.spread, fleet.advisories], ["aaa", []]);
    await nodes.sleep(50_000);
    match(
      fleet.advisories.join("\n"),
      /^group `counter` would stop if zone `a` .* 3 of its 3 voters: set `zone` .*`learner`.*$/,
    );
    await fleet.close(["learner"]);
    await nodes.sleep(10_000);
    deepEqual([fleet.spread, fleet.advisories], ["abc", []]);
  },
);

scenario(
  "a zone with three of five members is reported while the group hibernates, until a sixth joins",
  async (nodes) => {
    const fleet = await rolledOut(nodes, ["a1", "a2", "a3", "b1", "c1"]);
    await fleet.of("b1").transferLeadership(nodes.network("b1").peerId);
    await nodes.sleep(30_000);
    await expectProblem(
      nodes,
      "b1",
      "zone-majority",
      /zone `a` failed, which has 3 of its 5 voters: start more members/,
    );
    for (const name of fleet.voters.names) equal(asleep(nodes, name), 1);
    await fleet.start(["c2"]);
    await expectResolved(nodes, "b1", "zone-majority");
    await nodes.sleep(1_000);
    deepEqual([fleet.spread, fleet.advisories], ["aabcc", []]);
  },
);

scenario("the first pods keep their votes in one zone, and zones decide among the later ones", async (nodes) => {
  const fleet = new ZonedFleet(nodes);
  for (const [formation, name] of SEVEN.entries()) fleet.overrides.set(name, { zone: name[0], formation });
  await fleet.rollOut(SEVEN);
  deepEqual(fleet.voters.names, ["a1", "a2", "a3", "b1", "c1"]);
  await nodes.sleep(100_000);
  match(fleet.advisories.join(), /zone `a` .*`formation`/);
});
