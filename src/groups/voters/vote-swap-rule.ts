import { LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { MemberHistory } from "./member-history.ts";
import { isFirstPod, isLaterPod, type OrdinalView, shortfallOf } from "./ordinal-rule.ts";
import { addable, type DiskView } from "./voter-change-rule.ts";
import { neighborsOf, type ZoneView } from "./zone-rule.ts";

/** What decides whether a member should vote instead of another. */
export interface VoteClaim {
  readonly neverForms: boolean;
  /** See `JoinOrder.rankOf`. */
  readonly rank: number;
  readonly neverLeads: boolean;
  /** The member is as good a leader as any. */
  readonly isWilling: boolean;
}

export interface SwapView extends DiskView, OrdinalView, ZoneView {
  readonly self: MemberId;
  /**
   * The members that can take part in a swap: they are connected to all voters, and have disk space.
   */
  readonly claims: ReadonlyMap<MemberId, VoteClaim>;
}

/** `newcomer` gets the vote of `displaced`. */
export interface Swap {
  /** Undefined if the group is better off without that vote. */
  readonly newcomer: MemberId | undefined;
  readonly displaced: MemberId;
  /**
   * If the leader is displaced: the voters that could lead instead, best first and those in its zone before all others.
   * Only another leader can remove it.
   */
  readonly nextLeaders: readonly MemberId[];
}

/** The part of a claim that depends on where a member runs. */
interface Placement {
  readonly isFirstPod: boolean;
  /** See `neighborsOf`. */
  readonly neighbors: number;
  readonly ordinal: number | undefined;
}

type Claim = Pick<VoteClaim, "neverForms" | "rank"> & Placement;

/** @param voters - those that would vote next to this member */
export function placementOf(view: OrdinalView & ZoneView, member: MemberId, voters: readonly MemberId[]): Placement {
  const neighbors = neighborsOf(view, member, voters);
  return { isFirstPod: isFirstPod(view, member), neighbors, ordinal: view.ordinalOf(member) };
}

/**
 * Sorts members that may form the group first, and then the first pods, because a fleet starts those again after a full
 * stop. Among equals, the zone with the fewest other voters comes first, then the lowest ordinal, and then the member
 * that joined first.
 */
export function byClaim(a: Claim, b: Claim): number {
  const ordinalOf = ({ ordinal }: Claim): number => ordinal ?? Number.MAX_VALUE;
  const byReturn = Number(a.neverForms) - Number(b.neverForms) || Number(b.isFirstPod) - Number(a.isFirstPod);
  return byReturn || a.neighbors - b.neighbors || ordinalOf(a) - ordinalOf(b) || a.rank - b.rank;
}

/**
 * Finds the learner with the best claim, and the voter with the worst claim whose vote it may take. A pure function.
 *
 * Each swap needs a strictly better claim, and all leaders see the same claims, so votes never move back and forth.
 * That holds for zones too: both claims count only the voters that stay, so a swap that zones decide leaves fewer pairs
 * of voters that share one. All voters must be able to take part, because a different leader may have to finish the
 * swap.
 */
export function findSwap(view: SwapView, learners: readonly MemberId[]): Swap | undefined {
  const { self, voters, floor, claims } = view;
  if (voters.length < floor || voters.length > LIMITS.votersMax) return undefined;
  if (!voters.every((voter) => claims.has(voter))) return undefined;
  const bestFirst = (members: readonly MemberId[]): MemberId[] =>
    members.filter((member) => claims.has(member)).sort((a, b) => byClaim(claimOf(view, a), claimOf(view, b)));
  // The leader comes first among equals, which saves a leadership transfer.
  const ranked = bestFirst(voters.toSorted((a, b) => Number(b === self) - Number(a === self)));
  const isAway = (voter: MemberId): number => Number(view.zoneOf(voter) !== view.zoneOf(self));
  const nextLeaders = ranked
    .filter((voter) => voter !== self && claimOf(view, voter).isWilling)
    .sort((a, b) => isAway(a) - isAway(b));
  const movable = ranked.filter((voter) => voter !== self || nextLeaders.length > 0);
  for (const newcomer of bestFirst(learners)) {
    const displaced = movable.findLast((voter) => mayDisplace(view, newcomer, voter));
    if (displaced !== undefined) return { newcomer, displaced, nextLeaders: displaced === self ? nextLeaders : [] };
  }
  const displaced = movable.findLast((voter) => isSurplus(view, voter));
  return displaced && { newcomer: undefined, displaced, nextLeaders: displaced === self ? nextLeaders : [] };
}

/**
 * Four voters in three zones stop with the zone that has two of them. Three survive the loss of any zone, and of as
 * many members.
 */
function isSurplus(view: SwapView, voter: MemberId): boolean {
  const { voters, floor, volatile } = view;
  const staying = voters.filter((one) => one !== voter);
  if (voters.length !== 4 || floor > 3 || isFirstPod(view, voter)) return false;
  const zones = new Set(staying.map((one) => view.zoneOf(one)));
  if (zones.size < staying.length || !zones.has(view.zoneOf(voter))) return false;
  if (!volatile.has(voter) && staying.some((one) => volatile.has(one))) return false;
  return claimOf(view, voter).neverLeads || staying.filter((one) => !claimOf(view, one).neverLeads).length >= 2;
}

/**
 * Without ordinals: the closing voter that may form the group, if the group survives another failure without it. A
 * member that may not would hold its vote if the fleet stopped before it is back, and the first members would return
 * without a quorum. With three voters, the other two are enough.
 */
export function irreplaceableVoter(
  group: Record<"voters" | "closing" | "learners", readonly MemberId[]> & { readonly maxVoters: number },
  history: Pick<MemberHistory, "isVolatile" | "neverForms">,
): MemberId | undefined {
  const { voters, closing, learners, maxVoters } = group;
  const neverForms = (member: MemberId): boolean => history.neverForms(member);
  if (voters.length <= 3 || Math.min(maxVoters, voters.length + learners.length) < LIMITS.votersMax) return undefined;
  if (!voters.some(neverForms) || !learners.every(neverForms)) return undefined;
  const [first, second] = closing.filter((voter) => !neverForms(voter) && !history.isVolatile(voter));
  return second === undefined ? first : undefined;
}

function claimOf(view: SwapView, member: MemberId, voters = view.voters): VoteClaim & Claim {
  return { ...(view.claims.get(member) as VoteClaim), ...placementOf(view, member, voters) };
}

function mayDisplace(view: SwapView, learner: MemberId, voter: MemberId): boolean {
  const { voters, volatile, claims } = view;
  const staying = voters.filter((one) => one !== voter);
  const [claim, held] = [claimOf(view, learner, staying), claimOf(view, voter, staying)];
  if (byClaim(claim, held) >= 0) return false;
  // The voter stands in for a first pod.
  if (isLaterPod(view, learner) && !isLaterPod(view, voter) && shortfallOf(view, voters) >= 0) return false;
  // A member without a disk has no rank, because it never returns.
  if (volatile.has(voter) && byClaim({ ...claim, rank: held.rank }, held) === 0) return false;
  if (volatile.has(learner) && (!volatile.has(voter) || addable(view, [learner]).length === 0)) return false;
  // Every quorum must keep a voter that may lead.
  const mayLead = staying.filter((one) => claims.get(one)?.neverLeads === false);
  return !claim.neverLeads || held.neverLeads || mayLead.length * 2 > voters.length;
}
