// Timers in a running group.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { statusText } from "../../../../src/cli/commands/status-text.ts";
import type { OpenOptions } from "../../../../src/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { deployer } from "../../../support/groups/redeploy.ts";
import { collect } from "../../sqlite/backup-kit.ts";
import { SECRET, statusOf } from "../cluster-status.ts";
import { asleep, untilAsleep } from "../hibernation-kit.ts";
import { loggersOf, NAMES, serviceOf } from "../outbox-kit.ts";
import { type AlarmOptions, type Alarms, alarms, classAlarms, rungOn } from "../timers-kit.ts";

function alarmsOf(nodes: Nodes, expect: number) {
  const service = serviceOf(nodes, expect);
  const deploy = async (name: string, build: AlarmOptions = {}, options?: OpenOptions) =>
    (await service.deploy(name, alarms(build), options)) as unknown as Alarms;
  const deployAll = (build: AlarmOptions = {}) => Promise.all(NAMES.map((name) => deploy(name, build)));
  return { start: service.start, deploy, deployAll };
}

function setMany(group: Alarms, prefix: string, count: number, inMs: number) {
  return group.executeMany(Array.from({ length: count }, (_, at) => ({ set: [`${prefix} ${at}`, inMs] as const })));
}

scenario("timers fire once, in order and on time, unless they are cancelled or replaced", async (nodes) => {
  const groups = await alarmsOf(nodes, 3).deployAll();
  const group = groups.find(({ isLeader }) => !isLeader) as Alarms;
  const events = group.watch();
  for (const [id, inMs] of Object.entries({ late: 900, moved: 200, cancelled: 300, early: 500 }))
    await group.execute({ set: [id, inMs] });
  await group.executeMany([{ set: ["moved", 700] }, { cancel: "cancelled" }]);
  // The last two share a round, so the last one is in flight when the one before it cancels it.
  await group.executeMany(["first", "second", "after second"].map((id) => ({ set: [id, 1_200] as const })));
  match(nodes.network("ada").metrics(), /group_timers\{.*\} 6/);
  await nodes.sleep(5_000);
  deepEqual(await rungOn(group), ["early", "moved", "late", "first", "second"]);
  // The first use of a command waits a tick for the group's agreement.
  for (const [at, { lateMs }] of (await group.query("rung")).result.entries())
    ok(lateMs >= 0 && lateMs < (at === 0 ? 50 : 20), `${lateMs} ms late`);
  equal(group.position, 9 + 6);
  equal(nodes.network("ada").status().groups[0]?.timers, 0);
  for await (const event of events)
    if (event.type === "applied" && event.name === "ring") {
      equal(event.input, "early");
      break;
    }
  deepEqual(loggersOf(nodes, /timer/), []);
});

scenario("a waiting timer lets its group hibernate, and a second handle does not send it again", async (nodes) => {
  const groups = await alarmsOf(nodes, 3).deployAll();
  for (const name of NAMES) nodes.network(name).groups.join("shop", { machine: alarms(), expect: 3 });
  const group = groups.find(({ isLeader }) => isLeader) as Alarms;
  await group.executeMany([{ ring: "first use" }, { set: ["tea", 150_000] }]);
  await nodes.sleep(10_000);
  await untilAsleep(nodes, 1);
  const { index } = group.logEnd;
  let asleepSeconds = 0;
  for (let second = 0; second < 120; second++) {
    await nodes.sleep(1_000);
    asleepSeconds += Math.min(...NAMES.map((name) => asleep(nodes, name)));
  }
  deepEqual([asleepSeconds, group.logEnd.index], [120, index]);
  await nodes.sleep(30_000);
  const [, rung] = (await group.query("rung")).result;
  ok(rung !== undefined && rung.lateMs >= 0 && rung.lateMs < 20, `${rung?.lateMs} ms late`);
  equal(group.position, 3);
});

scenario("a new leader fires the timers of a dead one, also from a snapshot", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  const first = await deployAll();
  await first[0]?.execute({ set: ["tea", 20_000] });
  const groups = [];
  for (const [at, name] of NAMES.entries()) {
    await first[at]?.compact();
    groups.push(await deploy(name));
  }
  const leader = groups.findIndex(({ isLeader }) => isLeader);
  nodes.kill(NAMES[leader] as string);
  await nodes.sleep(25_000);
  deepEqual(await rungOn(groups[(leader + 1) % 3] as Alarms), ["tea"]);
});

for (const clock of ["pausing", undefined] as const)
  scenario(
    `an outage ${clock ? "delays a timer on the pausing clock" : "counts for a timer by default"}`,
    async (nodes) => {
      const { deploy, deployAll } = alarmsOf(nodes, 3);
      const build = clock ? { clock } : {};
      await (await deployAll(build))[0]?.execute({ set: ["tea", 60_000] });
      await Promise.all(NAMES.map((name) => nodes.network(name).close()));
      await nodes.sleep(120_000);
      const [group] = await Promise.all(NAMES.map((name) => deploy(name, build)));
      deepEqual(await rungOn(group as Alarms), clock ? [] : ["tea"]);
      await nodes.sleep(60_000);
      deepEqual(await rungOn(group as Alarms), ["tea"]);
    },
  );

scenario("a restored backup has its timers", async (nodes) => {
  nodes.invariants.allowRivals();
  const join = async (name: string, from?: OpenOptions["from"]) =>
    (await nodes.start(name, { bootstrap: [] })).groups.join("alarms", { machine: alarms(), expect: 1, from });
  const first = await join("first");
  await first.executeMany([{ set: ["fired", 0] }, { set: ["waiting", 10_000] }]);
  await nodes.sleep(100);
  const restored = await join("second", await collect(first.export()));
  await nodes.sleep(5_000);
  deepEqual(await rungOn(restored), ["fired"]);
  await nodes.sleep(15_000);
  deepEqual(await rungOn(restored), ["fired", "waiting"]);
});

scenario("overdue timers leave room for other commands", async (nodes) => {
  const group = (await alarmsOf(nodes, 3).deployAll()).find(({ isLeader }) => isLeader) as Alarms;
  let { position } = await setMany(group, "tea", 3_000, 0);
  const gaps = [];
  while ((await group.query("count", { consistency: "weak" })).result < 3_000) {
    const next = (await group.execute({ cancel: "nothing" })).position;
    gaps.push(next - position - 1);
    position = next;
  }
  ok(Math.max(...gaps) <= 256 && gaps.length < 100, gaps.join());
});

scenario("a rejected timer is used up, and logged with its reason", async (nodes) => {
  const group = await alarmsOf(nodes, 1).deploy("ada");
  await setMany(group, "rejected", 50, 100);
  await nodes.sleep(5_000);
  const lines = nodes.log.filter(({ message }) => /timer was rejected/.test(message));
  deepEqual(
    lines.map(({ level, fields }) => [level, fields["timer"], fields["reason"]]),
    [["warn", "rejected 0", "too-late"]],
  );
  deepEqual([nodes.network("ada").status().groups[0]?.timers, group.position], [0, 100]);
});

scenario("a timer that throws is named, tried once, lets others pass, and fires after a fix", async (nodes) => {
  const { deploy } = alarmsOf(nodes, 1);
  const group = await deploy("ada");
  await group.executeMany(["invalid", "bug 1", "bug 2", "tea"].map((id) => ({ set: [id, 100] as const })));
  await expectProblem(nodes, "ada", "timer-failed", /timer "invalid" in group `shop`.* deploying a fix fires it/);
  await nodes.sleep(30_000);
  deepEqual([await rungOn(group), group.position], [["tea"], 4 + 3]);
  await group.execute({ cancel: "invalid" });
  await expectProblem(nodes, "ada", "timer-failed", /timer "bug 1"/);
  await group.executeMany([{ cancel: "bug 1" }, { set: ["bug 2", 5_000] }]);
  await expectResolved(nodes, "ada", "timer-failed", 100);
  await expectProblem(nodes, "ada", "timer-failed", /timer "bug 2"/);
  await group.compact();
  deepEqual(await rungOn(await deploy("ada", { isFixed: true })), ["tea", "bug 2"]);
  deepEqual(nodes.network("ada").status().problems, []);
});

scenario("timers that throw are sent one at a time, with a rest between them", async (nodes) => {
  const group = await alarmsOf(nodes, 1).deploy("ada");
  const { position } = await setMany(group, "bug", 100, 0);
  await nodes.sleep(100);
  ok(group.position > position && group.position <= position + 11, `${group.position - position} were sent`);
});

scenario("a full outbox does not delay a timer that emits nothing", async (nodes) => {
  const group = await alarmsOf(nodes, 1).deploy("ada", { maxOutboxBytes: 1_024 });
  await group.executeMany([{ set: ["tea", 100] }, { mail: "x".repeat(1_024) }]);
  await nodes.sleep(200);
  deepEqual(await rungOn(group), ["tea"]);
});

scenario("timers whose command a voter lacks wait for it, and let others pass", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  const [, bob] = (await deployAll()) as [Alarms, Alarms, Alarms];
  const canary = await deploy("ada", { hasChime: true });
  await canary.transferLeadership(nodes.network("ada").peerId);
  const ids = ["new 1", "tea", "new 2", "new 3", "cake"];
  await canary.executeMany(ids.map((id) => ({ set: [id, 100] as const })));
  await nodes.sleep(1_000);
  deepEqual(await rungOn(bob), ["tea", "cake"]);
  await expectProblem(nodes, "ada", "timers-delayed", /timer "new 1" until all members have command `chime`/);
  await canary.executeMany([{ cancel: "new 1" }, { set: ["soup", 100] }]);
  await canary.compact();
  for (const name of ["bob", "cyd"]) await deploy(name, { hasChime: true });
  await expectResolved(nodes, "ada", "timers-delayed");
  await nodes.sleep(1_000);
  deepEqual(await rungOn(canary), ["tea", "cake", "soup", "new 2", "new 3"]);
});

scenario("the timers of a class wait only for a command that some list lacks", async (nodes) => {
  const deploy = deployer(nodes, 3);
  const [Old, New] = [
    classAlarms(() => "ring", ["set", "ring"]),
    classAlarms((id) => (id === "new" ? "chime" : "ring"), ["set", "ring", "chime"]),
  ];
  for (const name of ["bob", "cyd"]) await deploy(name, Old);
  const canary = await deploy("ada", New);
  await canary.when.online();
  await nodes.sleep(1_000);
  await canary.transferLeadership(nodes.network("ada").peerId);
  await canary.executeMany(["new", "tea"].map((id) => ({ type: "set", id })));
  await expectProblem(nodes, "ada", "timers-delayed", /timer "new" until all members have command `chime`/);
  deepEqual((await canary.query(null)).result, ["ring tea"]);
  for (const name of ["bob", "cyd"]) await (await deploy(name, New)).when.online();
  await expectResolved(nodes, "ada", "timers-delayed");
  await nodes.sleep(1_000);
  deepEqual((await canary.query(null)).result, ["ring tea", "chime new"]);
});

scenario("a leader that loses its role no longer reports the timers that it has set aside", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  await deployAll();
  const canary = await deploy("ada", { hasChime: true });
  await canary.transferLeadership(nodes.network("ada").peerId);
  await canary.execute({ set: ["new", 100] });
  await expectProblem(nodes, "ada", "timers-delayed", /`chime`/);
  await canary.transferLeadership();
  await expectResolved(nodes, "ada", "timers-delayed");
  await nodes.sleep(1_000);
  deepEqual(await rungOn(canary), ["new"]);
});

scenario("a leader without the `write` role fires timers", async (nodes) => {
  const options = { machine: alarms(), require: { write: { tags: ["writer"] } } };
  const leader = (await nodes.start("ada")).groups.join("alarms", { ...options, expect: 1 });
  const { groups } = await nodes.start("bob", { tags: ["writer"] });
  await groups.join("alarms", { ...options, leadership: "observer" }).execute({ set: ["tea", 100] });
  await nodes.sleep(1_000);
  deepEqual(await rungOn(leader), ["tea"]);
});

scenario("`setTimer` warns once until all voters have `onTimer`, and sets nothing in a replay", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  const skipped = () => loggersOf(nodes, /`setTimer` set no timer, because the `version` that added `onTimer`/);
  await deployAll({ version: 1 });
  await (await deploy("ada", { version: 1 })).executeMany([{ set: ["old", 0] }, { cancel: "none" }]);
  const group = await deploy("ada");
  await group.execute({ cancel: "none" });
  await nodes.sleep(1_000);
  deepEqual(skipped(), []);
  for (const id of ["early", "also early"]) equal((await group.execute({ set: [id, 0] })).result, false);
  await nodes.sleep(1_000);
  for (const name of ["bob", "cyd"]) await deploy(name);
  equal((await group.execute({ set: ["new", 0] })).result, true);
  deepEqual([await rungOn(await deploy("ada")), skipped()], [["new"], ["ada"]]);
});

scenario("a member whose replay has changed a timer keeps the old one", async (nodes) => {
  const { deploy } = alarmsOf(nodes, 1);
  await (await deploy("ada")).execute({ set: ["tea", 20_000] });
  const group = await deploy("ada", { extraMs: -19_000 });
  await nodes.sleep(5_000);
  deepEqual([await rungOn(group), loggersOf(nodes, /state in `mosaik:timers` than/)], [[], ["ada"]]);
  await nodes.sleep(20_000);
  deepEqual(await rungOn(group), ["tea"]);
});

scenario("the comparison of replicas repairs a member whose timers differ", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  await deployAll();
  const odd = await deploy("cyd", { extraMs: 1 });
  await odd.execute({ set: ["tea", 40_000] });
  await nodes.sleep(30_000);
  ok(loggersOf(nodes, /is fetching theirs/).includes("cyd"));
  await nodes.sleep(15_000);
  deepEqual(await rungOn(odd), ["tea"]);
  const errors = nodes.log.filter(({ level, message }) => level === "error" && /differ|diverge/.test(message));
  expectErrors(nodes, ...errors.map(({ message }) => message));
});

scenario("`mosaik status` counts the timers of a state machine that has them", async (nodes) => {
  const network = await nodes.start("ada", { secret: SECRET });
  await network.groups.join("plain", { expect: 1 }).when.online();
  ok(!statusText("test", await statusOf(nodes), 0).includes("TIMERS"));
  await setMany(network.groups.join("alarms", { machine: alarms(), expect: 1 }), "tea", 7, 60_000);
  const text = statusText("test", await statusOf(nodes), 0);
  match(text, /VERSION +TIMERS +REQUIRED COMMANDS\nalarms .* 2 +7 +set\nplain .* 1 of 1 +0$/m);
  deepEqual(
    network.status().groups.map((group) => "timers" in group),
    [true, false],
  );
});

scenario("a new command sets the timers that were skipped", async (nodes) => {
  const { deploy, deployAll } = alarmsOf(nodes, 3);
  await (await deployAll({ version: 1 }))[0]?.execute({ set: ["before the deploy", 100] });
  const group = await deploy("ada");
  equal((await group.execute({ set: ["before the switch", 100] })).result, false);
  for (const name of ["bob", "cyd"]) await deploy(name);
  await group.execute("backfill");
  equal((await group.execute({ set: ["after it", 100] })).result, true);
  await nodes.sleep(1_000);
  deepEqual(await rungOn(group), ["before the deploy", "before the switch", "after it"]);
});

scenario("a timer that has fired stays fired in the replay of a build with other deadlines", async (nodes) => {
  const { deploy } = alarmsOf(nodes, 1);
  await (await deploy("ada")).execute({ set: ["tea", 100] });
  await nodes.sleep(1_000);
  const group = await deploy("ada", { extraMs: 60_000 });
  deepEqual([await rungOn(group), nodes.network("ada").status().problems], [["tea"], []]);
});
