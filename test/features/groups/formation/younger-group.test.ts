import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineMap } from "../../../../src/collections/index.ts";
import { Counter, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { TwoGroups } from "../../../support/groups/two-groups.ts";

const OLD = ["ada", "bob", "cyd"];
const NEW = ["dan", "eve", "fay"];
const ALL = [...OLD, ...NEW];
const addressOf = (name: string): string => `10.0.0.${ALL.indexOf(name) + 1}:7000`;

/** The old members have a command. The new ones form an empty group, and then get the old ones' addresses, which they cannot reach. */
async function formTwice(nodes: Nodes): Promise<TwoGroups> {
  const fleet = new TwoGroups(nodes);
  await fleet.start(OLD);
  await fleet.untilReady(OLD);
  await fleet.group("ada").execute({ add: 5 });
  await nodes.sleep(10_000);
  await fleet.start(NEW, { apartFrom: OLD, node: { bootstrap: NEW.map(addressOf) } });
  await fleet.untilReady(NEW);
  for (const name of NEW) await nodes.network(name).update({ bootstrap: ALL.map(addressOf) });
  return fleet;
}

async function meetAsRivals(nodes: Nodes, fleet: TwoGroups, names = ALL): Promise<void> {
  nodes.heal();
  await fleet.until(() => fleet.reporting("rival", names).length === names.length);
  await nodes.sleep(2_000);
}

async function expectOneGroup(fleet: TwoGroups): Promise<void> {
  const { incarnation } = fleet.inspect("ada");
  await fleet.until(() => NEW.every((name) => fleet.inspect(name).incarnation === incarnation));
  await fleet.untilReady(ALL);
  for (const name of ALL) equal(await counted(fleet.group(name), "strong"), 5);
  deepEqual([...fleet.reporting("rival", ALL), ...fleet.reporting("outranked", ALL)], []);
}

/** Two clusters that know nothing of each other, until `dan` gets the address of `ada` by mistake. */
async function meetByMistake(nodes: Nodes): Promise<TwoGroups> {
  const fleet = new TwoGroups(nodes);
  for (const [side, add] of [
    [OLD, 5],
    [NEW, 100],
  ] as const) {
    await fleet.start(side, { node: { bootstrap: side.map(addressOf) } });
    await fleet.group(side[0] as string).execute({ add });
    await nodes.sleep(10_000);
  }
  await nodes.network("dan").update({ bootstrap: [...NEW, "ada"].map(addressOf) });
  await meetAsRivals(nodes, fleet);
  deepEqual(fleet.ready(ALL), OLD);
  return fleet;
}

const leaderAmong = (fleet: TwoGroups, names: readonly string[]): string =>
  names.find((name) => fleet.group(name).isLeader) as string;

scenario(
  "a young group of three without commands gives way to the older one, which continues in a later term",
  async (nodes) => {
    const fleet = await formTwice(nodes);
    await fleet.group(leaderAmong(fleet, NEW)).transferLeadership();
    await fleet.untilReady(NEW);
    const { term } = fleet.group("dan");
    ok(term > fleet.group("ada").term);
    nodes.heal();
    await expectOneGroup(fleet);
    for (const name of ALL) ok(fleet.group(name).term > term);
  },
);

scenario(
  "a member that missed the decision to give way follows the others, even if the leader has crashed",
  async (nodes) => {
    const fleet = await formTwice(nodes);
    const leader = leaderAmong(fleet, NEW);
    const [late, other] = NEW.filter((name) => name !== leader) as [string, string];
    const { incarnation } = fleet.inspect("ada");
    nodes.heal();
    await nodes.within(
      60_000,
      nodes.until(() => fleet.reporting("outranked", [leader]).length > 0),
    );
    nodes.deafen([late], [leader, other]);
    await fleet.until(() => fleet.inspect(other).incarnation === incarnation);
    ok(fleet.inspect(late).incarnation !== incarnation);
    fleet.kill([leader]);
    await fleet.start([leader]);
    nodes.heal();
    await expectOneGroup(fleet);
    await fleet.endAsRivals();
  },
);

scenario("a young group with a command keeps it and is not ready, until the operator discards it", async (nodes) => {
  const fleet = await formTwice(nodes);
  await fleet.group("dan").execute({ add: 100 });
  await meetAsRivals(nodes, fleet);
  deepEqual(fleet.ready(ALL), OLD);
  const discard = fleet.inspect("dan").incarnation;
  await expectProblem(
    nodes,
    "dan",
    "outranked",
    new RegExp(`started empty while an older one.*newer group \\(${discard}\\).*\`mosaik discard\``),
  );
  const controller = new AbortController();
  const ready = nodes.network("eve").when.ready({ signal: controller.signal });
  await nodes.sleep(1_000);
  controller.abort();
  await rejects(ready);
  deepEqual([await counted(fleet.group("ada"), "strong"), await counted(fleet.group("fay"), "strong")], [5, 100]);

  // The older group keeps its precedence without a quorum, as when a rollout has already stopped two members.
  fleet.kill(["ada", "bob"]);
  await nodes.sleep(20_000);
  deepEqual(fleet.ready(NEW), []);
  await fleet.start(["ada", "bob"]);
  fleet.kill(NEW);
  await fleet.start(NEW, { join: { expect: 3, discard } });
  await expectOneGroup(fleet);
  await fleet.endAsRivals();
});

scenario(
  "a young group in which an earlier leader answered a strong read stays, and is ready again once the older one is gone",
  async (nodes) => {
    const fleet = await formTwice(nodes);
    equal(await counted(fleet.group("dan"), "strong"), 0);
    await fleet.group(leaderAmong(fleet, NEW)).transferLeadership();
    await meetAsRivals(nodes, fleet);
    deepEqual(fleet.ready(ALL), OLD);
    for (const name of OLD) await nodes.network(name).close();
    await expectResolved(nodes, "dan", "outranked");
    await fleet.untilReady(NEW);
    await fleet.endAsRivals();
  },
);

scenario(
  "a young group is still young after all its members have restarted, and one that cannot reach the older group is not ready either",
  async (nodes) => {
    const fleet = await formTwice(nodes);
    await fleet.group("dan").execute({ add: 100 });
    fleet.kill(NEW);
    await fleet.start(NEW);
    await fleet.untilReady(NEW);
    nodes.heal();
    nodes.cut(["fay"], OLD);
    await fleet.until(() => fleet.ready(NEW).length === 0);
    deepEqual(fleet.ready(ALL), OLD);
    await fleet.endAsRivals();
  },
);

scenario("an older group that was down does not defer to one that has merely run for longer", async (nodes) => {
  const fleet = await formTwice(nodes);
  await fleet.group("dan").execute({ add: 100 });
  fleet.kill(OLD);
  await nodes.sleep(30_000);
  await fleet.start(OLD);
  await fleet.untilReady(OLD);
  await meetAsRivals(nodes, fleet);
  deepEqual(fleet.ready(ALL), ALL);
  await fleet.endAsRivals();
});

scenario("a young group stays ready if the older one is not at its bootstrap addresses", async (nodes) => {
  const fleet = new TwoGroups(nodes);
  const alone = { join: { expect: 1 }, node: { bootstrap: [] } };
  for (const name of ["ada", "dan"]) {
    await fleet.start([name], alone);
    await fleet.group(name).execute({ add: 1 });
    await nodes.sleep(10_000);
  }
  await nodes.network("dan").discovery.dial(nodes.network("ada").status().addresses);
  await meetAsRivals(nodes, fleet, ["ada", "dan"]);
  deepEqual(fleet.ready(["ada", "dan"]), ["ada", "dan"]);
  await fleet.endAsRivals();
});

scenario("young collections are not ready next to older ones, and both keep their writes", async (nodes) => {
  const Stock = defineMap<string, number>("stock");
  const fleet = new TwoGroups(nodes);
  const join = async (name: string, apartFrom: readonly string[]) => {
    const network = await nodes.start(name);
    nodes.cut([name], apartFrom);
    return network.collections.join("shop", { expect: 2 }).collection(Stock);
  };
  const [older] = [await join("ada", []), await join("bob", [])];
  await older.set("tea", 1);
  await nodes.sleep(10_000);
  const [younger] = [await join("dan", ["ada", "bob"]), await join("eve", ["ada", "bob"])];
  await younger.set("tea", 2, { timeoutMs: 90_000 });
  const names = ["ada", "bob", "dan", "eve"];
  await meetAsRivals(nodes, fleet, names);
  deepEqual(fleet.ready(names), ["ada", "bob"]);
  deepEqual([older.get("tea"), younger.get("tea")], [1, 2]);
  await fleet.endAsRivals();
});

scenario(
  "a new member joins the older group, although the outranked one is at its bootstrap addresses too",
  async (nodes) => {
    const fleet = await formTwice(nodes);
    await fleet.group("dan").execute({ add: 100 });
    await meetAsRivals(nodes, fleet);
    await fleet.start(["gus"]);
    await fleet.untilReady(["gus"], 15_000);
    equal(await counted(fleet.group("gus"), "strong"), 5);
    await fleet.endAsRivals();
  },
);

scenario("a young group stays unready while the older members on disk are in a crash loop", async (nodes) => {
  const fleet = await formTwice(nodes);
  await fleet.group("dan").execute({ add: 100 });
  await meetAsRivals(nodes, fleet);
  fleet.kill(OLD);
  await nodes.sleep(40_000);
  deepEqual(fleet.ready(NEW), []);
  await fleet.start(OLD);
  await fleet.untilReady(OLD);
  deepEqual(fleet.ready(ALL), OLD);
  await fleet.endAsRivals();
});

scenario("both sides stay ready if each has the older incarnation of a different group", async (nodes) => {
  const fleet = await formTwice(nodes);
  await fleet.group("dan").execute({ add: 100 });
  const bootstrap = ALL.map(addressOf);
  for (const side of [NEW, OLD]) {
    for (const name of side) await nodes.network(name).update({ bootstrap: side.map(addressOf) });
    const tenants = side.map((name) => nodes.network(name).groups.join("tenant", { expect: 3, machine: Counter }));
    await tenants[0]?.execute({ add: 1 });
    await nodes.sleep(10_000);
    for (const name of side) await nodes.network(name).update({ bootstrap });
  }
  await meetAsRivals(nodes, fleet);
  await nodes.sleep(10_000);
  deepEqual(fleet.ready(ALL), ALL);
  await fleet.endAsRivals();
});

scenario("a new member joins the outranked group if its own addresses lead only there", async (nodes) => {
  const fleet = await meetByMistake(nodes);
  await fleet.start(["gus"], { node: { bootstrap: NEW.map(addressOf) } });
  equal(await counted(fleet.group("gus"), "strong"), 100);
  await fleet.endAsRivals();
});

scenario("a young group is ready again once the address of the older one has left the list", async (nodes) => {
  const fleet = await meetByMistake(nodes);
  await nodes.sleep(60_000);
  deepEqual(fleet.ready(NEW), []);
  await nodes.network("dan").update({ bootstrap: NEW.map(addressOf) });
  await fleet.untilReady(ALL, 10_000);
  deepEqual(fleet.reporting("outranked", ALL), []);
  deepEqual(fleet.reporting("rival", ALL), ALL);
  await fleet.endAsRivals();
});

scenario("a young group is ready again once that address answers as a different peer", async (nodes) => {
  const fleet = await meetByMistake(nodes);
  await nodes.network("ada").close();
  await nodes.start("ada", { bootstrap: NEW.map(addressOf) });
  await fleet.untilReady(NEW, 45_000);
  await fleet.endAsRivals();
});

scenario(
  "a young group is ready again if the older member has moved, and a different peer has its address",
  async (nodes) => {
    const fleet = await meetByMistake(nodes);
    await nodes.network("ada").close();
    await fleet.move("ada", "gus");
    await nodes.sleep(40_000);
    deepEqual(fleet.ready(NEW), []);
    await nodes.start("ada", { bootstrap: NEW.map(addressOf) });
    await fleet.untilReady(NEW, 120_000);
    await fleet.endAsRivals();
  },
);

scenario("a young group stays unready while a new member of the older one takes over that address", async (nodes) => {
  const fleet = await meetByMistake(nodes);
  await nodes.network("ada").close();
  const network = await nodes.start("ada", { bootstrap: OLD.map(addressOf) });
  for (let step = 0; step < 200; step++) {
    if (step === 20) network.groups.join("counter", { expect: 3, machine: Counter });
    await nodes.sleep(100);
    deepEqual(fleet.ready(NEW), []);
  }
  await fleet.endAsRivals();
});

for (const how of ["refuses", "is silent"])
  scenario(`a young group stays unready for five minutes if that address ${how}`, async (nodes) => {
    const fleet = await meetByMistake(nodes);
    if (how === "refuses") await nodes.network("ada").close();
    else nodes.kill("ada", { silent: true });
    await nodes.sleep(290_000);
    deepEqual(fleet.ready(NEW), []);
    await fleet.untilReady(NEW, 90_000);
    await fleet.endAsRivals();
  });
