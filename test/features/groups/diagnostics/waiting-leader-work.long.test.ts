// A member reports that its `whileLeader` never runs, because the leader has no such call.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const NAMES = ["ada", "bob", "cyd"];
const SEEDS = [1];

/** `ada` leads. */
async function start(nodes: Nodes): Promise<[Counters, Counters, Counters]> {
  const groups = (await nodes.online(NAMES)) as [Counters, Counters, Counters];
  await groups[0].transferLeadership(nodes.network("ada").peerId);
  return groups;
}

function work(group: Counters, signal?: AbortSignal): void {
  group.whileLeader(async () => {}, signal && { signal }).catch(() => {});
}

const codesOf = (nodes: Nodes, name: string) =>
  nodes
    .network(name)
    .status()
    .problems.map(({ code }) => code);
const warningsOf = (nodes: Nodes) => nodes.log.filter(({ fields }) => fields["problem"] === "leader-work-waiting");

for (const [name, role] of [
  ["bob", "a follower"],
  ["eve", "an observer"],
] as const) {
  scenario(
    `${role} reports a leader without \`whileLeader\` within 30 s, until the leader calls it`,
    async (nodes) => {
      const [ada, bob] = await start(nodes);
      const [worker = bob] = name === "eve" ? await nodes.online([name], { leadership: "observer" }) : [];
      // Long enough for the group to hibernate, and for the observer to disconnect from the leader.
      await nodes.sleep(60_000);
      work(worker);
      await nodes.sleep(30_000);
      deepEqual([codesOf(nodes, name), codesOf(nodes, "cyd")], [["leader-work-waiting"], []]);
      await expectProblem(nodes, name, "leader-work-waiting", /group `counter`.*call `whileLeader` on every member/);
      ok(ada.isLeader && nodes.network(name).status().ready);
      work(ada);
      await expectResolved(nodes, name, "leader-work-waiting", 2_000);
    },
    SEEDS,
  );
}

scenario(
  "the report starts when the leader's call ends, survives a change of leader, and ends with the member's own call",
  async (nodes) => {
    const [ada, bob, cyd] = await start(nodes);
    const [ofAda, ofBob] = [new AbortController(), new AbortController()];
    work(ada, ofAda.signal);
    work(bob, ofBob.signal);
    await nodes.sleep(60_000);
    deepEqual(warningsOf(nodes), []);
    ofAda.abort();
    await nodes.sleep(30_000);
    await ada.transferLeadership(nodes.network("cyd").peerId);
    await nodes.sleep(5_000);
    deepEqual([cyd.isLeader, codesOf(nodes, "bob"), warningsOf(nodes).length], [true, ["leader-work-waiting"], 1]);
    ofBob.abort();
    await expectResolved(nodes, "bob", "leader-work-waiting", 2_000);
  },
  SEEDS,
);

scenario(
  "a new process that leads for a while before it calls `whileLeader` raises nothing",
  async (nodes) => {
    for (const group of await start(nodes)) work(group);
    for (const name of NAMES) {
      await nodes.network(name).close();
      const [group] = (await nodes.online([name], { expect: 3 })) as [Counters];
      await nodes.network(name).when.ready();
      await group.transferLeadership(nodes.network(name).peerId);
      await nodes.sleep(15_000);
      equal(group.isLeader, true);
      work(group);
      await nodes.sleep(2_000);
    }
    deepEqual(warningsOf(nodes), []);
  },
  SEEDS,
);
