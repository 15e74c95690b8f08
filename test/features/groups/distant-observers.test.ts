// An observer that is far from its voters, or that reaches only some of them.
import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { defineMachine } from "../../../src/index.ts";
import type { Sim, SimMember } from "../../../src/sim/index.ts";
import { SEEDS } from "../../support/seeds.ts";
import { simulate } from "../../support/simulate.ts";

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
