/**
 * Linked members that join with `expect: 1` at any time. The other models cannot show that they form one group: `formation.ts` has no clock and ignores
 * `afterDelays`, and `lone-initial-members.ts` starts after each member has formed its own group.
 *
 * Time passes in ticks of half a bootstrap delay. A status arrives before the next tick, the first write takes any time, and an election up to two delays.
 */
import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { decideFormation, type PeerStatus } from "../../../src/groups/formation/formation-rules.ts";
import { incarnation, peer, statusOf, store } from "../../support/groups/kit.ts";
import { explore, type ModelStep } from "./explore.ts";

const TICKS_PER_DELAY = 2;
const ELECTION_TICKS_MAX = 2 * TICKS_PER_DELAY;
const PEERS = ["ada", "bob", "cyd"].map(peer).sort();
const PHASES = ["absent", "free", "writing", "bound", "leading"] as const;
type Phase = (typeof PHASES)[number];

interface Member {
  readonly phase: Phase;
  /** While free, the ticks for which it has wanted to form the group. While bound, the ticks of its election. */
  readonly ticks: number;
  /** The phase of each member, as this one knows it. */
  readonly heard: readonly Phase[];
}
type World = readonly Member[];
type Step = ModelStep<World, "two groups">;

const next = (phase: Phase): Phase => PHASES[PHASES.indexOf(phase) + 1] as Phase;

function seen(node: number, phase: Phase): PeerStatus {
  const id = PEERS[node] as PeerStatus["peer"];
  const isBound = phase === "bound" || phase === "leading";
  const status = statusOf({
    storeId: store(`${node}`),
    canVote: true,
    leader: phase === "writing" || phase === "leading" ? id : undefined,
    ...(isBound ? { incarnation: incarnation(`${node}`), role: "voter" as const } : {}),
  });
  return { peer: id, status };
}

/** The ticks that a free member waits before it forms the group. Undefined if it does not want to. */
function waitOf({ heard }: Member, self: number): number | undefined {
  const others = heard.flatMap((phase, node) => (node === self || phase === "absent" ? [] : [seen(node, phase)]));
  const view = { self: seen(self, "free"), expect: 1, others, isDiscoveryComplete: true };
  const step = decideFormation({ ...view, awaited: [], bootstrapPeers: [], extinct: [], declined: [] });
  return step.type === "found" ? step.afterDelays * TICKS_PER_DELAY : undefined;
}

const isDue = (member: Member, self: number): boolean =>
  member.ticks >= (waitOf(member, self) ?? Number.POSITIVE_INFINITY);

function stepsOf(world: World, own: Member, self: number): Step[] {
  const become = (change: Partial<Member>): World => world.map((one) => (one === own ? { ...own, ...change } : one));
  const steps: Step[] = [];
  if (own.phase !== "leading" && (own.phase !== "free" || isDue(own, self))) {
    const isSecond = own.phase === "free" && world.some(({ phase }) => phase !== "absent" && phase !== "free");
    const state = become({ phase: next(own.phase), ticks: 0 });
    steps.push({ action: `${self} is ${next(own.phase)}`, state, ...(isSecond && { violation: "two groups" }) });
  }
  if (own.phase !== "free") return steps;
  own.heard.forEach((phase, node) => {
    if (node === self || phase === world[node]?.phase) return;
    const heard = own.heard.map((one, at) => (at === node ? next(phase) : one));
    const ticks = waitOf({ ...own, heard }, self) === undefined ? 0 : own.ticks;
    steps.push({ action: `${self} hears that ${node} is ${next(phase)}`, state: become({ heard, ticks }) });
  });
  return steps;
}

function stepsFrom(world: World): Step[] {
  const steps = world.flatMap((own, self) => stepsOf(world, own, self));
  const holdsTime = (own: Member, self: number): boolean =>
    own.phase === "free"
      ? isDue(own, self) || own.heard.some((phase, node) => node !== self && phase !== world[node]?.phase)
      : own.phase === "bound" && own.ticks >= ELECTION_TICKS_MAX;
  if (world.some(holdsTime)) return steps;
  const counts = (own: Member, self: number): boolean =>
    own.phase === "bound" || (own.phase === "free" && waitOf(own, self) !== undefined);
  const state = world.map((own, self) => ({ ...own, ticks: counts(own, self) ? own.ticks + 1 : 0 }));
  return [...steps, { action: "tick", state }];
}

for (const count of [2, 3]) {
  it(`exactly one of ${count} linked members with \`expect: 1\` forms the group`, (t) => {
    const heard = Array.from({ length: count }, (): Phase => "absent");
    const start: World = heard.map((phase) => ({ phase, ticks: 0, heard }));
    const isGood = (world: World): boolean => world.some(({ phase }) => phase === "leading");
    const result = explore({ start, stepsFrom, keyOf: (world) => JSON.stringify(world), isGood }, ["two groups"]);
    t.diagnostic(`${result.states} states, ${result.steps} steps`);
    equal(result.violation?.kind, undefined, result.violation?.trace.join("; "));
    equal(result.stuck, undefined);
    ok(result.good > 0);
  });
}
