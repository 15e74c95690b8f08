import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import {
  asleep,
  type Handles,
  joinLedBy,
  leaderOf,
  NAMES,
  SLEEPLESS,
  startAll,
  untilAsleep,
} from "../hibernation-kit.ts";

const othersThan = (name: string): string[] => NAMES.filter((other) => other !== name);
const of = (handles: Handles, name: string): Counters => handles.get(name) as Counters;

/** Runs `whileLeader` on all members, and fails if two work at once. @returns who started and ended work, in order */
function work(nodes: Nodes, handles: Handles): string[] {
  const history: string[] = [];
  let working: string | undefined;
  for (const [name, handle] of handles) {
    void handle.whileLeader(async ({ signal }) => {
      if (working !== undefined) nodes.world.fail(new Error(`${name} works while ${working} does`));
      working = name;
      history.push(`${name} starts`);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      working = undefined;
      history.push(`${name} ends`);
    });
  }
  return history;
}

scenario("a call wakes only its own group, and the leader's work continues throughout", async (nodes) => {
  await startAll(nodes);
  const [jobs] = await Promise.all([joinLedBy(nodes, "jobs", "ada"), joinLedBy(nodes, "maps", "bob")]);
  for (const handle of jobs.values()) await handle.execute({ add: 0 });
  await untilAsleep(nodes, 2);
  const [leader, history] = [leaderOf(jobs), work(nodes, jobs)];
  const follower = of(jobs, othersThan(leader)[0] as string);
  await nodes.sleep(5_000);
  equal(asleep(nodes, leader), 2);
  deepEqual(nodes.network(leader).status().problems, []);
  equal((await nodes.within(10, follower.execute({ add: 2 }))).result, 2);
  deepEqual(
    NAMES.map((name) => asleep(nodes, name)),
    [1, 1, 1],
  );
  await untilAsleep(nodes, 2);
  equal(await nodes.within(10, counted(follower, "strong")), 2);
  await untilAsleep(nodes, 2);
  deepEqual(history, [`${leader} starts`]);
});

/** Each limit is that of a group that is awake, with its transfer, its campaign after a closed link, or its longest election timeout. */
const FAULTS: readonly (readonly [title: string, withinMs: number, hit: (nodes: Nodes, name: string) => void])[] = [
  ["closes", 150, (nodes, name) => void nodes.network(name).close()],
  ["is killed", 250, (nodes, name) => nodes.kill(name)],
  ["freezes", 2_050, (nodes, name) => nodes.world.node(name).pause()],
];
for (const [title, withinMs, hit] of FAULTS) {
  scenario(`a hibernating group starts an election as soon as any other if its leader ${title}`, async (nodes) => {
    await startAll(nodes);
    const jobs = await joinLedBy(nodes, "jobs", "ada");
    await untilAsleep(nodes, 1);
    await nodes.sleep(3_000);
    const leader = leaderOf(jobs);
    const others = othersThan(leader).map((name) => of(jobs, name));
    const { term } = of(jobs, leader);
    hit(nodes, leader);
    await nodes.within(
      withinMs,
      nodes.until(() => others.some((one) => one.term > term)),
      "the election",
    );
    nodes.world.node(leader).resume();
    equal((await (others[0] as Counters).execute({ add: 1 })).result, 1);
  });
}

for (const isDeaf of [true, false]) {
  const title = isDeaf ? "hears nobody" : "is heard by nobody";
  scenario(`a hibernating leader that ${title} ends its work within its lease, and confirms no read`, async (nodes) => {
    await startAll(nodes);
    const jobs = await joinLedBy(nodes, "jobs", "ada");
    await untilAsleep(nodes, 1);
    const [leader, history] = [leaderOf(jobs), work(nodes, jobs)];
    await nodes.sleep(5_000);
    equal(asleep(nodes, leader), 1);
    if (isDeaf) nodes.deafen([leader], othersThan(leader));
    else nodes.deafen(othersThan(leader), [leader]);
    if (isDeaf) await rejects(of(jobs, leader).query("value", { consistency: "strong", timeoutMs: 1_000 }));
    else await nodes.sleep(1_000);
    deepEqual(history, [`${leader} starts`, `${leader} ends`]);
    await nodes.within(
      6_000,
      nodes.until(() => history.length === 3),
    );
  });
}

scenario(
  "a hibernating leader loses its lease if its followers close the group, while their other groups sleep on",
  async (nodes) => {
    for (const name of NAMES) await nodes.start(name, { disk: new SimDisk(name, nodes.world.random.fork(name)) });
    const [jobs] = await Promise.all([joinLedBy(nodes, "jobs", "ada"), joinLedBy(nodes, "maps", "ada")]);
    await untilAsleep(nodes, 2);
    const [leader, history] = [leaderOf(jobs), work(nodes, jobs)];
    await Promise.all(othersThan(leader).map((name) => of(jobs, name).close()));
    await nodes.sleep(1_000);
    deepEqual(history, [`${leader} starts`, `${leader} ends`]);
    await untilAsleep(nodes, 1);
  },
);

scenario(
  "a follower that freezes is reported, and costs a hibernating leader neither its term nor its work",
  async (nodes) => {
    await startAll(nodes);
    const jobs = await joinLedBy(nodes, "jobs", "ada");
    await untilAsleep(nodes, 1);
    const [leader, history] = [leaderOf(jobs), work(nodes, jobs)];
    await nodes.sleep(10_000);
    const frozen = nodes.world.node(othersThan(leader)[0] as string);
    frozen.pause();
    await nodes.sleep(3_200);
    ok(nodes.log.some(({ node, fields }) => node === leader && fields["problem"] === "voter-lost"));
    frozen.resume();
    await untilAsleep(nodes, 1);
    deepEqual(history, [`${leader} starts`]);
  },
);

scenario(
  "a group with an earlier version among its voters stays awake, but an observer keeps none awake",
  async (nodes) => {
    for (const name of NAMES) await nodes.start(name, name === "cyd" ? { code: SLEEPLESS } : {});
    const mixed = await joinLedBy(nodes, "mixed", "ada");
    const [ada] = ["ada", "bob"].map((name) => nodes.network(name).groups.join("new", { expect: 2, machine: Counter }));
    const observer = nodes.network("cyd").groups.join("new", { leadership: "observer", machine: Counter });
    await untilAsleep(nodes, 1, ["ada", "bob"]);
    const { term } = of(mixed, "ada");
    await nodes.sleep(4_000);
    deepEqual([...NAMES.map((name) => asleep(nodes, name)), of(mixed, "ada").term], [1, 1, 0, term]);
    await (ada as Counters).execute({ add: 3 });
    await nodes.sleep(20);
    equal(await counted(observer), 3);
  },
);
