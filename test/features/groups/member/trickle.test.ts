// Members sleep through a few calls a second. Everything that needs ticks must still happen on time.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { appliedIn } from "../../../../src/groups/log/failure-records.ts";
import { defineMap } from "../../../../src/index.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { three } from "../../collections/members.ts";
import { asleep } from "../hibernation-kit.ts";
import { alarms } from "../timers-kit.ts";
import { NAMES, timersOf, trickle, type Workload, WRITES } from "./trickle-kit.ts";

interface Member {
  readonly name: string;
  readonly group: Counters;
}

/** Three members, of which the last writes a few times a second until the scenario ends. @returns the leader first */
async function tricklingGroup(nodes: Nodes): Promise<[Member, Member, Member]> {
  const groups = await nodes.online(NAMES);
  const members = groups.map((group, i) => ({ name: NAMES[i] as string, group }));
  members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader));
  await keepWriting(nodes, () => (members[2] as Member).group.execute({ add: 1 }));
  return members as [Member, Member, Member];
}

/** Resolves when the members have gone to sleep. */
async function keepWriting(nodes: Nodes, write: () => Promise<unknown>): Promise<void> {
  const stop = trickle(nodes, 410, write);
  nodes.onClose(async () => stop());
  await nodes.sleep(3_000);
}

async function msOf(nodes: Nodes, wait: Promise<unknown>): Promise<number> {
  const startMs = nodes.nowMs();
  await nodes.within(20_000, wait);
  return nodes.nowMs() - startMs;
}

const read: Workload = (network, build) => {
  const { group } = WRITES["a state machine's command"](network, build);
  return { group, call: () => group.query("value") };
};

// Three members that tick all the time start 120 timers a second.
for (const [what, workload, everyMs] of [
  ["a collection's `set` once a second", WRITES["a collection's `set`"], 1_000],
  ["a collection's `set` ten times a second", WRITES["a collection's `set`"], 100],
  ["a state machine's command once a second", WRITES["a state machine's command"], 1_000],
  ["a strong read ten times a second", read, 100],
] as const) {
  scenario(`${what} does not make the members tick`, async (nodes) => {
    const timers = await timersOf(nodes, workload, everyMs);
    ok(timers <= 60, `${timers} timers a second`);
  });
}

scenario("under a trickle, writes resume within 200 ms after the leader crashes", async (nodes) => {
  const [leader, follower] = await tricklingGroup(nodes);
  nodes.kill(leader.name);
  const tookMs = await msOf(nodes, follower.group.execute({ add: 1 }));
  ok(tookMs <= 200, `${tookMs} ms`);
});

scenario("under a trickle, a silent leader is replaced after one to two election timeouts", async (nodes) => {
  const [leader, follower, writer] = await tricklingGroup(nodes);
  const leaderId = follower.group.leader;
  await writer.group.execute({ add: 1 });
  nodes.kill(leader.name, { silent: true });
  const hasCampaigned = () => [follower, writer].some(({ group }) => group.leader !== leaderId);
  const tookMs = await msOf(nodes, nodes.until(hasCampaigned));
  ok(tookMs >= 975 && tookMs <= 2_050, `${tookMs} ms`);
  await nodes.within(2_500, follower.group.execute({ add: 1 }));
});

scenario("under a trickle, a leader keeps its lease, and loses it in time when it is cut off", async (nodes) => {
  const [leader, ...followers] = await tricklingGroup(nodes);
  let aborts = 0;
  void leader.group.whileLeader(async ({ signal }) => {
    await new Promise((aborted) => signal.addEventListener("abort", aborted));
    aborts++;
  });
  await nodes.sleep(6_000);
  equal(aborts, 0);
  nodes.cut(
    [leader.name],
    followers.map(({ name }) => name),
  );
  await nodes.sleep(980);
  equal(aborts, 1);
});

scenario("under a trickle, a command and a read fail within a tick of their deadlines", async (nodes) => {
  const [leader, follower] = await tricklingGroup(nodes);
  for (const call of [
    () => follower.group.execute({ add: 1 }, { timeoutMs: 60 }),
    () => follower.group.query("value", { timeoutMs: 60 }),
  ]) {
    nodes.deafen([follower.name], [leader.name]);
    const tookMs = await msOf(nodes, rejects(call()));
    ok(tookMs >= 60 && tookMs <= 86, `${tookMs} ms`);
    nodes.heal();
    await nodes.sleep(2_000);
  }
});

scenario("under a trickle, the log records within three ticks that a command took effect", async (nodes) => {
  const groups = await nodes.online(NAMES);
  const follower = groups.find((group) => !group.isLeader) as Counters;
  const onAppend = nodes.invariants.onAppend.bind(nodes.invariants);
  let reported = 0;
  nodes.invariants.onAppend = (source, entries) => {
    reported = Math.max(reported, appliedIn(entries));
    onAppend(source, entries);
  };
  await follower.execute({ add: 1 });
  await nodes.sleep(2_000);
  for (let count = 0; count < 8; count++) {
    const before = reported;
    await follower.execute({ add: 1 });
    await nodes.sleep(80);
    ok(reported > before, `command ${count} is not recorded`);
    await nodes.sleep(230);
  }
});

scenario("under a trickle, a state machine's timers fire on time", async (nodes) => {
  const machine = alarms();
  const groups = [];
  for (const name of NAMES) groups.push((await nodes.start(name)).groups.join("alarms", { expect: 3, machine }));
  await Promise.all(groups.map((group) => group.when.online()));
  const follower = groups.find((group) => !group.isLeader);
  ok(follower !== undefined);
  // The first use of a command waits for a tick.
  await follower.execute({ set: ["first", 0] });
  await keepWriting(nodes, () => follower.execute({ cancel: "none" }));
  for (const inMs of [40, 333, 1_777]) await follower.execute({ set: [`in ${inMs}`, inMs] });
  await nodes.sleep(2_000);
  const { result } = await follower.query("rung");
  deepEqual(
    result.slice(1).map(({ lateMs }) => lateMs <= 5),
    [true, true, true],
    JSON.stringify(result),
  );
});

scenario("under a trickle, an expired key is removed on time", async (nodes) => {
  const follower = (await three(nodes)).find((group) => !group.isLeader);
  ok(follower !== undefined);
  const map = follower.collection(defineMap<string, number>("map"));
  await keepWriting(nodes, () => map.set("other", 1));
  await map.set("key", 1, { ttlMs: 700 });
  const removal = async (): Promise<void> => {
    for await (const { type } of map.watch()) if (type === "delete") return;
  };
  const tookMs = await msOf(nodes, removal());
  ok(tookMs >= 690 && tookMs <= 730, `${tookMs} ms`);
});

scenario("under a trickle, a new member gets the vote of a lost voter", async (nodes) => {
  const [leader, follower] = await tricklingGroup(nodes);
  nodes.kill(follower.name);
  await nodes.online(["dan"], { expect: 3 });
  const { peerId } = nodes.network("dan");
  await nodes.within(
    4_000,
    nodes.until(() => leader.group.members.some(({ id, role }) => id === peerId && role === "voter")),
  );
});

scenario("under a trickle, an observer stores entries within a few ticks", async (nodes) => {
  const [leader] = (await nodes.online(["ada"])) as [Counters];
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const [observer] = await nodes.join(["eve"], { leadership: "observer" }, { disk });
  await observer?.when.online();
  await leader.execute({ add: 1 });
  await nodes.sleep(2_000);
  const { peerId } = nodes.network("eve");
  const writes = { started: 0, durable: 0 };
  const { invariants } = nodes;
  const [onWrite, onDurable] = [invariants.onWrite.bind(invariants), invariants.onDurable.bind(invariants)];
  invariants.onWrite = (source, persist) => {
    if (source.peer === peerId) writes.started = persist.writeId;
    onWrite(source, persist);
  };
  invariants.onDurable = (source, writeId) => {
    if (source.peer === peerId) writes.durable = writeId;
    onDurable(source, writeId);
  };
  for (let count = 0; count < 5; count++) {
    const before = writes.started;
    await leader.execute({ add: 1 });
    await nodes.sleep(220);
    ok(writes.started > before);
    equal(writes.durable, writes.started);
  }
});

// The stall starts just before the duties run, which is at whole seconds.
for (const [rest, stallAtMs, hibernatingGroups] of [
  ["sleep", 2_950, 0],
  ["hibernation", 24_950, 1],
] as const) {
  scenario(`a sole member does not count its ${rest} as time that its disk took`, async (nodes) => {
    const disk = new FileDisk(nodes.world.random.fork("disk"));
    const [group] = (await nodes.join(["ada"], { expect: 1 }, { disk })) as [Counters];
    await group.execute({ add: 1 });
    await nodes.sleep(stallAtMs - (nodes.nowMs() % 1_000));
    equal(asleep(nodes, "ada"), hibernatingGroups);
    disk.stick();
    const call = group.execute({ add: 1 });
    const isStuck = (): boolean => /^mosaik_group_storage_stuck\{.*\} 1$/m.test(nodes.network("ada").metrics());
    const tookMs = await msOf(nodes, nodes.until(isStuck));
    disk.unstick();
    await call;
    ok(tookMs >= 2_800 && tookMs <= 3_100, `${tookMs} ms`);
  });
}
