// Replicas that come to different states, since a command depends on more than the state and its input.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { type AnyMachine, defineMachine, type Group, type GroupCode } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const NAMES = ["ada", "bob", "cyd"];
const TUNING = { snapshotEveryEntries: 16, heartbeatIntervalMs: 50, electionTimeoutMs: 300 };
const REPAIRED = "replicas differ, so the minority will copy the majority's state";
const AGAIN = "replicas differ, even after a repair, so none will be repaired again";
const OPEN =
  "replicas differ, and too few voters have reported to decide which is correct: the full states will be compared next";
const UNDECIDED = "replicas differ, and no majority agrees, so none will be repaired";

/** @param own - a value that only this process knows, such as a part of its environment */
const till = (own: { extra: number }) =>
  defineMachine("till", {
    state: () => ({ sum: 0, sales: 0 }),
    commands: {
      sell: (state, price: number) => {
        state.sum += price + own.extra;
        return state.sum;
      },
      spoil: (state) => {
        state.sum += 1;
        throw new Error("it changed the state before it threw");
      },
      /** The result says nothing about the state. */
      count: (state, sales: number) => {
        state.sales += sales + own.extra;
      },
    },
    queries: { all: (state) => ({ ...state }) },
  });
type Till = Group<ReturnType<typeof till>>;

interface Member {
  readonly name: string;
  readonly group: Till;
  readonly disk: SimDisk;
  /** The amount that only this member's process adds. */
  readonly own: { extra: number };
}

async function join(nodes: Nodes, member: Omit<Member, "group">, code?: GroupCode): Promise<Till> {
  const network = await nodes.start(member.name, { disk: member.disk, ...(code === undefined ? {} : { code }) });
  const machine: AnyMachine = till(member.own);
  return network.groups.join("till", { expect: 3, machine, tuning: TUNING }) as unknown as Till;
}

/** Starts a group. The leader comes first. */
async function found(nodes: Nodes, code?: GroupCode): Promise<readonly [Member, Member, Member]> {
  const members: Member[] = [];
  for (const name of NAMES) {
    const own = { name, disk: new SimDisk(name, nodes.world.random.fork(`disk/${name}`)), own: { extra: 0 } };
    members.push({ ...own, group: await join(nodes, own, code) });
  }
  await Promise.all(members.map(({ group }) => group.when.online()));
  return members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Member, Member, Member];
}

const stateOf = async (group: Till) => (await group.query("all", { consistency: "weak" })).result;

const linesOf = (nodes: Nodes, message: string) => nodes.log.filter((line) => line.message === message);

async function areEqual(nodes: Nodes, members: readonly { readonly group: Till }[]): Promise<void> {
  const position = Math.max(...members.map(({ group }) => group.position));
  const states = [];
  for (const { group } of members) {
    await nodes.within(10_000, group.when.reaches(position), "all are up to date");
    await nodes.within(10_000, group.when.online(), "all are online");
    states.push(await stateOf(group));
  }
  for (const state of states) deepEqual(state, states[0]);
}

scenario("a diverged replica permanently adopts the majority's state", async (nodes) => {
  expectErrors(nodes, REPAIRED);
  const members = await found(nodes);
  const [leader, , other] = members;
  for (let i = 0; i < 20; i++) await leader.group.execute({ sell: 1 });
  await nodes.within(5_000, other.group.when.reaches(20));
  other.own.extra = 1;
  await leader.group.execute({ sell: 1 });
  await nodes.within(5_000, other.group.when.reaches(21));
  other.own.extra = 0;
  await leader.group.execute({ sell: 1 });
  await nodes.within(5_000, other.group.when.reaches(22));
  equal((await stateOf(other.group)).sum, 23, "it is off by one");
  await nodes.within(
    10_000,
    nodes.until(() => linesOf(nodes, REPAIRED).length > 0),
    "the difference is told",
  );
  const [line] = linesOf(nodes, REPAIRED);
  deepEqual([line?.node, line?.fields.positions, line?.fields.commands], [leader.name, [21, 22], ["sell"]]);
  const [majority, minority] = (line?.fields.sides ?? []) as string[][];
  deepEqual([majority?.length, minority], [2, [nodes.network(other.name).discovery.self.id]]);
  ok(JSON.stringify(nodes.network(leader.name).inspect().groups).includes('"positions":[21,22]'));
  await leader.group.execute({ sell: 1 });
  await nodes.within(
    10_000,
    nodes.until(() => other.group.position === 23 && other.group.state === "online"),
    "it is repaired",
  );
  await areEqual(nodes, members);
  // The member's own snapshot had the wrong state, which must not come back after a restart.
  for (let i = 0; i < 3; i++) await leader.group.execute({ sell: 1 });
  await nodes.sleep(1_000);
  nodes.kill(other.name);
  other.disk.crash();
  const group = await join(nodes, other);
  await nodes.within(10_000, group.when.online(), "it is back");
  await areEqual(nodes, [leader, { group }]);
});

scenario("a leader whose replica differs hands over, and takes the state of the others", async (nodes) => {
  expectErrors(nodes, REPAIRED);
  const members = await found(nodes);
  const [leader, second] = members;
  leader.own.extra = 5;
  await second.group.execute({ sell: 1 });
  leader.own.extra = 0;
  await nodes.within(
    10_000,
    nodes.until(() => linesOf(nodes, REPAIRED).length > 0),
    "the difference is told",
  );
  await nodes.within(10_000, second.group.execute({ sell: 1 }));
  await areEqual(nodes, members);
  equal((await stateOf(leader.group)).sum, 2);
});

scenario("a difference that no result reveals is found when the states are compared", async (nodes) => {
  expectErrors(nodes, REPAIRED);
  const members = await found(nodes, { ...THIS_CODE, compareEveryMs: 5_000 });
  const [leader, second] = members;
  second.own.extra = 1;
  await leader.group.execute({ count: 1 });
  await nodes.within(5_000, second.group.when.reaches(1));
  second.own.extra = 0;
  await nodes.within(
    10_000,
    nodes.until(() => linesOf(nodes, REPAIRED).length > 0),
    "the difference is told",
  );
  deepEqual(linesOf(nodes, REPAIRED)[0]?.fields.commands, ["(state)"]);
  await expectProblem(
    nodes,
    leader.name,
    "replicas-differ",
    /copy the majority's state; see `differences`.* deterministic/,
  );
  await leader.group.execute({ count: 1 });
  await nodes.within(
    10_000,
    nodes.until(() => second.group.position === 2 && second.group.state === "online"),
    "it is repaired",
  );
  await areEqual(nodes, members);
  await expectResolved(nodes, leader.name, "replicas-differ");
});

scenario("a replica is repaired although a voter has a snapshot in the place of the results", async (nodes) => {
  expectErrors(nodes, OPEN, REPAIRED);
  const [leader, second, third] = await found(nodes);
  nodes.kill(third.name);
  third.disk.crash();
  second.own.extra = 1;
  await leader.group.execute({ sell: 1 });
  await nodes.within(5_000, second.group.when.reaches(1));
  second.own.extra = 0;
  for (let i = 0; i < 50; i++) await leader.group.execute({ count: 1 });
  const group = await join(nodes, third);
  await nodes.within(
    20_000,
    nodes.until(() => linesOf(nodes, REPAIRED).length > 0),
    "the difference is told",
  );
  equal(linesOf(nodes, OPEN).length, 1);
  deepEqual(linesOf(nodes, REPAIRED)[0]?.fields.commands, ["(state)"]);
  await leader.group.execute({ count: 1 });
  await nodes.within(
    10_000,
    nodes.until(() => second.group.position === 52 && second.group.state === "online"),
    "it is repaired",
  );
  await areEqual(nodes, [leader, second, { group }]);
});

scenario("a replica that diverges again is reported, but not repaired a second time", async (nodes) => {
  expectErrors(nodes, REPAIRED, AGAIN);
  const [leader, , other] = await found(nodes);
  other.own.extra = 1;
  const sell = async (): Promise<void> => {
    await leader.group.execute({ sell: 1 });
    await nodes.sleep(100);
  };
  await nodes.within(
    60_000,
    (async () => {
      while (linesOf(nodes, AGAIN).length === 0) await sell();
    })(),
  );
  for (let i = 0; i < 100; i++) await sell();
  equal(nodes.log.filter(({ message }) => message.includes("fetching theirs")).length, 1);
  ok(other.group.state === "online", "it goes on");
});

scenario("without a majority no replica is repaired", async (nodes) => {
  expectErrors(nodes, UNDECIDED);
  const members = await found(nodes);
  for (const [i, { own }] of members.entries()) own.extra = i;
  for (let i = 0; i < 100; i++) {
    await members[0].group.execute({ sell: 1 });
    await nodes.sleep(100);
  }
  equal(linesOf(nodes, UNDECIDED).length, 1);
  for (const { group } of members) ok(group.state === "online");
});

// A snapshot follows each 16th entry. So in one of these runs the last snapshot has the wrong state, from right before the repair.
for (let sales = 20; sales < 36; sales++) {
  scenario(
    `a repaired state is not rebuilt from a snapshot of the previous one, after ${sales} sales`,
    async (nodes) => {
      expectErrors(nodes, REPAIRED);
      const members = await found(nodes);
      const [{ group, own }] = members;
      for (let i = 1; i < sales; i++) await group.execute({ sell: 1 });
      own.extra = 1;
      await group.execute({ sell: 1 });
      own.extra = 0;
      while ((await stateOf(group)).sum !== sales) await nodes.sleep(1);
      await rejects(group.execute("spoil"), { outcome: "not-applied" });
      await areEqual(nodes, members);
    },
    [1],
  );
}
