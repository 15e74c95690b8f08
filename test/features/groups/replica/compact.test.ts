import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import type { MosaikError } from "../../../../src/env/index.ts";
import { defineClassMachine, defineMachine, defineMap, type Group } from "../../../../src/index.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { type Booking, CHOIR, NAMES, serviceOf } from "../bookings-kit.ts";

const EMAIL = "erase-me@example.com";
const state = () => ({ users: new Map<number, string>(), bids: 0 });
type State = ReturnType<typeof state>;
const commands = { erase: ({ users }: State, id: number) => users.delete(id), bid: (house: State) => ++house.bids };
const queries = { all: (house: State) => house };
const House = defineMachine("house", {
  state,
  commands: { ...commands, register: ({ users }, email: string) => users.set(users.size, email).size - 1 },
  queries,
});

const holdsEmail = ({ files }: FileDisk): boolean => files.paths().some((path) => files.bytes(path)?.includes(EMAIL));
const diskOf = (nodes: Nodes, name: string): FileDisk => new FileDisk(nodes.world.random.fork(name));
const failure = (reason: string) => ({ code: "compaction-failed", details: { reason } });

async function start(nodes: Nodes, name: string, expect: number, disk = diskOf(nodes, name)) {
  const role = name === "observer" ? ({ leadership: "observer" } as const) : { expect };
  return { disk, group: (await nodes.start(name, { disk })).groups.join("house", { machine: House, ...role }) };
}

scenario("compacting removes erased data from each member's log and snapshots, under load", async (nodes) => {
  const members = [];
  for (const name of [...NAMES, "observer"]) members.push(await start(nodes, name, 3));
  const ada = members[0]?.group as Group<typeof House>;
  const results: number[] = [];
  let isBusy = true;
  const load = members.map(async ({ group }) => {
    for (; isBusy; await nodes.sleep(20)) results.push((await group.execute("bid")).result);
  });
  await ada.execute({ register: EMAIL });
  await Promise.all(members.map(({ group }) => group.compact()));
  for (const { group, disk } of members) {
    await ada.executeMany([{ erase: 0 }, { register: EMAIL }, { erase: 0 }]);
    ok(holdsEmail(disk));
    await group.compact();
    ok(!holdsEmail(disk), "the address is gone");
  }
  isBusy = false;
  await Promise.all(load);
  deepEqual(
    results.sort((a, b) => a - b),
    results.map((_, at) => at + 1),
  );
});

scenario("a power loss after compacting brings no history back", async (nodes) => {
  const { group, disk } = await start(nodes, "ada", 1);
  await group.compact();
  await group.executeMany([{ register: EMAIL }, { erase: 0 }, "bid"]);
  await Promise.all([group.compact(), group.compact()]);
  nodes.kill("ada");
  disk.crash();
  ok(!holdsEmail(disk));
  deepEqual((await (await start(nodes, "ada", 1, disk)).group.query("all")).result, { users: new Map(), bids: 1 });
});

scenario("a power loss at any step of a compaction loses no write", async (nodes) => {
  let { group, disk } = await start(nodes, "ada", 1);
  for (let steps = 1, isDone = false; !isDone; steps++) {
    equal((await group.execute("bid")).result, steps);
    const end = disk.steps + steps;
    const compacted = group;
    compacted.compact().then(
      () => {
        isDone ||= compacted === group;
      },
      () => {},
    );
    while (disk.steps < end && !isDone) await nodes.sleep(1);
    nodes.kill("ada");
    disk.crash();
    ({ group } = await start(nodes, "ada", 1, disk));
  }
  ok((await group.query("all")).result.bids > 10);
});

scenario("a member that is behind catches up before it compacts", async (nodes) => {
  const [ada, , cyd] = [await start(nodes, "ada", 3), await start(nodes, "bob", 3), await start(nodes, "cyd", 3)];
  await cyd.group.execute({ register: EMAIL });
  nodes.cut(["cyd"], ["ada", "bob"]);
  await ada.group.execute({ erase: 0 });
  await rejects(cyd.group.compact({ timeoutMs: 3_000 }), { code: "group-offline" });
  await ada.group.compact();
  const compacting = cyd.group.compact();
  nodes.heal();
  await compacting;
  ok(!holdsEmail(cyd.disk));
});

scenario("compacting keeps no result of a state machine's command", async (nodes) => {
  const take = ({ users }: State, id: number) => [users.get(id), users.delete(id)];
  const register = ({ users }: State, email: string) => void users.set(0, email);
  const machine = defineMachine("house", { state, commands: { register, take } });
  const disk = diskOf(nodes, "ada");
  const group = (await nodes.start("ada", { disk })).groups.join("house", { machine, expect: 1 });
  await group.execute({ register: EMAIL });
  deepEqual((await group.execute({ take: 0 })).result, [EMAIL, true]);
  await group.compact();
  ok(!holdsEmail(disk));
});

scenario("a group of collections forgets a deleted key", async (nodes) => {
  const disk = diskOf(nodes, "ada");
  const group = (await nodes.start("ada", { disk })).collections.join("shop", { expect: 1 });
  const users = group.collection(defineMap<string, string>("users"));
  await users.set(EMAIL, EMAIL);
  await users.delete(EMAIL);
  await nodes.sleep(60_000);
  ok(holdsEmail(disk));
  await group.compact();
  ok(!holdsEmail(disk));
});

scenario("after every member has compacted, three new pods can do without a command", async (nodes) => {
  const old = [];
  for (const name of NAMES) old.push((await start(nodes, name, 3)).group);
  await old[0]?.execute({ register: EMAIL });
  for (const group of old) await group.compact();
  const machine = defineMachine("house", { version: 2, state, commands, queries });
  const pods = [];
  for (const name of NAMES) {
    const network = await nodes.start(`new-${name}`, { disk: diskOf(nodes, `new-${name}`) });
    pods.push(network.groups.join("house", { machine, expect: 3, tuning: { versionDelayMs: 5_000 } }));
    await network.when.ready();
    await old.shift()?.leave();
    await pods[0]?.execute("bid");
  }
  await nodes.sleep(20_000);
  for (const pod of pods) deepEqual((await pod.query("all")).result, { users: new Map([[0, EMAIL]]), bids: 3 });
});

scenario("compacting waits for the replay check, and needs `force` if a custom snapshot differs", async (nodes) => {
  const tally = (factor: number) =>
    defineMachine("tally", {
      state: () => ({ seats: 0 }),
      commands: { book: (state, { seats }: Booking) => void (state.seats += factor * seats) },
      queries: { all: ({ seats }) => seats },
      snapshot: ({ seats }) => [seats],
      restore: ([seats = 0]) => ({ seats }),
    });
  const { start, deploy } = serviceOf(nodes, 1);
  await (await deploy("ada", tally(1))).execute(CHOIR);
  await rejects((await start("ada", tally(2))).compact(), failure("history-changed"));
  equal((await (await deploy("ada", tally(1))).query("all")).result, 9);
  const changed = await deploy("ada", tally(2));
  await expectProblem(nodes, "ada", "history-changed", /a different snapshot .* until the next snapshot/);
  await changed.compact({ force: true });
  await expectResolved(nodes, "ada", "history-changed", 1_000);
});

scenario("compacting fails with the reason", async (nodes) => {
  const { groups } = await nodes.start("ada");
  const join = (name: string, methods: object) =>
    groups.join(name, {
      expect: 1,
      machine: defineClassMachine(name, () => ({ apply() {}, query() {}, ...methods }), { commands: "unnamed" }),
    });
  await rejects(join("plain", {}).compact(), failure("no-snapshot"));
  let chunk: unknown = Symbol();
  const group = join("broken", { snapshot: () => [chunk], restore() {} });
  await rejects(group.compact(), (error: MosaikError<"compaction-failed">) => {
    match(String(error.cause), /symbol/);
    return error.details.reason === "snapshot-failed";
  });
  chunk = 1;
  await rejects(group.compact({ timeoutMs: 5 }), failure("timeout"));
  await rejects(group.compact({ force: "yes" as never }), { code: "bad-option" });
  await group.compact({ timeoutMs: 1_000 });
  await Promise.all([rejects(group.compact(), { code: "closed" }), group.close()]);
});
