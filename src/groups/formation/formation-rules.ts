import type { PeerId } from "../../identity/index.ts";
import type { LogPosition, MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { DISTANCE_MAX, type MemberStatus, NO_STORE } from "../bonds/index.ts";
import { memberId, peerOf, startOf } from "../entries/index.ts";

/** With `expect: 1`, a member waits this many delays for each member that goes first. The wait is bounded because that member may be unable to form the group. */
const CONTENDER_DELAYS = 5;

/** A member, as its own status describes it. */
export interface Seen {
  readonly peer: PeerId;
  readonly status: MemberStatus;
}

/** What a member with a free store knows when it decides. */
export interface FoundingView {
  readonly self: Seen;
  /** The number of founders. Undefined for a member that never votes, and so never founds. */
  readonly expect: number | undefined;
  /** All connected members, in any order. */
  readonly others: readonly Seen[];
  /** Members that discovery knows, and that may still connect. The list includes members that a rule keeps apart from this one. */
  readonly awaited: readonly PeerId[];
  /** A rule keeps a member apart from this one, or may have done so until now. That member may serve the group. Default: false. */
  readonly isKeptApart?: boolean;
  /** A bootstrap address answered (or there is none), and each known member was connected or refused. A lone founder waits for this. */
  readonly isSurroundingsKnown: boolean;
  /** Peers at the bootstrap addresses. Their incarnation wins over rivals, which may belong to another cluster that was reached by mistake. */
  readonly guides: readonly PeerId[];
  /** The operator discarded this incarnation, and means another one. */
  readonly discarded?: IncarnationId | undefined;
  /** Incarnations whose voters are all lost for good. */
  readonly extinct: readonly IncarnationId[];
  /** Incarnations that named this member as a founder, and that it did not accept, since it has a backup to restore. They can never open. */
  readonly declined: readonly IncarnationId[];
}

export type FoundingStep =
  /** Nothing to do until the view changes. */
  | { readonly type: "wait" }
  /** Found with these voters, once this has been the decision for `afterDelays` bootstrap delays without a break. */
  | { readonly type: "found"; readonly voters: readonly MemberId[]; readonly afterDelays: number }
  /** Follow this incarnation, which is open. */
  | { readonly type: "follow"; readonly incarnation: IncarnationId }
  /** The bootstrap addresses lead to several open incarnations. Only the operator knows the right one. */
  | { readonly type: "undecided"; readonly incarnations: readonly IncarnationId[] };

/**
 * Decides the next step of a member with a free store. A pure function.
 *
 * 1. A member never founds while it sees an open incarnation or a leader. It follows an open incarnation. Of rivals it takes that of the peers at the
 *    bootstrap addresses, or else the lowest id, and none whose members are about to start over in another one. If there is only a leader, it waits: that
 *    leader will name this member, or open its incarnation.
 * 2. With `expect: n`, the n free members with the lowest peer ids found the group. The lowest one founds at once. Each other one waits one delay for each
 *    lower id that it sees or may see soon, so that rivals are rare. They are harmless, since only one incarnation can open.
 * 3. With `expect: 1` a member founds alone after one delay, once there is nobody left to ask. A second group could acknowledge writes too, so it waits much longer
 *    for each member that has a lower id or is already bound to an incarnation.
 * 4. A member with a backup to restore forms the group once `expect` members are connected, and `RestoreGate` holds it until they are voters. The others wait
 *    for that member, however long its disk takes. Of several with a backup, the lowest id goes first.
 * 5. Nobody founds while a rule keeps it apart from a member. In the view, only members that fit `require.vote` are eligible.
 */
export function decideFounding(view: FoundingView): FoundingStep {
  const kept = view.others.filter(({ status }) => status.incarnation !== view.discarded);
  const others = kept.some(({ status }) => status.isOpen) ? kept : view.others;
  const open = openOnes(others, view.expect === undefined ? view.self.status.left : view.extinct, view.guides);
  const [incarnation] = open;
  if (open.length > 1) return { type: "undecided", incarnations: open };
  if (incarnation !== undefined) return { type: "follow", incarnation };
  if (view.expect === undefined || !view.self.status.isEligible || view.isKeptApart === true) return { type: "wait" };
  const { isRestoring } = view.self.status;
  const leads = ({ status }: Seen): boolean => status.leader !== undefined && !isDeclined(status, view.declined);
  if (view.others.some(leads)) return { type: "wait" };
  if (view.others.some((other) => restoresBefore(other, view.self))) return { type: "wait" };

  const free = [view.self, ...view.others.filter(({ status }) => status.role === "free" && status.isEligible)].sort(
    byPeer,
  );
  if (view.expect === 1 || isRestoring) {
    // With `expect: 1` a single other member may be as new as this one.
    const isKnown = view.expect === 1 ? view.isSurroundingsKnown : areFoundersHere(view, view.expect, free.length);
    if (!isKnown) return { type: "wait" };
    const self = memberId(view.self.peer, view.self.status.storeId);
    return { type: "found", voters: [self], afterDelays: isRestoring ? 1 : 1 + CONTENDER_DELAYS * contendersOf(view) };
  }
  if (free.length < view.expect) return { type: "wait" };
  // A member with a lower id that has an incarnation already may be about to name this one, so it counts too.
  const eligible = [view.self, ...view.others.filter(({ status }) => status.isEligible)];
  const rank = rankOf(view.self, eligible) + view.awaited.filter((peer) => peer < view.self.peer).length;
  const founders = free.slice(0, view.expect);
  // A founder votes. If it is not among the lowest ids, it takes the place of the last one.
  const voters = founders.includes(view.self) ? founders : [...founders.slice(0, -1), view.self];
  return { type: "found", voters: voters.map(({ peer, status }) => memberId(peer, status.storeId)), afterDelays: rank };
}

/** Counts the members that go before this one with `expect: 1`. A member that has bound its store still counts, because it is about to lead. */
function contendersOf({ self, others }: FoundingView): number {
  return others.filter(
    ({ peer, status }) => status.isEligible && (status.role === "free" ? peer < self.peer : status.role === "voter"),
  ).length;
}

/**
 * True if so many founders are connected that they would have seen an existing group. All others wait for a member with a backup, so it must not wait for a
 * bootstrap address that leads to nobody.
 */
function areFoundersHere(view: FoundingView, expect: number, free: number): boolean {
  const { others, awaited, declined, isSurroundingsKnown } = view;
  const bound = others.filter(({ status }) => isDeclined(status, declined)).length;
  return (isSurroundingsKnown || awaited.length === 0) && free + bound >= expect;
}

/**
 * True if `self` must not found the group, since another member has a backup to restore. If both have one, the lower id goes first, unless the other one
 * has begun to bind its store. A member that never votes cannot restore its backup, and keeps only members without one from founding.
 */
export function restoresBefore({ peer, status }: Seen, self: Seen): boolean {
  if (!status.isRestoring || !self.status.isRestoring) return status.isRestoring;
  return status.isEligible && (status.isOpen || peer < self.peer);
}

function isDeclined({ incarnation, isOpen }: MemberStatus, declined: readonly IncarnationId[]): boolean {
  return incarnation !== undefined && !isOpen && declined.includes(incarnation);
}

/**
 * Finds the open incarnations that a member could follow: none, one, or several if the guides disagree.
 *
 * @param left - incarnations that count only if they lead to a voter again
 * @param guides - the peers at the bootstrap addresses
 */
export function openOnes(
  others: readonly Seen[],
  left: readonly IncarnationId[],
  guides: readonly PeerId[],
): readonly IncarnationId[] {
  const begun = others.filter(({ status }) => status.isOpen && status.origins.length > 0);
  const open = others
    .filter(({ status }) => status.isOpen && !begun.some((later) => isSucceeded(status, later.status)))
    .flatMap(({ peer, status: { incarnation, distance } }) =>
      incarnation === undefined ? [] : [{ peer, incarnation, distance }],
    );
  const led = open.filter(({ distance }) => distance < DISTANCE_MAX);
  const rest = open.filter(({ incarnation }) => !left.includes(incarnation));
  const all = led.length > 0 ? led : rest;
  const guided = all.filter(({ peer }) => guides.includes(peer));
  const named = [...new Set((guided.length > 0 ? guided : all).map(({ incarnation }) => incarnation))].sort();
  return guided.length > 0 ? named : named.slice(0, 1);
}

/** What a member knows while its incarnation is not open. */
export interface ProvisionalView {
  readonly incarnation: IncarnationId;
  readonly voters: readonly MemberId[];
  readonly expect: number;
  readonly self: Seen;
  readonly others: readonly Seen[];
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** Too much time has passed since the store got its incarnation, or since a leader was last known. */
  readonly isPatienceOver: boolean;
}

/**
 * Decides whether to set a store aside whose incarnation is not open. Such an incarnation has promised nothing, so nothing is lost.
 *
 * - It can never open, since one of its voters has a backup to restore, and so does not accept it.
 * - Its leader sees a member with a backup to restore. The leader alone decides that: it has not written the entry that opens the incarnation, while another
 *   voter may hold that entry already.
 * - A majority of its voters has another incarnation or other stores. Then it will never have a leader. If it has a leader, one such voter is enough, since
 *   it will never open.
 * - Its leader meets the leader of a better incarnation. An open one is better, then one that more voters hold, then the one with the lower id.
 * - Its leader could not open it in time, although enough members are connected to found another one, or another one is open.
 * - It has had no leader for that time, for the same reasons.
 */
export function shouldSetAside(view: ProvisionalView): boolean {
  if (view.others.some((other) => givesWayTo(other, view)) || isLost(view)) return true;
  if (view.isLeader && view.others.some((other) => isBetter(other, view))) return true;
  if (!view.isPatienceOver) return false;
  if (view.hasLeader && !view.isLeader) return false;
  const elsewhere = view.others.some(
    ({ status }) =>
      status.incarnation !== undefined &&
      status.incarnation !== view.incarnation &&
      (status.isOpen || status.leader !== undefined),
  );
  if (elsewhere) return true;
  const eligible = view.others.filter(({ status }) => status.isEligible && !status.isOpen);
  return eligible.length + 1 >= view.expect && !holdAll(view);
}

/** True if the incarnation started with a state, from a backup or from `recover`. False for all that 0.1.0 or 0.2.0 created. */
export function startsWithState(incarnation: IncarnationId | undefined): boolean {
  return startOf(incarnation).position > 0;
}

/** True if the incarnation started with a state, and no connected member reports that it has served since. */
export function isBeingRestored(incarnation: IncarnationId, others: readonly Seen[]): boolean {
  const hasServed = ({ status }: Seen): boolean =>
    status.incarnation === incarnation && (status.isServing || status.position > startOf(incarnation).position);
  return startsWithState(incarnation) && !others.some(hasServed);
}

/** The serving incarnation to which all members of a restored one that has never served give way. Never one that started empty: the backup may be gone. */
export function servingRival(incarnation: IncarnationId, others: readonly Seen[]): IncarnationId | undefined {
  if (!isBeingRestored(incarnation, others)) return undefined;
  return others.find(({ status }) => status.isServing && startsWithState(status.incarnation))?.status.incarnation;
}

/**
 * True if a restored group that has never served, and that no other member follows, has to give way to another restored one. That group has more members or
 * the lower id. This happens if its only voter was down while the others restored their own backup.
 */
export function isOvertaken(incarnation: IncarnationId, others: readonly Seen[]): boolean {
  const membersOf = (id: IncarnationId): number =>
    others.filter(({ status }) => status.incarnation === id && status.isEligible).length;
  if (membersOf(incarnation) > 0) return false;
  return others.some(({ status: { incarnation: other, role, isOpen } }) => {
    if (other === undefined || role !== "voter" || !isOpen || !startsWithState(other)) return false;
    return membersOf(other) > 1 || other < incarnation;
  });
}

/** True if free members wait for this incarnation to open, and there is no other one. */
export function seesCompany(incarnation: IncarnationId, others: readonly Seen[]): boolean {
  const isElsewhere = ({ status }: Seen): boolean =>
    status.incarnation !== undefined && status.incarnation !== incarnation;
  return !others.some(isElsewhere) && others.some(({ status }) => status.role === "free");
}

/** True if all other voters say that they left this incarnation. */
export function haveOthersLeft(
  { self, voters, incarnation }: { self: MemberId; voters: readonly MemberId[]; incarnation: IncarnationId },
  others: readonly Seen[],
): boolean {
  const hasLeft = (voter: MemberId): boolean =>
    others.some(({ peer, status }) => peer === peerOf(voter) && status.left.includes(incarnation));
  return voters.every((voter) => voter === self || hasLeft(voter));
}

/**
 * True if the incarnation can never serve. A store never changes its incarnation, and a peer never gets a former store back, so voters that have gone are
 * gone for good.
 */
function isLost({ incarnation, voters, others, isLeader }: ProvisionalView): boolean {
  const gone = others.filter(({ peer, status }) => {
    if (status.storeId === NO_STORE || !voters.some((voter) => peerOf(voter) === peer)) return false;
    if (!voters.includes(memberId(peer, status.storeId))) return true;
    return status.incarnation !== undefined && status.incarnation !== incarnation;
  });
  return isLeader ? gone.length > 0 : gone.length * 2 >= voters.length;
}

/** True if the incarnation ends for the backup of this member. */
function givesWayTo({ peer, status }: Seen, { isLeader, voters }: ProvisionalView): boolean {
  return status.isRestoring && (isLeader || voters.includes(memberId(peer, status.storeId)));
}

/** True if this member leads an incarnation that is better than the own one. */
function isBetter({ peer, status }: Seen, view: ProvisionalView): boolean {
  const { incarnation, leader, isOpen } = status;
  if (incarnation === undefined || incarnation === view.incarnation || leader !== peer) return false;
  const difference = holdersOf(incarnation, view) - holdersOf(view.incarnation, view);
  return isOpen || difference > 0 || (difference === 0 && incarnation < view.incarnation);
}

/** The number of connected voters that hold the first entry of an incarnation. */
function holdersOf(incarnation: IncarnationId, { self, others }: ProvisionalView): number {
  return [self, ...others].filter(({ status }) => status.role === "voter" && status.incarnation === incarnation).length;
}

/** True if all voters hold the first entry. Then the incarnation opens by itself. */
function holdAll(view: ProvisionalView): boolean {
  return view.voters.every((voter) =>
    [view.self, ...view.others].some(
      ({ peer, status }) => memberId(peer, status.storeId) === voter && status.incarnation === view.incarnation,
    ),
  );
}

/** The part of a status that tells of the incarnation and its origins. */
type Lineage = Pick<MemberStatus, "incarnation" | "leader" | "last" | "origins">;

/**
 * True if the incarnation of `later` was begun from a log that holds all committed entries of this member, whose own incarnation has no leader. Then this member
 * starts over in the later one, and the two are no rivals.
 *
 * By Raft's election rule, a log holds all committed entries of another one if it ends in a later term, or in the same term and not before it.
 */
export function isSucceeded({ incarnation, leader, last }: Lineage, later: Lineage): boolean {
  if (leader !== undefined || later.incarnation === incarnation) return false;
  return later.origins.some((origin) => origin.incarnation === incarnation && !isNewer(last, origin.last));
}

/** True if a log that ends at `a` may hold committed entries that a log ending at `b` lacks. */
export function isNewer(a: LogPosition, b: LogPosition): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}

/**
 * True if an observer can no longer follow its incarnation, while another one is open and has a leader. This holds for observers alone: they never vote, while a
 * majority of voters may still come back. The observer leaves only if it will follow the other incarnation, or it might go round in circles.
 */
export function isGone(own: MemberStatus, others: readonly Seen[], guides: readonly PeerId[] = []): boolean {
  if (own.incarnation === undefined || own.distance < DISTANCE_MAX) return false;
  const [next, another] = openOnes(others, [...own.left, own.incarnation], guides);
  if (next === undefined || another !== undefined || next === own.incarnation) return false;
  return others.some(({ status }) => status.isOpen && status.incarnation === next && status.leader !== undefined);
}

function rankOf(self: Seen, sorted: readonly Seen[]): number {
  return sorted.filter(({ peer }) => peer < self.peer).length;
}

function byPeer(a: Seen, b: Seen): number {
  return a.peer < b.peer ? -1 : 1;
}
