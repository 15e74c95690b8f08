// An observer that is far from its voters, or that reaches only some of them.
import { deepEqual, doesNotReject, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { fetchHandler } from "../../../../src/http/index.ts";
import { defineMachine } from "../../../../src/index.ts";
import type { Sim, SimMember } from "../../../../src/sim/index.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";

const Orders = defineMachine("orders", {
  state: () => ({ count: 0 }),
  commands: { place: (state, _attachment: Uint8Array) => ++state.count },
  queries: { count: (state) => state.count },
});
const SMALL = { place: new Uint8Array(0) };
const LARGE = { place: new Uint8Array(500_000) };

type Member = SimMember<typeof Orders>;
type Cluster = Record<"ada" | "bob" | "cyd" | "far", Member> & { sim: Sim; voters: Member[] };

/** Ada leads, and `far` observes. */
function play(title: string, scenario: (cluster: Cluster) => Promise<void>): void {
  const run = async (sim: Sim): Promise<void> => {
    const members = await sim.group(Orders, ["ada", "bob", "cyd", "far"], { leadership: { far: "observer" } });
    await sim.elect(members.ada);
    await sim.sleep(3_000);
    await scenario({ ...members, sim, voters: [members.ada, members.bob, members.cyd] });
  };
  it(title, async () => {
    for (const seed of SEEDS) await simulate(run, { seed, seeds: 1 });
  });
}

play("a distant observer of a healthy group stays online", async ({ sim, ada, far, voters }) => {
  sim.link(far, voters, { delayMs: 75 });
  for (let step = 0; step < 500; step++) {
    if (sim.random() < 0.3) await ada.group.execute(SMALL);
    await sim.sleep(20);
    equal(far.group.state, "online");
  }
});

play("an observer that stays behind goes offline until it has caught up", async ({ sim, ada, far, voters }) => {
  sim.link(far, voters, { delayMs: 75, mbitPerSecond: 2 });
  for (let count = 0; count < 12; count++) await ada.group.execute(LARGE);
  await far.group.when.offline({ timeoutMs: 10_000 });
  ok(far.group.position < 12);
  await far.group.when.online({ timeoutMs: 40_000 });
  equal(far.group.position, 12);
});

/** Makes this many calls that wait for a second each. */
async function failCalls({ group }: Member, count: number): Promise<void> {
  for (let call = 0; call < count; call++) {
    const options = { timeoutMs: 1_000 };
    await rejects(call % 2 === 0 ? group.execute(SMALL, options) : group.query("count", options), {
      code: "group-offline",
    });
  }
}

/** Waits until the observer has closed its idle connection to the leader, and then blocks that path. */
async function cutFromLeader({ sim, ada, far }: Cluster): Promise<void> {
  await sim.sleep(15_000);
  sim.cut(ada, far);
}

play("an observer that cannot reach the leader is offline and says why, but stays ready", async (cluster) => {
  const { sim, bob, far } = cluster;
  const handle = fetchHandler(far.network, { metrics: true });
  const probe = (): number[] =>
    ["/readyz", "/readyz?group=orders"].map((path) => handle(new Request(`http://far${path}`)).status);
  await cutFromLeader(cluster);
  await failCalls(far, 6);
  await sim.sleep(30_000);
  await failCalls(far, 3);
  deepEqual([far.group.state, probe()], ["online", [200, 200]]);
  await Promise.all([failCalls(far, 2), doesNotReject(far.group.when.offline({ timeoutMs: 2_000 }))]);

  const reason = /cannot connect to .* at [\d.:]+, the leader of group `orders`/;
  await expectProblem(cluster, far, "unreachable", reason);
  await rejects(far.group.execute(SMALL, { timeoutMs: 100 }), { message: reason });
  await sim.sleep(20_000);
  deepEqual([far.group.state, far.network.status().ready, probe()], ["offline", true, [200, 503]]);
  match(await handle(new Request("http://far/metrics")).text(), /^mosaik_group_online\{.*\} 0$/m);
  await far.network.when.ready({ timeoutMs: 1 });
  const { position } = await bob.group.execute(SMALL);
  equal((await far.group.query("count", { consistency: { atLeast: position } })).result, 1);
});

for (const [event, repair] of [
  ["the link works", ({ sim }: Cluster) => sim.heal()],
  ["the leader changes", ({ ada, bob }: Cluster) => ada.group.transferLeadership(bob.network.peerId)],
] as const)
  play(`such an observer returns without a new call when ${event}`, async (cluster) => {
    const { sim, far } = cluster;
    await cutFromLeader(cluster);
    await failCalls(far, 11);
    await sim.sleep(20_000);
    equal(far.group.state, "offline");
    await repair(cluster);
    await far.group.when.online({ timeoutMs: 15_000 });
    await expectResolved(cluster, far, "unreachable");
    equal((await far.group.execute(SMALL)).result, 1);
  });

play("an observer that only reads its own copy needs no link to the leader", async (cluster) => {
  const { sim, bob, far } = cluster;
  await cutFromLeader(cluster);
  for (let count = 1; count <= 25; count++) {
    await bob.group.execute(SMALL);
    await sim.sleep(1_000);
    deepEqual([(await far.group.query("count", { consistency: "weak" })).result, far.group.state], [count, "online"]);
  }
});
