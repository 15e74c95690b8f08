// A model of how votes move when members close, die and return. The leader uses the production rule. Each change of the voters is one step,
// because Raft makes it atomic.
import {
  decideMembership,
  floorOf,
  type MembershipChange,
  type MembershipView,
} from "../../../src/groups/voters/voter-change-rule.ts";
import type { MemberId } from "../../../src/raft/index.ts";
import { type Exploration, explore, type ModelStep } from "./explore.ts";

/** `due`: it has been closing for a second. `closed` and `killed` members become `dead` after `removeDeadAfterMs`. */
type Phase = "up" | "closing" | "due" | "closed" | "killed" | "dead";

export interface VoterBounds {
  /** One letter for each member: `d` is on disk, and `m` is in memory. The first ones vote. */
  readonly members: string;
  readonly voters: number;
  readonly expect: number;
  readonly kills: number;
  readonly returns: number;
  readonly problem?: VoterProblem;
}

export type VoterProblem =
  | "closing voters exit at once"
  | "dead voters are never removed"
  | "there is no floor"
  | "disks are ignored";

const VIOLATIONS = [
  "the group shrinks below its floor",
  "a closing member gets a vote",
  "a vote moves in a full stop",
  "a vote goes to memory",
  "a close costs the quorum",
  "a restart would cost the quorum",
] as const;
export type VoterViolation = (typeof VIOLATIONS)[number];

interface State {
  readonly phases: readonly Phase[];
  readonly voters: readonly MemberId[];
  readonly leader: MemberId;
  readonly kills: number;
  readonly returns: number;
}
type Step = ModelStep<State, VoterViolation>;

const MAX_VOTERS = 5;

export function exploreVoters(bounds: VoterBounds): Exploration<VoterViolation> {
  const world = new World(bounds);
  const { all } = world;
  const start: State = {
    phases: all.map(() => "up"),
    voters: all.slice(0, bounds.voters),
    leader: all[0] as MemberId,
    kills: 0,
    returns: 0,
  };
  // Members of one kind are interchangeable.
  const keyOf = ({ phases, voters, leader, kills, returns }: State): string => {
    const members = all.map(
      (one, at) => `${bounds.members[at]}${phases[at]}${+voters.includes(one)}${+(one === leader)}`,
    );
    return `${members.sort()} ${kills} ${returns}`;
  };
  const isGood = (state: State): boolean => state.voters.length !== start.voters.length;
  return explore({ start, stepsFrom: (state) => world.stepsFrom(state), keyOf, isGood }, VIOLATIONS, 300_000);
}

class World {
  readonly all: readonly MemberId[];
  readonly #bounds: VoterBounds;
  readonly #floor: number;

  constructor(bounds: VoterBounds) {
    this.#bounds = bounds;
    this.all = [...bounds.members].map((_, index) => String(index) as MemberId);
    this.#floor = floorOf(bounds.expect, MAX_VOTERS);
  }

  stepsFrom(state: State): Step[] {
    const own = [...this.#leaderSteps(state), ...this.all.flatMap((member) => this.#timeSteps(state, member))];
    const violation = own.length === 0 ? this.#checkSettled(state) : undefined;
    if (violation !== undefined) return [{ action: "nothing more happens", state, violation }];
    return [...own, ...this.all.flatMap((member) => this.#operatorSteps(state, member))];
  }

  #operatorSteps(state: State, member: MemberId): Step[] {
    const steps: Step[] = [];
    const kind = this.#kindOf(member);
    // A member in memory leaves instead of closing.
    if (is(state, member, "up") && kind === "d")
      steps.push({ action: `${member} closes`, state: withPhase(state, member, "closing") });
    if (isAlive(state, member) && state.kills < this.#bounds.kills)
      steps.push({
        action: `${member} is killed`,
        state: { ...withPhase(state, member, "killed"), kills: state.kills + 1 },
      });
    if (!isAlive(state, member) && kind !== "m" && state.returns < this.#bounds.returns)
      steps.push({
        action: `${member} returns`,
        state: { ...withPhase(state, member, "up"), returns: state.returns + 1 },
      });
    return steps;
  }

  #timeSteps(state: State, member: MemberId): Step[] {
    const isVoter = state.voters.includes(member);
    if (is(state, member, "closed", "killed"))
      return [{ action: `${member} is dead`, state: withPhase(state, member, "dead") }];
    if (!is(state, member, "closing", "due")) return [];
    const steps: Step[] = [];
    if (isVoter && is(state, member, "closing"))
      steps.push({ action: `${member} has been closing for a second`, state: withPhase(state, member, "due") });
    if (isVoter && this.#isNeeded(state, member)) return steps;
    const after = withPhase(state, member, isVoter ? "closed" : "dead");
    const isLost = hasQuorum(state) && !hasQuorum(after) && this.#isPromised(state) && state.returns === 0;
    return [
      ...steps,
      { action: `${member} exits`, state: after, ...(isLost && { violation: "a close costs the quorum" }) },
    ];
  }

  #isNeeded(state: State, member: MemberId): boolean {
    if (!hasQuorum(state) || this.#bounds.problem === "closing voters exit at once") return false;
    if (!isAlive(state, state.leader)) return true;
    const view = this.#viewOf(state);
    if (member === state.leader && state.voters.some((voter) => view.closes?.nextLeaders.has(voter))) return true;
    const closes = view.closes && { ...view.closes, due: view.closes.closing };
    return decideMembership({ ...view, closes }) !== undefined;
  }

  #leaderSteps(state: State): Step[] {
    const { leader, voters } = state;
    if (!hasQuorum(state)) return [];
    const leads = (member: MemberId): Step => ({ action: `${member} leads`, state: { ...state, leader: member } });
    if (!isAlive(state, leader)) return voters.filter((voter) => isAlive(state, voter)).map(leads);
    const view = this.#viewOf(state);
    const nextLeaders = is(state, leader, "up") ? [] : voters.filter((voter) => view.closes?.nextLeaders.has(voter));
    const change = decideMembership(view);
    if (change === undefined) return nextLeaders.map(leads);
    const violation = this.#checkChange(state, change);
    const step = { action: `${change.type} ${change.member}`, state: { ...state, voters: change.voters } };
    return [...nextLeaders.map(leads), { ...step, ...(violation && { violation }) }];
  }

  #viewOf(state: State): MembershipView {
    const { problem } = this.#bounds;
    const { voters } = state;
    const those = (...phases: Phase[]): MemberId[] => this.all.filter((member) => is(state, member, ...phases));
    const voting = (...phases: Phase[]): Set<MemberId> =>
      new Set(those(...phases).filter((one) => voters.includes(one)));
    const promotable = those("up").filter((member) => !voters.includes(member));
    const closing = voting("closing", "due", "closed");
    const closes = {
      closing,
      due: voting("due", "closed"),
      successors: promotable,
      nextLeaders: new Set(those("up")),
    };
    return {
      self: state.leader,
      voters,
      promotable,
      dead: problem === "dead voters are never removed" ? new Set() : voting("dead"),
      leaving: new Set(),
      writtenOff: new Set(),
      heard: new Set(those("up", "closing", "due")),
      maxVoters: MAX_VOTERS,
      floor: problem === "there is no floor" ? 1 : this.#floor,
      volatile: new Set(this.all.filter((member) => this.#kindOf(member) === "m" && problem !== "disks are ignored")),
      closes: closing.size === 0 ? undefined : closes,
    };
  }

  #checkChange(state: State, { type, member, newcomer, voters }: MembershipChange): VoterViolation | undefined {
    if (!this.all.some((one) => is(state, one, "up"))) return "a vote moves in a full stop";
    const isInMemory = newcomer !== undefined && this.#kindOf(newcomer) === "m" && this.#isOnDisk(state.voters);
    if (type === "remove") {
      if (isInMemory && this.#kindOf(member) !== "m") return "a vote goes to memory";
      const isReplaced = newcomer !== undefined && is(state, member, "dead");
      return voters.length < this.#floor && !isReplaced ? "the group shrinks below its floor" : undefined;
    }
    if (!is(state, member, "up")) return "a closing member gets a vote";
    return isInMemory && (voters.length > this.#floor || !this.#isOnDisk(voters)) ? "a vote goes to memory" : undefined;
  }

  #isOnDisk(voters: readonly MemberId[]): boolean {
    return voters.filter((voter) => this.#kindOf(voter) !== "m").length * 2 > voters.length;
  }

  #checkSettled(state: State): VoterViolation | undefined {
    if (!hasQuorum(state)) return undefined;
    const isWhole = state.voters.every((voter) => isAlive(state, voter));
    return this.#isPromised(state) && !isWhole ? "a restart would cost the quorum" : undefined;
  }

  /** The group was scaled down no further than to its floor. */
  #isPromised(state: State): boolean {
    const staying = this.all.filter((member) => is(state, member, "up") && this.#kindOf(member) === "d");
    return staying.length >= this.#floor;
  }

  #kindOf(member: MemberId): string {
    return this.#bounds.members[Number(member)] as string;
  }
}

function is(state: State, member: MemberId, ...phases: Phase[]): boolean {
  return phases.includes(state.phases[Number(member)] as Phase);
}

function isAlive(state: State, member: MemberId): boolean {
  return is(state, member, "up", "closing", "due");
}

function hasQuorum(state: State): boolean {
  return state.voters.filter((voter) => isAlive(state, voter)).length * 2 > state.voters.length;
}

function withPhase(state: State, member: MemberId, phase: Phase): State {
  return { ...state, phases: state.phases.with(Number(member), phase) };
}
