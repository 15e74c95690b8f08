/**
 * Explores the model in `core.ts` from the states of a random run, so that the search does not depend on prepared situations.
 *
 * A seed draws a group, and how often each action happens. Each round of the run is one action, followed by deliveries and syncs among some of the
 * members. After about every second round, the short histories that continue from there are explored, with a few actions and links drawn for them.
 */
import { SeededRandom } from "../../../src/env/virtual/seeded-random.ts";
import type { Raft } from "../../../src/raft/index.ts";
import { CoreModel, type Scenario, type State, type Trail } from "./core.ts";
import { VIOLATIONS, type Violation } from "./core-invariants.ts";
import { LEASE_MS } from "./core-members.ts";
import { printHistory } from "./core-trace.ts";
import { explore, type Model, type ModelStep } from "./explore.ts";

type Action = Exclude<Scenario["actions"][number], `${string} ${string}`>;
type Step = ModelStep<State, Violation>;

/** How often each action happens, on average. A new action does not compile until it is listed here. */
const WEIGHTS: Record<Action, number> = {
  ...{ write: 4, change: 3, read: 3, heartbeat: 2, transfer: 1, reconnect: 2, timeout: 1, renew: 1 },
  ...{ election: 4, campaign: 2, fetch: 2, install: 2, compact: 2, snapshot: 1, crash: 2, restart: 1 },
  ...{ wait: 2, batch: 1, lose: 1, delay: 1, repeat: 1, overtake: 1 },
  // No invariant holds if any store may lose entries at any time.
  ...{ rollback: 0, resend: 0 },
};
const ACTIONS = (Object.keys(WEIGHTS) as Action[]).filter((action) => WEIGHTS[action] > 0);
const NAMES = ["ada", "bob", "cyd", "dan", "eve"];

const ROUNDS = 12;
/** The bounds of one exploration. It stops adding states once it has tried `STEPS_MAX` steps. */
const ACTIONS_MAX = 3;
const DEPTH_MAX = 5;
const STEPS_MAX = 500;

export interface Search {
  /** A data test that shows the first violation. */
  readonly violation: string | undefined;
  readonly starts: number;
  readonly states: number;
}

/** Stops at the first violation. */
export function searchFromSeeds(Core: typeof Raft, firstSeed: number, seeds: number): Search {
  const counts = { starts: 0, states: 0 };
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const random = new SeededRandom(seed, "raft explorer");
    const scenario = drawScenario(random);
    const model = new CoreModel(Core, scenario);
    const found = searchOneRun(model, random, counts);
    if (found === undefined) continue;
    const end = shortened(model, found);
    return { violation: printHistory(Core, scenario, end, `${found.kind} (seed ${seed})`), ...counts };
  }
  return { violation: undefined, ...counts };
}

function drawScenario(random: SeededRandom): Scenario {
  // Small groups are cheaper, and most bugs need no more than three members.
  const names = NAMES.slice(0, random.pick([2, 2, 3, 3, 3, 3, 3, 3, 4, 5]));
  const someOf = (size: number): string[] => {
    const left = [...names];
    while (left.length > Math.max(size, 1)) left.splice(random.below(left.length), 1);
    return left;
  };
  return {
    voters: random.chance(1, 5) ? names.slice(0, -1) : names,
    nextVoters: [0, 1, 1, 2].map((fewer) => someOf(names.length - fewer)),
    slowDisks: names.filter(() => random.chance(1, 3)),
    isInMemory: random.chance(1, 8),
    appendEntriesMax: random.pick([1, 100]),
    hasLeases: random.chance(1, 2),
    leasesMs: random.chance(1, 3) ? { [random.pick(names)]: random.pick([0.5, 2]) * LEASE_MS } : {},
    neverLeads: random.chance(1, 8) ? [random.pick(names)] : [],
    deliversOldTerms: random.chance(1, 2),
    prelude: [],
    actions: ACTIONS,
  };
}

interface Move {
  /** The name of a step. */
  readonly name: string;
  /** The actions that were allowed for it. */
  readonly actions: readonly Action[];
}

interface Finding {
  readonly kind: Violation;
  readonly trace: readonly Move[];
}

function searchOneRun(
  model: CoreModel,
  random: SeededRandom,
  counts: { starts: number; states: number },
): Finding | undefined {
  // Each seed leaves out some actions and favours others, because an even mix rarely repeats an action often enough.
  const urn = ACTIONS.flatMap((action) => {
    const factor = random.between(action === "election" || action === "write" ? 1 : 0, 2);
    return Array<Action>(factor * WEIGHTS[action]).fill(action);
  });
  const trace: Move[] = [];
  let { start } = model;
  for (let round = 0; round < ROUNDS; round++) {
    const hasLeader = start.members.some(({ raft }) => raft.role === "leader");
    const next = !hasLeader && random.chance(2, 3) ? "election" : random.pick(urn);
    for (const [at, { action, state, violation }] of randomRound(model, start, next, random).entries()) {
      trace.push({ name: action, actions: at === 0 ? [next] : [] });
      if (violation !== undefined) return { kind: violation, trace };
      start = state;
    }
    if (random.chance(1, 2)) continue;
    const actions = Array.from({ length: ACTIONS_MAX }, () => random.pick(urn));
    const nearby = bounded(model, allowing(start, actions), drawLinks(start, random));
    const { violation, states } = explore(nearby, VIOLATIONS);
    counts.starts++;
    counts.states += states;
    if (violation === undefined) continue;
    return { kind: violation.kind, trace: [...trace, ...violation.trace.map((name) => ({ name, actions }))] };
  }
  return undefined;
}

/** Besides deliveries and syncs, only these actions may happen next, each once. */
function allowing(state: State, actions: readonly Action[]): State {
  const used = ACTIONS.reduce((bits, action, at) => (actions.includes(action) ? bits : bits | (1 << at)), 0);
  return { ...state, used };
}

function randomRound({ stepsFrom }: CoreModel, start: State, action: Action, random: SeededRandom): Step[] {
  const isEveryoneAwake = random.chance(1, 3);
  const awake = start.members.map(({ name }) => name).filter(() => isEveryoneAwake || random.chance(2, 3));
  const isDue = (step: Step): boolean => {
    const { member, event } = step.state.trail as Trail;
    if (step.action.startsWith("late ") && random.chance(9, 10)) return false;
    return awake.includes(member.name) && (event.type !== "message" || awake.includes(event.from));
  };
  const before = allowing(start, [action]);
  const taken: Step[] = [];
  let steps = stepsFrom(before).filter(({ state }) => state.used !== before.used);
  // A short round leaves work in flight, and a long one lets the group make progress.
  for (let left = random.pick([1, 2, 3, 5, 8, 30, 30]); left > 0 && steps.length > 0; left--) {
    const step = random.pick(steps);
    taken.push(step);
    steps = step.violation === undefined ? stepsFrom(step.state).filter(isDue) : [];
  }
  return taken;
}

/** Only some links take part, because the orders of independent deliveries would use up the bounds. */
function drawLinks({ members }: State, random: SeededRandom): string[] {
  return members
    .flatMap((one, at) => members.slice(0, at).map((other) => [one.name, other.name]))
    .filter(() => random.chance(2, members.length + 1))
    .flatMap(([one, other]) => [`${one}>${other}`, `${other}>${one}`]);
}

/** The search is breadth first, so it first reaches each state at its lowest depth. */
function bounded(model: CoreModel, start: State, links: readonly string[]): Model<State, Violation> {
  const cut = (state: State): State => ({ ...state, queued: state.queued.filter(({ link }) => links.includes(link)) });
  const depths = new Map([[start, 0]]);
  const stepsFrom = (state: State): Step[] => {
    const depth = depths.get(state) as number;
    const steps = depth < DEPTH_MAX && depths.size < STEPS_MAX ? model.stepsFrom(cut(state)) : [];
    for (const step of steps) depths.set(step.state, depth + 1);
    return steps;
  };
  return { start, stepsFrom, keyOf: (state) => model.keyOf(cut(state)), isGood: model.isGood };
}

/** Removes steps from a random history for as long as the violation remains, and returns the last state. */
function shortened(model: CoreModel, { kind, trace }: Finding): State {
  let best = replay(model, trace, kind) as Replay;
  for (let before = Number.POSITIVE_INFINITY; best.moves.length < before; ) {
    before = best.moves.length;
    for (const size of [8, 2, 1])
      for (let at = best.moves.length - size; at >= 0; at = Math.min(at, best.moves.length) - size)
        best = replay(model, best.moves.toSpliced(at, size), kind) ?? best;
  }
  return best.end;
}

interface Replay {
  readonly moves: readonly Move[];
  readonly end: State;
}

/** Skips the moves that are no longer possible. Returns undefined unless the rest lead to this violation. */
function replay(model: CoreModel, trace: readonly Move[], kind: Violation): Replay | undefined {
  // The removal of a step changes the terms, indexes and rounds in the names of later ones.
  const gistOf = (name: string): string => name.replace(/,term:.*|\d+/g, "");
  const moves: Move[] = [];
  let end = model.start;
  for (const { name, actions } of trace) {
    const steps = model.stepsFrom(allowing(end, actions));
    const step = steps.find((one) => one.action === name) ?? steps.find((one) => gistOf(one.action) === gistOf(name));
    if (step === undefined) continue;
    moves.push({ name: step.action, actions });
    end = step.state;
    if (step.violation !== undefined) return step.violation === kind ? { moves, end } : undefined;
  }
  return undefined;
}
