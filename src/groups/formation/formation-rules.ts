import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { memberId, peerOf } from "../log/member-id.ts";
import { startOf } from "../log/start-positions.ts";
import { DISTANCE_MAX, type MemberStatus, NO_STORE } from "../peers/member-status-codec.ts";
import { isSucceeded } from "./successor-rule.ts";

/**
 * With `expect: 1`, a member waits this many delays for each member that goes first. The wait is bounded because that
 * member may be unable to form the group.
 */
const CONTENDER_DELAYS = 5;

/** A member, as its own status describes it. */
export interface PeerStatus {
  readonly peer: PeerId;
  readonly status: MemberStatus;
}

/** What a member with a free store knows when it decides. */
export interface FormationView {
  readonly self: PeerStatus;
  /**
   * The number of members needed to form the group. Undefined for a member that never votes, and so never forms one.
   */
  readonly expect: number | undefined;
  /** All connected members, in any order. */
  readonly others: readonly PeerStatus[];
  /**
   * Members that discovery knows, and that may still connect. The list includes members that a rule keeps apart from
   * this one.
   */
  readonly awaited: readonly PeerId[];
  /** A member that may serve the group is kept apart by a rule, or has not answered its first dial. Default: false. */
  readonly mayExistElsewhere?: boolean;
  /** Another member has reported that it lost its store. Default: false. */
  readonly knowsOfLostStore?: boolean;
  /**
   * A bootstrap address responded (or there is none), and each known member was connected or rejected. `expect: 1`
   * waits for this.
   */
  readonly isDiscoveryComplete: boolean;
  /**
   * Peers at the bootstrap addresses. Their incarnation wins over rivals, which may belong to another cluster that was
   * reached by mistake.
   */
  readonly bootstrapPeers: readonly PeerId[];
  /** The operator discarded this incarnation in favor of another one. */
  readonly discarded?: IncarnationId | undefined;
  /** Incarnations whose voters are all permanently lost. */
  readonly extinct: readonly IncarnationId[];
  /**
   * Incarnations that named this member as an initial member, which it declined because it has a backup to restore.
   * They can never open.
   */
  readonly declined: readonly IncarnationId[];
}

export type FormationStep =
  /** Nothing to do until the view changes. */
  | { readonly type: "wait" }
  /**
   * Form the group with these voters, once this has been the decision for `afterDelays` consecutive bootstrap delays.
   */
  | { readonly type: "found"; readonly voters: readonly MemberId[]; readonly afterDelays: number }
  /** Follow this incarnation, which is open. */
  | { readonly type: "follow"; readonly incarnation: IncarnationId }
  /** The bootstrap addresses lead to several open incarnations. Only the operator knows the right one. */
  | { readonly type: "undecided"; readonly incarnations: readonly IncarnationId[] };

/**
 * Decides the next step of a member with a free store. A pure function.
 *
 * 1. A member never forms a group while it sees an open incarnation or a leader. It follows an open incarnation. Among
 *    rivals, it picks that of the bootstrap peers, or else the lowest ID, but never one whose members are about to move
 *    to another. It avoids an outranked one, unless its bootstrap addresses lead there and not to the older one. If
 *    there is only a leader, it waits for that leader to name this member or open its incarnation.
 * 2. With `expect: n`, the n free members with the lowest peer IDs form the group. The lowest does so immediately. Each
 *    other member waits one delay per lower ID that it sees or may see soon, so that rivals are rare. They are
 *    harmless, because only one incarnation can open (`mayOpen`).
 * 3. With `expect: 1`, a member forms the group alone after one delay, once no peer is left to ask. A second group
 *    could acknowledge writes too, so it waits much longer for each member that has a lower ID or is already bound to
 *    an incarnation.
 * 4. A member with a backup to restore forms the group once `expect` members are connected, and `RestoreGate` holds it
 *    until they are voters. The others wait for that member, however long its disk takes. Of several with a backup, the
 *    lowest id goes first.
 * 5. No member forms a group while a rule keeps it apart from another. In the view, only members that satisfy
 *    `require.vote` and may form the group are eligible.
 * 6. A member that is still waiting for answers neither forms the group nor is named as an initial member.
 * 7. No member forms an empty group next to one that has lost its store, which would then join it and forget the loss.
 */
export function decideFormation(view: FormationView): FormationStep {
  const kept = view.others.filter(({ status }) => status.incarnation !== view.discarded);
  const others = kept.some(({ status }) => status.isOpen) ? kept : view.others;
  const open = joinableIncarnations(
    others,
    view.expect === undefined ? view.self.status.left : view.extinct,
    view.bootstrapPeers,
  );
  const [incarnation] = open;
  if (open.length > 1) return { type: "undecided", incarnations: open };
  if (incarnation !== undefined) return { type: "follow", incarnation };
  if (view.expect === undefined || !view.self.status.canVote || view.mayExistElsewhere === true)
    return { type: "wait" };
  const { isRestoring, isHoldingBack } = view.self.status;
  if (isHoldingBack === true) return { type: "wait" };
  const leads = ({ status }: PeerStatus): boolean => status.leader !== undefined && !isDeclined(status, view.declined);
  if (view.others.some(leads)) return { type: "wait" };
  if (view.others.some((other) => restoresBefore(other, view.self))) return { type: "wait" };
  if (!isRestoring && view.knowsOfLostStore === true) return { type: "wait" };

  const free = [view.self, ...view.others.filter(({ status }) => status.role === "free" && status.canVote)].sort(
    byPeer,
  );
  if (view.expect === 1 || isRestoring) {
    // With `expect: 1` a single other member may be as new as this one.
    const isKnown =
      view.expect === 1 ? view.isDiscoveryComplete : areInitialMembersHere(view, view.expect, free.length);
    if (!isKnown) return { type: "wait" };
    const self = memberId(view.self.peer, view.self.status.storeId);
    return { type: "found", voters: [self], afterDelays: isRestoring ? 1 : 1 + CONTENDER_DELAYS * contendersOf(view) };
  }
  const answered = free.filter(({ status }) => status.isHoldingBack !== true);
  if (answered.length < view.expect) return { type: "wait" };
  // A member with a lower id that has an incarnation already may be about to name this one, so it counts too.
  const eligible = [view.self, ...view.others.filter(({ status }) => status.canVote)];
  const rank = rankOf(view.self, eligible) + view.awaited.filter((peer) => peer < view.self.peer).length;
  const initialMembers = answered.slice(0, view.expect);
  // The member that forms the group must be a voter. If it is not among the lowest IDs, it replaces the last one.
  const voters = initialMembers.includes(view.self) ? initialMembers : [...initialMembers.slice(0, -1), view.self];
  return { type: "found", voters: voters.map(({ peer, status }) => memberId(peer, status.storeId)), afterDelays: rank };
}

/**
 * Decides whether a voter starts a new group's first election. The member that formed the group does, unless only some
 * of the voters are reluctant. Then the normal voter with the lowest ID does.
 */
export function campaignsFirst(self: PeerStatus, otherVoters: readonly PeerStatus[], hasFormedGroup: boolean): boolean {
  const voters = [self, ...otherVoters];
  const normal = voters.filter(({ status }) => !status.isReluctant).sort(byPeer);
  return normal.length === 0 || normal.length === voters.length ? hasFormedGroup : normal[0] === self;
}

/**
 * Decides whether a free member may accept a genesis that names it. Its sender may have asked other addresses than this
 * member, or none, so the member needs its own answers, and none of them may show an open incarnation or a lost store.
 */
export function mayAcceptGenesis(view: FormationView): boolean {
  const { isHoldingBack, neverForms, isRestoring } = view.self.status;
  if (view.knowsOfLostStore === true && !isRestoring) return false;
  const { type } = decideFormation(view);
  return isHoldingBack !== true && neverForms !== true && type !== "follow" && type !== "undecided";
}

/**
 * Decides whether a leader may open its incarnation. A voter of another one may have opened that, or be about to, so it
 * must leave first (`shouldSetAside`).
 *
 * @param others - statuses from after this member had bound its store. See `OpeningCheck`
 */
export function mayOpen(incarnation: IncarnationId, others: readonly PeerStatus[]): boolean {
  return !others.some(({ status }) => status.role === "voter" && status.incarnation !== incarnation);
}

/**
 * Counts the members that go before this one with `expect: 1`. A member that has bound its store still counts, because
 * it is about to lead.
 */
function contendersOf({ self, others }: FormationView): number {
  return others.filter(
    ({ peer, status }) => status.canVote && (status.role === "free" ? peer < self.peer : status.role === "voter"),
  ).length;
}

/**
 * True if enough initial members are connected that they would have seen an existing group. All others wait for a
 * member with a backup, so it must not wait for an unreachable bootstrap address.
 */
function areInitialMembersHere(view: FormationView, expect: number, free: number): boolean {
  const { others, awaited, declined, isDiscoveryComplete } = view;
  const declinedCount = others.filter(({ status }) => isDeclined(status, declined)).length;
  return (isDiscoveryComplete || awaited.length === 0) && free + declinedCount >= expect;
}

/**
 * True if `self` must not form the group, because another member has a backup to restore. If both have one, the lower
 * ID goes first, unless the other has started to bind its store. A member that never votes cannot restore its backup,
 * and only blocks members that have none.
 */
export function restoresBefore({ peer, status }: PeerStatus, self: PeerStatus): boolean {
  if (!status.isRestoring || !self.status.isRestoring) return status.isRestoring;
  return status.canVote && (status.isOpen || peer < self.peer);
}

function isDeclined({ incarnation, isOpen }: MemberStatus, declined: readonly IncarnationId[]): boolean {
  return incarnation !== undefined && !isOpen && declined.includes(incarnation);
}

/**
 * Finds the open incarnations that a member could follow: none, one, or several if the bootstrap peers disagree.
 *
 * @param left - incarnations that count only if they lead to a voter again
 * @param bootstrapPeers - the peers at the bootstrap addresses
 */
export function joinableIncarnations(
  others: readonly PeerStatus[],
  left: readonly IncarnationId[],
  bootstrapPeers: readonly PeerId[],
): readonly IncarnationId[] {
  const begun = others.filter(({ status }) => status.isOpen && status.origins.length > 0);
  const open = others
    .filter(({ status }) => status.isOpen && !begun.some((later) => isSucceeded(status, later.status)))
    .filter(({ status }) => !isOutranked(status.incarnation, others, bootstrapPeers))
    .flatMap(({ peer, status: { incarnation, distance } }) =>
      incarnation === undefined ? [] : [{ peer, incarnation, distance }],
    );
  const led = open.filter(({ distance }) => distance < DISTANCE_MAX);
  const rest = open.filter(({ incarnation }) => !left.includes(incarnation));
  const all = led.length > 0 ? led : rest;
  const atBootstrap = all.filter(({ peer }) => bootstrapPeers.includes(peer));
  const named = [...new Set((atBootstrap.length > 0 ? atBootstrap : all).map(({ incarnation }) => incarnation))].sort();
  return atBootstrap.length > 0 ? named : named.slice(0, 1);
}

/**
 * True if a member of the incarnation defers to an older one that has a member here, and that does not defer in turn.
 * If the bootstrap peers lead to this incarnation, they must lead to the older one too, because the member that defers
 * may have the address of a different cluster.
 */
function isOutranked(
  incarnation: IncarnationId | undefined,
  others: readonly PeerStatus[],
  bootstrapPeers: readonly PeerId[],
): boolean {
  const atBootstrap = others.filter(({ peer }) => bootstrapPeers.includes(peer));
  const relevant = atBootstrap.some(({ status }) => status.incarnation === incarnation) ? atBootstrap : others;
  const seniorsOf = (one: IncarnationId | undefined): IncarnationId[] =>
    others.flatMap(({ status }) => (status.incarnation === one && status.precedence?.senior) || []);
  const isHere = (senior: IncarnationId): boolean => relevant.some(({ status }) => status.incarnation === senior);
  return seniorsOf(incarnation).some((senior) => isHere(senior) && seniorsOf(senior).length === 0);
}

/** What a member knows while its incarnation is not open. */
export interface ProvisionalView {
  readonly incarnation: IncarnationId;
  readonly voters: readonly MemberId[];
  readonly expect: number;
  readonly self: PeerStatus;
  readonly others: readonly PeerStatus[];
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  /** Too much time has passed since the store got its incarnation, or since a leader was last known. */
  readonly isGraceOver: boolean;
}

/**
 * Decides whether to quarantine a store whose incarnation is not open. Such an incarnation has acknowledged nothing, so
 * nothing is lost.
 *
 * - It can never open, because one of its voters has a backup to restore and declines it.
 * - Its leader sees a member with a backup to restore. Only the leader decides this, because only it knows that the
 *   opening entry has not been written; another voter may already hold that entry.
 * - A majority of its voters has another incarnation or other stores. Then it will never have a leader. If it has a
 *   leader, one such voter is enough, since it will never open.
 * - Its leader meets the leader of a better incarnation. An open one is better, then one that more voters hold, then
 *   the one with the lower id.
 * - Its leader could not open it in time, although enough members are connected to form another one, or another one is
 *   open.
 * - It has had no leader for that time, for the same reasons.
 */
export function shouldSetAside(view: ProvisionalView): boolean {
  if (view.others.some((other) => yieldsTo(other, view)) || isLost(view)) return true;
  if (view.isLeader && view.others.some((other) => isBetter(other, view))) return true;
  if (!view.isGraceOver) return false;
  if (view.hasLeader && !view.isLeader) return false;
  const elsewhere = view.others.some(
    ({ status }) =>
      status.incarnation !== undefined &&
      status.incarnation !== view.incarnation &&
      (status.isOpen || status.leader !== undefined),
  );
  if (elsewhere) return true;
  const eligible = view.others.filter(({ status }) => status.canVote && !status.isOpen);
  return eligible.length + 1 >= view.expect && !holdAll(view);
}

/**
 * True if the incarnation started with a state, from a backup or from `recover`. False for all that 0.1.0 or 0.2.0
 * created.
 */
export function startsWithState(incarnation: IncarnationId | undefined): boolean {
  return startOf(incarnation).position > 0;
}

/** True if the incarnation started with a state, and no connected member reports that it has served since. */
export function isBeingRestored(incarnation: IncarnationId, others: readonly PeerStatus[]): boolean {
  const hasServed = ({ status }: PeerStatus): boolean =>
    status.incarnation === incarnation && (status.isServing || status.position > startOf(incarnation).position);
  return startsWithState(incarnation) && !others.some(hasServed);
}

/**
 * The members that show a different incarnation to be serving: its leader, or its followers if that leader is out of
 * reach.
 */
export function servingElsewhere(incarnation: IncarnationId, others: readonly PeerStatus[]): readonly PeerStatus[] {
  const isOutOfReach = (leader: PeerId | undefined): boolean =>
    leader !== undefined && !others.some(({ peer }) => peer === leader);
  return others.filter(
    ({ status }) =>
      status.incarnation !== incarnation && (status.isServing || (status.isOpen && isOutOfReach(status.leader))),
  );
}

/**
 * The serving incarnation to which all members of a restored one that has never served give way. Never one that started
 * empty: the backup may be gone.
 */
export function servingRival(incarnation: IncarnationId, others: readonly PeerStatus[]): IncarnationId | undefined {
  if (!isBeingRestored(incarnation, others)) return undefined;
  return others.find(({ status }) => status.isServing && startsWithState(status.incarnation))?.status.incarnation;
}

/**
 * True if a restored group that has never served, and that no other member follows, has to give way to another restored
 * one. That group has more members or the lower id. This happens if its only voter was down while the others restored
 * their own backup.
 */
export function isOvertaken(incarnation: IncarnationId, others: readonly PeerStatus[]): boolean {
  const membersOf = (id: IncarnationId): number =>
    others.filter(({ status }) => status.incarnation === id && status.canVote).length;
  if (membersOf(incarnation) > 0) return false;
  return others.some(({ status: { incarnation: other, role, isOpen } }) => {
    if (other === undefined || role !== "voter" || !isOpen || !startsWithState(other)) return false;
    return membersOf(other) > 1 || other < incarnation;
  });
}

/** True if free members wait for this incarnation to open, and there is no other one. */
export function seesOtherMembers(incarnation: IncarnationId, others: readonly PeerStatus[]): boolean {
  const isElsewhere = ({ status }: PeerStatus): boolean =>
    status.incarnation !== undefined && status.incarnation !== incarnation;
  return !others.some(isElsewhere) && others.some(({ status }) => status.role === "free");
}

/** True if all other voters report that they left this incarnation. */
export function haveOthersLeft(
  { self, voters, incarnation }: { self: MemberId; voters: readonly MemberId[]; incarnation: IncarnationId },
  others: readonly PeerStatus[],
): boolean {
  const hasLeft = (voter: MemberId): boolean =>
    others.some(({ peer, status }) => peer === peerOf(voter) && status.left.includes(incarnation));
  return voters.every((voter) => voter === self || hasLeft(voter));
}

/**
 * True if the incarnation can never serve. A store never changes its incarnation and a peer never gets a previous store
 * back, so departed voters never return.
 */
function isLost({ incarnation, voters, others, isLeader }: ProvisionalView): boolean {
  const gone = others.filter(({ peer, status }) => {
    if (status.storeId === NO_STORE || !voters.some((voter) => peerOf(voter) === peer)) return false;
    if (!voters.includes(memberId(peer, status.storeId))) return true;
    return status.incarnation !== undefined && status.incarnation !== incarnation;
  });
  return isLeader ? gone.length > 0 : gone.length * 2 >= voters.length;
}

/** True if the incarnation must yield to this member's backup. */
function yieldsTo({ peer, status }: PeerStatus, { isLeader, voters }: ProvisionalView): boolean {
  return status.isRestoring && (isLeader || voters.includes(memberId(peer, status.storeId)));
}

/** True if this member leads a better incarnation than ours. */
function isBetter({ peer, status }: PeerStatus, view: ProvisionalView): boolean {
  const { incarnation, leader, isOpen } = status;
  if (incarnation === undefined || incarnation === view.incarnation || leader !== peer) return false;
  const difference = holdersOf(incarnation, view) - holdersOf(view.incarnation, view);
  return isOpen || difference > 0 || (difference === 0 && incarnation < view.incarnation);
}

/** The number of connected voters that hold the first entry of an incarnation. */
function holdersOf(incarnation: IncarnationId, { self, others }: ProvisionalView): number {
  return [self, ...others].filter(({ status }) => status.role === "voter" && status.incarnation === incarnation).length;
}

/** True if all voters hold the first entry, in which case the incarnation opens automatically. */
function holdAll(view: ProvisionalView): boolean {
  return view.voters.every((voter) =>
    [view.self, ...view.others].some(
      ({ peer, status }) => memberId(peer, status.storeId) === voter && status.incarnation === view.incarnation,
    ),
  );
}

/**
 * True if an observer can no longer follow its incarnation, while another one is open and has a leader. This applies
 * only to observers, which never vote, because a majority of voters may still return. The observer leaves only if it
 * will follow the other incarnation, because it might otherwise loop.
 */
export function isGone(
  own: MemberStatus,
  others: readonly PeerStatus[],
  bootstrapPeers: readonly PeerId[] = [],
): boolean {
  if (own.incarnation === undefined || own.distance < DISTANCE_MAX) return false;
  const [next, another] = joinableIncarnations(others, [...own.left, own.incarnation], bootstrapPeers);
  if (next === undefined || another !== undefined || next === own.incarnation) return false;
  return others.some(({ status }) => status.isOpen && status.incarnation === next && status.leader !== undefined);
}

function rankOf(self: PeerStatus, sorted: readonly PeerStatus[]): number {
  return sorted.filter(({ peer }) => peer < self.peer).length;
}

function byPeer(a: PeerStatus, b: PeerStatus): number {
  return a.peer < b.peer ? -1 : 1;
}
