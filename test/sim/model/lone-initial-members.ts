/**
 * A model of single-member groups that meet late, as states and transitions. It is small enough to explore exhaustively.
 *
 * The product's own function (`decideMerge`) decides which node yields. This file adds a world that is harsher than a real one. A request or an
 * answer may arrive at any time or never, also after its sender gave up waiting or restarted. Members restart at any time, with their disks.
 */
import { decideMerge, type LeaderPromises } from "../../../src/groups/formation/merge-rule.ts";
import { incarnation } from "../../support/groups/kit.ts";
import type { ModelStep } from "./explore.ts";

/** The rules of a merge. A test leaves out each one to show that it is needed. */
export interface MergeRules {
  /** A node that asks to merge into another group promises nothing to callers until it gets the answer. */
  readonly asksInSilence: boolean;
  /** An answer counts only for the request that is still open. */
  readonly answersAreFresh: boolean;
  /** A node that accepts a merge no longer requests one itself. */
  readonly takerStopsAsking: boolean;
  /** A node that may have answered reads never follows one that holds a command. */
  readonly readsCount: boolean;
  /** A node that accepts a merge moves to a later term. */
  readonly laterTerm: boolean;
  /** A store that replaces another one continues from its term. */
  readonly termIsKept: boolean;
}

export const ALL_MERGE_RULES: MergeRules = {
  asksInSilence: true,
  answersAreFresh: true,
  takerStopsAsking: true,
  readsCount: true,
  laterTerm: true,
  termIsKept: true,
};

export type MergeViolation =
  /** A caller was told of a command that is lost. */
  | "a command is given up"
  /** A caller read an empty group after another caller's command was acknowledged, and now both belong to one group. */
  | "a read missed a command"
  | "nobody is left"
  /** Actions of a leader outside of the log may be repeated in the same term. */
  | "a term comes again";

/** One incarnation, and the initial member that leads it. */
export interface GroupFormation {
  readonly node: number;
  readonly term: number;
  readonly isOpen: boolean;
  readonly hasAnswered: boolean;
  readonly isUsed: boolean;
  /** The node that this one asks, or -1. */
  readonly asks: number;
  /** The node whose answer to this one is in flight, or -1. */
  readonly takenBy: number;
  /** The node that this one yielded to, or -1 while it is still active. */
  readonly into: number;
  /** A bit for each incarnation that had acknowledged a command when this one answered a read. */
  readonly missed: number;
}

/** All initial members, in the order in which they formed their groups. */
export type World = readonly GroupFormation[];

export interface MergeSetting {
  readonly rules: MergeRules;
  readonly termMax: number;
  /** The maximum number of groups formed. A node that yielded, and restarted before it followed, may form another. */
  readonly foundersMax: number;
}

type Step = ModelStep<World, MergeViolation>;

export class MergeSteps extends Array<Step> {
  isCut = false;
}

const SILENT = { asks: -1, takenBy: -1 } as const;
const INCARNATIONS = Array.from({ length: 5 }, (_, i) => incarnation(`founder ${i}`)).sort();

export function initialMemberOf(node: number, term: number): GroupFormation {
  const unused = { isOpen: false, hasAnswered: false, isUsed: false };
  return { node, term, ...unused, ...SILENT, into: -1, missed: 0 };
}

/** Returns all steps that are possible from a state. */
export function mergeSteps(world: World, setting: MergeSetting): MergeSteps {
  const steps = new MergeSteps();
  world.forEach((own, self) => {
    const at: Place = { world, setting, own, self, steps };
    if (own.into >= 0) {
      foundAgain(at);
      return;
    }
    promise(at);
    restart(at);
    ask(at);
    if (own.takenBy >= 0) giveWay(at);
    world.forEach((asker, from) => {
      if (asker.into < 0 && asker.asks === self && asker.takenBy < 0) answer(at, asker, from);
    });
  });
  return steps;
}

interface Place {
  readonly world: World;
  readonly setting: MergeSetting;
  readonly own: GroupFormation;
  readonly self: number;
  readonly steps: MergeSteps;
}

function become(world: World, self: number, change: Partial<GroupFormation>): World {
  return world.map((one, place) => (place === self ? { ...one, ...change } : one));
}

/** A node yielded, and restarted before it followed. It now sees no other member, so it forms a group again. */
function foundAgain({ world, setting, own, self, steps }: Place): void {
  if (world.findLastIndex(({ node }) => node === own.node) !== self) return;
  if (world.length >= setting.foundersMax) {
    steps.isCut = true;
    return;
  }
  const term = (setting.rules.termIsKept ? own.term : 0) + 1;
  steps.push({
    action: `node ${own.node} founds again`,
    state: [...world, initialMemberOf(own.node, term)],
    ...(term <= own.term ? { violation: "a term comes again" as const } : {}),
  });
}

function promise({ world, setting, own, self, steps }: Place): void {
  if (own.asks >= 0 && setting.rules.asksInSilence) return;
  if (!own.isOpen) {
    steps.push({ action: `${self} opens`, state: become(world, self, { isOpen: true }) });
    return;
  }
  const used = world.reduce((bits, { isUsed }, place) => bits | (isUsed && place !== self ? 1 << place : 0), 0);
  const told = { hasAnswered: true, missed: own.missed | used };
  steps.push({ action: `${self} answers a read`, state: become(world, self, told) });
  if (!own.isUsed) steps.push({ action: `${self} takes a command`, state: become(world, self, { isUsed: true }) });
}

/** The disk does not record whether the node answered reads, so an open one counts as if it had. */
function restart({ world, setting, own, self, steps }: Place): void {
  if (own.term >= setting.termMax) steps.isCut = true;
  else {
    const restarted = { term: own.term + 1, hasAnswered: own.isOpen, ...SILENT };
    steps.push({ action: `${self} is restarted`, state: become(world, self, restarted) });
  }
}

function ask({ world, setting, own, self, steps }: Place): void {
  if (own.asks >= 0) {
    const given = setting.rules.answersAreFresh ? SILENT : { asks: -1 };
    steps.push({ action: `${self} gives up waiting`, state: become(world, self, given) });
  } else if (!own.isUsed) {
    // The node may not know yet that the other one has yielded.
    world.forEach((other, rival) => {
      if (other.node === own.node) return;
      steps.push({ action: `${self} asks ${rival}`, state: become(world, self, { asks: rival, takenBy: -1 }) });
    });
  }
}

function answer(
  { world, setting: { rules, termMax }, own, self, steps }: Place,
  asker: GroupFormation,
  from: number,
): void {
  const decision = decideMerge(
    { ...standingOf(own, self), term: rules.laterTerm ? own.term : termMax + 1 },
    { ...standingOf(asker, from), hasAnswered: rules.readsCount && asker.hasAnswered },
  );
  if (decision === "refuse") return;
  const ready = become(world, self, {
    ...(rules.takerStopsAsking ? SILENT : {}),
    // The node is now also bound by what the other one told its callers.
    hasAnswered: own.hasAnswered || (rules.readsCount && asker.hasAnswered),
  });
  if (decision === "open") {
    steps.push({ action: `${self} opens for ${from}`, state: become(ready, self, { isOpen: true }) });
  } else if (decision === "take") {
    steps.push({ action: `${self} takes ${from}`, state: become(ready, from, { takenBy: self }) });
  } else if (own.term < termMax) {
    const state = become(ready, self, { term: own.term + 1 });
    steps.push({ action: `${self} begins a later term for ${from}`, state });
  } else steps.isCut = true;
}

/** From now on the node's callers are in the other group, so what they were told counts there. */
function giveWay({ world, own, self, steps }: Place): void {
  const left = become(world, self, { into: own.takenBy, ...SILENT });
  const end = endOf(left, self);
  const state =
    end === undefined ? left : become(left, end, { missed: (left[end] as GroupFormation).missed | own.missed });
  const violation = problemOf(state, own, end);
  steps.push({ action: `${self} gives way to ${own.takenBy}`, state, ...(violation && { violation }) });
}

function problemOf(world: World, former: GroupFormation, end: number | undefined): MergeViolation | undefined {
  if (former.isUsed) return "a command is given up";
  if (end === undefined) return "nobody is left";
  const { missed, term } = world[end] as GroupFormation;
  if ((missed & (1 << end)) !== 0) return "a read missed a command";
  return term > former.term ? undefined : "a term comes again";
}

/** The node at the end of a chain of nodes that yielded. Undefined if the chain is a cycle. */
function endOf(world: World, self: number): number | undefined {
  let end = self;
  for (let left = world.length; left > 0; left--) {
    const { into } = world[end] as GroupFormation;
    if (into < 0) return end;
    end = into;
  }
  return undefined;
}

/** No remaining node could yield to another. */
export function isSettled(world: World): boolean {
  const living = world.flatMap((one, place) => (one.into < 0 ? [{ one, place }] : []));
  return !living.some(
    ({ one, place }) =>
      !one.isUsed &&
      living.some(
        (other) =>
          other.place !== place && decideMerge(standingOf(other.one, other.place), standingOf(one, place)) !== "refuse",
      ),
  );
}

function standingOf({ term, isOpen, hasAnswered, isUsed }: GroupFormation, place: number): LeaderPromises {
  return { incarnation: INCARNATIONS[place] as LeaderPromises["incarnation"], term, isOpen, hasAnswered, isUsed };
}
