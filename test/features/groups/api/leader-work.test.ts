import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const NAMES = ["ada", "bob", "cyd"];
const OUTAGE = new Error("the API rejected the key hunter2");
const fail = (): Promise<never> => Promise.reject(OUTAGE);
const stoppedOn = (nodes: Nodes, name: string) =>
  nodes
    .network(name)
    .status()
    .problems.filter(({ code }) => code === "leader-work-stopped");

scenario("with `onError`, the work resumes after an outage, on one node", async (nodes) => {
  const groups = await nodes.online(NAMES);
  const failedOn = new Set<Counters>();
  const running: AbortSignal[] = [];
  let isDown = true;
  const calls = groups.map((group) =>
    group.whileLeader(
      async ({ signal }) => {
        if (isDown) throw OUTAGE;
        running.push(signal);
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
      },
      { onError: (error) => error === OUTAGE && failedOn.add(group) },
    ),
  );
  await nodes.sleep(5_000);
  ok(failedOn.size > 1, "leadership was transferred");
  isDown = false;
  await nodes.sleep(10_000);
  deepEqual(
    running.map(({ aborted }) => aborted),
    [false],
  );
  deepEqual(
    NAMES.flatMap((name) => stoppedOn(nodes, name)),
    [],
  );
  await Promise.all([...calls, ...groups.map((group) => group.close())]);
});

scenario("work that keeps failing on each leader in turn is reported by those nodes", async (nodes) => {
  const groups = await nodes.online(NAMES);
  const failedOn = new Set<string>();
  for (const [at, group] of groups.entries()) {
    const work = () => nodes.sleep(12_000).then(fail);
    void group.whileLeader(work, { onError: () => failedOn.add(NAMES[at] as string) });
  }
  await nodes.sleep(30_000);
  deepEqual(
    NAMES.flatMap((name) => nodes.network(name).status().problems),
    [],
  );
  await nodes.sleep(60_000);
  ok(failedOn.size > 1);
  for (const name of failedOn) {
    const { ready, problems } = nodes.network(name).status();
    deepEqual([ready, problems.map(({ code }) => code)], [true, ["leader-work-failing"]]);
    await expectProblem(nodes, name, "leader-work-failing", /^(?!.*hunter2).*`counter` has kept failing on this node/);
  }
});

scenario(
  "a short outage of the work is not reported, and a longer one ends when it returns or stops",
  async (nodes) => {
    const [group] = (await nodes.online(["ada"])) as [Counters];
    const failFor = (ms: number): void => {
      const endMs = nodes.nowMs() + ms;
      void group.whileLeader(() => (nodes.nowMs() < endMs ? fail() : Promise.resolve()), { onError: () => {} });
    };
    failFor(20_000);
    await nodes.sleep(60_000);
    deepEqual(
      nodes.log.filter(({ level }) => level === "warn"),
      [],
    );
    failFor(40_000);
    await expectProblem(nodes, "ada", "leader-work-failing", /`onError`/);
    await expectResolved(nodes, "ada", "leader-work-failing", 31_000);
    const stop = new AbortController();
    const stopped = group.whileLeader(fail, { onError: () => {}, signal: stop.signal });
    await expectProblem(nodes, "ada", "leader-work-failing", /`onError`/);
    stop.abort();
    await rejects(stopped);
    await expectResolved(nodes, "ada", "leader-work-failing", 301_000);
  },
);

scenario("the pause doubles from 1 to 30 seconds, and starts over after a long run", async (nodes) => {
  const [group] = (await nodes.online(["ada"])) as [Counters];
  const pauses: number[] = [];
  let failedAtMs: number | undefined;
  void group.whileLeader(
    async () => {
      if (failedAtMs !== undefined) pauses.push(Math.round((nodes.nowMs() - failedAtMs) / 1_000));
      if (pauses.length === 7) await nodes.sleep(120_000);
      if (pauses.length < 9) throw OUTAGE;
    },
    { onError: () => (failedAtMs = nodes.nowMs()) },
  );
  await nodes.sleep(230_000);
  deepEqual(pauses, [1, 2, 4, 8, 16, 30, 30, 1, 2]);
});

for (const [wait, onError] of Object.entries({
  "the pause": () => {},
  "a stuck `onError`": () => new Promise(() => {}),
})) {
  scenario(`an abort or a close ends the call during ${wait}`, async (nodes) => {
    const [group] = (await nodes.online(["ada"])) as [Counters];
    const other = nodes.network("ada").groups.join("other", { expect: 1 });
    const stop = new AbortController();
    const aborted = group.whileLeader(fail, { onError, signal: stop.signal });
    const [closed, closedWithNetwork] = [group.whileLeader(fail, { onError }), other.whileLeader(fail, { onError })];
    await nodes.sleep(20_000);
    stop.abort(new Error("enough"));
    await rejects(nodes.within(100, aborted), /enough/);
    deepEqual(stoppedOn(nodes, "ada"), []);
    await group.close();
    await nodes.within(100, closed);
    await nodes.network("ada").close();
    await nodes.within(100, closedWithNetwork);
  });
}

scenario("work that has stopped is reported until the next call, or until its handle closes", async (nodes) => {
  const [group] = (await nodes.online(["ada"])) as [Counters];
  const second = nodes.network("ada").groups.join("counter", { expect: 1, machine: Counter });
  await rejects(group.whileLeader(fail), OUTAGE);
  await nodes.sleep(100_000);
  await expectProblem(nodes, "ada", "leader-work-stopped", /no longer runs that work.*`onError`/);
  ok(!stoppedOn(nodes, "ada")[0]?.message.includes("hunter2"));
  equal(nodes.network("ada").status().ready, true);

  const again = second.whileLeader(fail, { onError: () => Promise.reject(new Error("fatal")) });
  await expectResolved(nodes, "ada", "leader-work-stopped", 1);
  await rejects(again, /fatal/);
  await rejects(second.whileLeader(fail, { onError: "log" as never }), /`onError` must be a function, got a string/);
  equal(stoppedOn(nodes, "ada").length, 1);
  await second.close();
  deepEqual(stoppedOn(nodes, "ada"), []);
});

scenario("a normal voter wins a new group's first election, without an election timeout", async (nodes) => {
  for (const name of NAMES) await nodes.start(name);
  await nodes.sleep(5_000);
  const pairs = NAMES.map((left) => NAMES.filter((name) => name !== left));
  for (const normal of [[], ...NAMES.map((name) => [name]), ...pairs]) {
    const elected = NAMES.map(async (name) => {
      const leadership = normal.includes(name) ? "normal" : "reluctant";
      const tuning = { electionTimeoutMs: 10_000 };
      const group = nodes.network(name).groups.join(`group-${normal.join("-")}`, { expect: 3, leadership, tuning });
      await group.when.isLeader();
      return leadership;
    });
    equal(await nodes.within(9_000, Promise.race(elected)), normal.length > 0 ? "normal" : "reluctant");
  }
});

scenario("`whileLeader` warns on a member that can never lead", async (nodes) => {
  for (const leadership of ["normal", "reluctant", "never", "observer"] as const) {
    const { collections } = await nodes.start(leadership);
    const group = collections.join("bus", leadership === "observer" ? { leadership } : { leadership, expect: 3 });
    void group.whileLeader(() => {});
  }
  const warnings = nodes.log.filter(({ level, message }) => level === "warn" && message.includes("`whileLeader`"));
  deepEqual(
    warnings.map(({ node }) => node),
    ["never", "observer"],
  );
  for (const { node, message } of warnings) ok(message.includes(`group \`bus\` with \`leadership: "${node}"\``));
});
