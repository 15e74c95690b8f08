// The replay check and the trial runs on logs of 0.12.0, whose digests are not binding. It needs the git history.
import { deepEqual, doesNotReject, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type AnyMachine, defineMachine, deliverJobs, Rejection } from "../../../../src/index.ts";
import { checkHistory, type recordHistory } from "../../../../src/testing/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { type Booking, type Bookings, book, bookings, CHOIR, NAMES, reportOf } from "../bookings-kit.ts";
import { Mails, shop, workOn } from "../outbox-kit.ts";
import { alarms } from "../timers-kit.ts";

const old = await releaseWith<Build & { defineMachine: typeof defineMachine; recordHistory: typeof recordHistory }>(
  "0.12.0",
  `export { defineMachine } from "./src/groups/index.ts";
   export { recordHistory } from "./src/testing/index.ts";`,
);
type Define = typeof defineMachine;
type Release = "old" | "new";

function serviceOf(nodes: Nodes, names: readonly string[]) {
  const disks = new Map(names.map((name) => [name, new FileDisk(nodes.world.random.fork(name))]));
  const groups = new Map<string, Bookings>();
  let running: Release | undefined;
  const start = async (name: string, release: Release, machineOf: (define: Define) => AnyMachine) => {
    if (release !== running) await Promise.all([...groups.keys()].map((one) => nodes.network(one).close()));
    running = release;
    if (nodes.has(name)) await nodes.network(name).close();
    const network = await nodes.start(name, {
      disk: disks.get(name),
      ...(release === "old" && { create: old.createNode }),
    });
    const machine = machineOf(release === "old" ? old.defineMachine : defineMachine);
    const group = network.groups.join("shop", { machine, expect: names.length }) as unknown as Bookings;
    groups.set(name, group);
    return group;
  };
  /** Restarts one member after the other, but an upgrade stops all of them first. @returns the last */
  const roll = async (release: Release, machineOf: (define: Define) => AnyMachine, some = names) => {
    const isFirst = release !== running;
    for (const name of some) {
      const group = await start(name, release, machineOf);
      if (!isFirst) await group.when.online();
      await nodes.sleep(5_000);
    }
    for (const group of groups.values()) await group.when.online();
    return groups.get(some.at(-1) as string) as Bookings;
  };
  /** In a rolling deploy, each member would copy the state of the other two. */
  const restartAll = async (release: Release, machineOf: (define: Define) => AnyMachine) => {
    for (const name of names) await start(name, release, machineOf);
    for (const group of groups.values()) await group.when.online();
  };
  return { start, roll, restartAll, groups };
}

const limit = (seatsMax: number) => (define: Define) => bookings(seatsMax, [], define);
const choirOn = async (group: Bookings) => (await group.query("all")).result.booked.get("choir");

function allowDifferences(nodes: Nodes): void {
  const errors = nodes.log.filter(({ level, message }) => level === "error" && message.startsWith("replicas differ"));
  expectErrors(nodes, ...errors.map(({ message }) => message));
}

for (const names of [["ada"], NAMES]) {
  scenario(
    `after an upgrade of ${names.length}, a new rule keeps the old booking, and so does the previous rule`,
    async (nodes) => {
      const { start, roll } = serviceOf(nodes, names);
      await (await roll("old", limit(100))).execute(CHOIR);
      await roll("new", limit(100));
      const changed = await start("ada", "new", limit(4));
      if (names.length === 1) equal(await choirOn(changed), 9);
      else await rejects(choirOn(changed), { code: "machine-failed" });
      equal(await choirOn(await roll("new", limit(100))), 9);
    },
  );

  scenario(`an upgrade of ${names.length} halts no member whose old log replays differently`, async (nodes) => {
    const { roll, restartAll, groups } = serviceOf(nodes, names);
    await (await roll("old", limit(100))).execute(CHOIR);
    await restartAll("old", limit(4));
    for (let time = 0; time < 2; time++) await book(await roll("new", limit(4)), 2);
    match(names.map((name) => reportOf(nodes, name)).join(), /until the next snapshot/);
    for (const group of groups.values()) await group.compact({ force: true });
    for (let time = 0; time < 2; time++) await book(await roll("new", limit(4)), 2);
    for (const name of names) equal(reportOf(nodes, name), "");
    allowDifferences(nodes);
  });

  scenario(`an upgrade of ${names.length} halts no member whose old commands are not deterministic`, async (nodes) => {
    let count = 0;
    const ids = (define: Define) =>
      define("ids", {
        // No trial run rejects the command in a state of this size.
        state: () => ({ ids: new Array<number>(10_001).fill(0) }),
        commands: { book: ({ ids }, _: Booking) => void ids.push(count++) },
      });
    const { roll, restartAll, groups } = serviceOf(nodes, names);
    await book(await roll("old", ids), 2);
    for (let time = 0; time < 2; time++) await book(await roll("new", ids), 2);
    for (const group of groups.values()) await group.compact({ force: true });
    // From now on, the saved states show the difference, which a restart of all members gets past.
    await book(groups.get("ada") as Bookings, 2);
    await restartAll("new", ids);
    allowDifferences(nodes);
  });
}

scenario("an upgrade halts no member if only the leader's snapshot has kept the old state", async (nodes) => {
  const { roll, restartAll, groups } = serviceOf(nodes, NAMES);
  const cyd = await roll("old", limit(100));
  await cyd.execute(CHOIR);
  await cyd.compact();
  await book(cyd, 1);
  await nodes.sleep(5_000);
  await restartAll("new", limit(4));
  const leader = groups.get("cyd") as Bookings;
  if (!leader.isLeader) await leader.transferLeadership(nodes.network("cyd").peerId);
  await book(leader, 2);
  await nodes.sleep(5_000);
  await doesNotReject(roll("new", limit(4), ["ada", "bob"]));
  for (const group of groups.values()) await book(group, 1);
  await nodes.sleep(5_000);
  allowDifferences(nodes);
});

scenario("members that only report a changed history do not overwrite the correct one", async (nodes) => {
  const sales = (fee: number) => (define: Define) =>
    define("sales", {
      state: () => ({ fees: [] as number[] }),
      commands: { book: ({ fees }, _: Booking) => fees[fees.push(fee) - 1] },
      queries: { all: ({ fees }) => fees },
    });
  const { start, roll, groups } = serviceOf(nodes, NAMES);
  await book(await roll("old", sales(10)), 20);
  await roll("old", sales(10), ["cyd"]);
  const leader = await start("cyd", "new", sales(10));
  for (const name of ["ada", "bob"]) await start(name, "new", sales(12));
  for (const group of groups.values()) await group.when.online();
  if (!leader.isLeader) await leader.transferLeadership(nodes.network("cyd").peerId);
  await book(leader, 1);
  await nodes.sleep(20_000);
  await roll("new", sales(10), ["ada", "bob"]);
  for (const group of groups.values()) deepEqual((await group.query("all")).result, new Array(21).fill(10));
  allowDifferences(nodes);
});

scenario("a member that only reports changed messages holds them back until a forced compaction", async (nodes) => {
  const { roll } = serviceOf(nodes, ["ada"]);
  await (await roll("old", () => shop())).execute({ mail: "ada" } as never);
  const group = await roll("new", () => shop({ suffix: "!" }));
  const { jobs, values } = workOn(nodes, "ada");
  deliverJobs(group, jobs, Mails);
  await expectProblem(nodes, "ada", "outbox-stuck", /different messages for old commands.*roll back/);
  equal(values.length, 0);
  await group.compact({ force: true });
  await nodes.sleep(5_000);
  deepEqual(values, ["ada!"]);
});

scenario("a member that only reports changed timers holds them back", async (nodes) => {
  const { roll } = serviceOf(nodes, ["ada"]);
  await (await roll("old", () => alarms())).execute({ set: ["tea", 20_000] } as never);
  const group = await roll("new", () => alarms({ extraMs: -19_000 }));
  await expectProblem(nodes, "ada", "timers-delayed", /different timers for old commands.*roll back/);
  deepEqual((await group.query("rung" as never)).result, []);
});

const logins = (define: Define) =>
  define("logins", {
    state: () => ({ failures: 0 }),
    commands: {
      book(state, _: Booking) {
        state.failures++;
        throw new Rejection("wrong-password");
      },
    },
    queries: { all: ({ failures }) => failures },
  });

scenario("a stored change before a `Rejection` keeps its effect", async (nodes) => {
  const { roll, groups } = serviceOf(nodes, NAMES);
  await rejects((await roll("old", logins)).execute(CHOIR), { code: "command-rejected" });
  await roll("new", logins);
  for (const group of groups.values()) equal((await group.query("all")).result, 1);
});

test("`checkHistory` replays a recording that has a change before a `Rejection`", () => {
  checkHistory(logins(defineMachine), old.recordHistory(logins(old.defineMachine), { commands: () => CHOIR, runs: 3 }));
});
