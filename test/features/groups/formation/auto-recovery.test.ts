import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { Fleet, namesOf } from "../fleet-kit.ts";

const DEAD_MS = 12_000;
const OPTIONS = { expect: 3, autoRecover: true, tuning: { removeDeadAfterMs: DEAD_MS } };

/** Members in memory that have acknowledged the value 7. */
async function start(nodes: Nodes, count: number, options: object = {}): Promise<Record<string, Counters>> {
  const names = namesOf(count);
  const groups = await nodes.online(names, { ...OPTIONS, expect: count, ...options });
  await groups[0]?.execute({ add: 7 });
  await nodes.sleep(2_000);
  return Object.fromEntries(names.map((name, at) => [name, groups[at] as Counters]));
}

const recoverers = ({ log }: Nodes): string[] =>
  log.filter(({ message }) => message.startsWith("recovered:")).map(({ node }) => node);

function problemsOf(nodes: Nodes, name: string, code: string): string {
  const { problems } = nodes.network(name).status();
  return problems.flatMap((problem) => (problem.code === code ? problem.message : [])).join("\n");
}

scenario("without `autoRecover` the survivor stays down, and its error advises what works", async (nodes) => {
  const { a } = await start(nodes, 3, { autoRecover: undefined });
  for (const name of "bc") nodes.kill(name);
  await nodes.sleep(3 * DEAD_MS);
  await rejects(
    (a as Counters).execute({ add: 1 }),
    /in-memory, so a restart does not bring them back.*`mosaik recover`/,
  );
});

scenario(
  "the survivor of three recovers after `removeDeadAfterMs`, and reports that writes may be missing",
  async (nodes) => {
    const { a } = await start(nodes, 3);
    for (const name of "bc") nodes.kill(name);
    const replacements = await nodes.join(["b", "c"], OPTIONS);
    await nodes.sleep(DEAD_MS);
    deepEqual(recoverers(nodes), []);
    await nodes.within(10_000, (a as Counters).when.online());
    await expectProblem(nodes, "a", "auto-recovered", /last acknowledged writes may be missing/);
    for (const group of replacements) equal(await counted(group, "strong"), 7);
    await nodes.within(
      10_000,
      nodes.until(() => a?.voters === 3),
    );
    equal(problemsOf(nodes, "a", "waiting"), "");
    await expectResolved(nodes, "a", "auto-recovered", 310_000);
  },
);

for (const isBehind of [false, true]) {
  scenario(`of two survivors, only ${isBehind ? "the newer log" : "the lower id"} recovers`, async (nodes) => {
    const groups = await start(nodes, 5);
    await groups["c"]?.transferLeadership(nodes.network("c").peerId);
    const [lower = "", higher = ""] = ["a", "b"].sort((x, y) =>
      nodes.network(x).peerId < nodes.network(y).peerId ? -1 : 1,
    );
    if (isBehind) nodes.cut([lower], [higher, ..."cde"]);
    await groups[higher]?.execute({ add: 1 });
    await nodes.sleep(200);
    // A reset would deliver the entries that the partition has held up.
    for (const name of "cde") nodes.kill(name, { silent: true });
    await nodes.sleep(11_000);
    nodes.heal();
    for (const name of "cde") await nodes.start(name);
    await nodes.sleep(DEAD_MS + 10_000);
    deepEqual(recoverers(nodes), [isBehind ? higher : lower]);
    for (const name of "ab") equal(await counted(groups[name] as Counters, "strong"), 8);
  });
}

scenario("a member that is only partitioned from the voters never recovers", async (nodes) => {
  // The first node has no bootstrap address, and discovery drops the voters before the time is up. Only their silence holds it back.
  const { a } = await start(nodes, 3, { tuning: { removeDeadAfterMs: 60_000 } });
  nodes.cut(["a"], ["b", "c"]);
  await nodes.sleep(90_000);
  deepEqual(recoverers(nodes), []);
  match(problemsOf(nodes, "a", "waiting"), /no answer from .*10\.0\.0\.2/);
  nodes.heal();
  await nodes.within(30_000, (a as Counters).when.online());
});

scenario("voters whose hosts lost power count as lost once other nodes answer there", async (nodes) => {
  const { a } = await start(nodes, 3);
  for (const name of "bc") nodes.kill(name, { silent: true });
  await nodes.sleep(60_000);
  deepEqual(recoverers(nodes), []);
  await nodes.join(["b", "c"], OPTIONS);
  await nodes.within(30_000, (a as Counters).when.online());
  equal(await counted(a as Counters, "strong"), 7);
});

scenario("a silent bootstrap address holds up the recovery without a time limit", async (nodes) => {
  await nodes.start("beacon");
  const { a } = await start(nodes, 3);
  nodes.cut(["a", "b", "c"], ["beacon"]);
  await nodes.sleep(60_000);
  for (const name of "bc") nodes.kill(name);
  await nodes.sleep(100_000);
  deepEqual(recoverers(nodes), []);
  match(problemsOf(nodes, "a", "waiting"), /no answer from .*10\.0\.0\.1:7000.*`mosaik recover`/);
  nodes.heal();
  await nodes.within(15_000, (a as Counters).when.online());
});

scenario("if all voters have exited, a learner recovers its copy instead of starting empty", async (nodes) => {
  await start(nodes, 3, { maxVoters: 3 });
  const learners = await nodes.online(["d", "e"], OPTIONS);
  await nodes.sleep(2_000);
  for (const name of "abc") nodes.kill(name);
  await nodes.sleep(DEAD_MS + 10_000);
  equal(recoverers(nodes).length, 1);
  for (const group of learners) equal(await counted(group, "strong"), 7);
});

scenario("`autoRecover` must be a boolean, and the group in memory", async (nodes) => {
  const { groups } = await new Fleet(nodes).boot("a");
  throws(() => groups.join("counter", { ...OPTIONS, machine: Counter }), /only for in-memory groups/);
  throws(() => groups.join("counter", { ...OPTIONS, autoRecover: "yes" as never }), /must be true or false/);
  ok(groups.join("counter", { ...OPTIONS, storage: "memory" }));
});

/** Discovery drops an unresponsive peer well before this time is up. */
const SLOW = { ...OPTIONS, maxVoters: 3, tuning: { removeDeadAfterMs: 60_000 } };

scenario("learners that are partitioned from each other do not both recover", async (nodes) => {
  await start(nodes, 3, SLOW);
  const learners = [];
  for (const name of "de") {
    const network = await nodes.start(name, { bootstrap: ["10.0.0.1:7000"] });
    learners.push(network.groups.join("counter", { ...SLOW, machine: Counter }));
  }
  await nodes.sleep(5_000);
  nodes.cut(["d"], ["e"]);
  for (const name of "abc") nodes.kill(name);
  await nodes.sleep(80_000);
  deepEqual(recoverers(nodes), []);
  match(problemsOf(nodes, "d", "waiting"), /no answer from .*10\.0\.0\.5/);
  nodes.heal();
  await nodes.sleep(30_000);
  equal(recoverers(nodes).length, 1);
  for (const group of learners) equal(await counted(group, "strong"), 7);
});

for (const removeDeadAfterMs of [5_000, 60_000]) {
  scenario(
    `a silent learner holds up a recovery after ${removeDeadAfterMs} ms until its exit is proven`,
    async (nodes) => {
      const options = { ...SLOW, tuning: { removeDeadAfterMs } };
      const { a } = await start(nodes, 3, options);
      await nodes.online(["d"], options);
      await nodes.sleep(2_000);
      nodes.kill("d", { silent: true });
      await nodes.sleep(removeDeadAfterMs === 5_000 ? 8_000 : 0);
      for (const name of "bc") nodes.kill(name);
      await nodes.sleep(80_000);
      deepEqual(recoverers(nodes), []);
      await nodes.start("d");
      await nodes.within(20_000, (a as Counters).when.online());
    },
  );
}

scenario("survivors whose connection still looks open after a partition do not both recover", async (nodes) => {
  // The time is up before the connection times out, and each survivor last reported an older log than it has.
  const groups = await start(nodes, 5, { tuning: { removeDeadAfterMs: 3_000 } });
  await groups["c"]?.transferLeadership(nodes.network("c").peerId);
  await nodes.sleep(2_000);
  for (let count = 0; count < 3; count++) await groups["c"]?.execute({ add: 1 });
  await nodes.until(() => groups["a"]?.position === groups["c"]?.position);
  await nodes.until(() => groups["b"]?.position === groups["c"]?.position);
  nodes.cut(["a"], ["b"]);
  for (const name of "cde") nodes.kill(name);
  await nodes.sleep(20_000);
  deepEqual(recoverers(nodes), []);
  nodes.heal();
  await nodes.sleep(20_000);
  equal(recoverers(nodes).length, 1);
  for (const name of "ab") equal(await counted(groups[name] as Counters, "strong"), 10);
});

scenario("a survivor does not wait for the member that it replaced at its own address", async (nodes) => {
  await start(nodes, 3);
  nodes.kill("c");
  await nodes.sleep(1_000);
  // Discovery still lists the previous peer, which this one never meets.
  const [c] = await nodes.online(["c"], OPTIONS);
  await nodes.sleep(2_000);
  for (const name of "ab") nodes.kill(name);
  await nodes.sleep(60_000);
  deepEqual(recoverers(nodes), ["c"]);
  equal(await counted(c as Counters, "strong"), 7);
});

scenario("a member in memory does not recover a group next to a voter on disk", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.join(["a"], { expect: 3 });
  await fleet.start(["script1", "script2"], { ...OPTIONS, maxVoters: 3 });
  await fleet.of("a").execute({ add: 7 });
  await fleet.start(["script3"], { ...OPTIONS, maxVoters: 3 });
  await nodes.sleep(2_000);
  fleet.kill("script1", "script2");
  await nodes.sleep(DEAD_MS + 15_000);
  deepEqual(recoverers(nodes), []);
  match(problemsOf(nodes, "script3", "waiting"), /on disk.*`--data-dir`/);
});

/** Members that also advertise `second(place)`, and have acknowledged the value 7. */
async function startWithTwoAddresses(nodes: Nodes, second: (place: number) => string): Promise<Counters[]> {
  const groups: Counters[] = [];
  for (const [at, name] of namesOf(3).entries())
    groups.push(...(await nodes.join([name], OPTIONS, { advertise: [`10.0.0.${at + 1}:7000`, second(at + 1)] })));
  await groups[0]?.execute({ add: 7 });
  await nodes.sleep(2_000);
  return groups;
}

// The lower id dials, so one of these survivors has dialed neither of the others.
for (const [at, survivor] of namesOf(3).entries()) {
  scenario(
    `${survivor} recovers although the voters also advertise an address that a firewall closes`,
    async (nodes) => {
      const closed = (place: number): string => `203.0.113.${place}:7000`;
      for (const place of [1, 2, 3]) nodes.wire.crash(closed(place), { silent: true });
      const groups = await startWithTwoAddresses(nodes, closed);
      for (const name of namesOf(3)) if (name !== survivor) nodes.kill(name);
      await nodes.sleep(DEAD_MS + 20_000);
      deepEqual(recoverers(nodes), [survivor]);
      equal(await counted(groups[at] as Counters, "strong"), 7);
    },
  );
}

scenario("a refusal at an address that never led to a voter does not prove its exit", async (nodes) => {
  const [a] = await startWithTwoAddresses(nodes, (place) => `172.17.0.${place}:7000`);
  nodes.cut(["a"], ["b", "c"]);
  await nodes.sleep(90_000);
  deepEqual(recoverers(nodes), []);
  nodes.heal();
  await nodes.within(30_000, (a as Counters).when.online());
});
