import { LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { peerOf } from "../log/member-id.ts";

/** No `expect` lowers the floor below this, because fewer voters survive no failure. */
export const FLOOR_MIN = 3;

/** What a leader knows about the members of its group. */
export interface MembershipView {
  readonly self: MemberId;
  readonly voters: readonly MemberId[];
  /** Learners that could be promoted now, best first. They have caught up and have been connected long enough. */
  readonly promotable: readonly MemberId[];
  /** Voters that have been unresponsive for too long, or whose peer now has a different store. */
  readonly dead: ReadonlySet<MemberId>;
  /** Voters that asked to leave. */
  readonly leaving: ReadonlySet<MemberId>;
  /** Lost voters that an operator asked to remove. */
  readonly writtenOff: ReadonlySet<MemberId>;
  /** Members that answered just now, the leader included. */
  readonly heard: ReadonlySet<MemberId>;
  readonly maxVoters: number;
  /** Failures and closes shrink the group to this many voters, and no further. See `floorOf`. */
  readonly floor: number;
  /** Members without a disk. */
  readonly volatile: ReadonlySet<MemberId>;
  /** The group cannot serve until it has more voters, so they need no disk. */
  readonly takesAnyVoter?: boolean;
  /** Undefined unless a voter is closing or has closed. */
  readonly closes?: Closes | undefined;
  /** The first pods that are closing or have closed, and keep their votes. They are not among `closes`. */
  readonly keptPods?: readonly MemberId[];
  /** The number of voters that a restored group needs before it serves. It grows to that number even if it is even. */
  readonly votersNeeded?: number | undefined;
  /** Undefined in a group without `require`. */
  readonly succession?: Succession | undefined;
  /** `VoteSwapper` has added a voter, and is about to remove one. */
  readonly isSwapping?: boolean;
}

/** What a leader needs to move the votes of members that close. */
export interface Closes {
  /** Voters that are closing or have closed. The leader may be one of them. */
  readonly closing: ReadonlySet<MemberId>;
  /** The `closing` voters that started so long ago that all members which close together with them are known. */
  readonly due: ReadonlySet<MemberId>;
  /**
   * Learners that stay and have caught up, best first. Unlike `promotable`, they need not have been connected for long.
   */
  readonly successors: readonly MemberId[];
  /** Members that stay and may lead. */
  readonly nextLeaders: ReadonlySet<MemberId>;
}

/** What a leader needs to replace voters that have lost the role `vote`. */
export interface Succession {
  /** Voters that the leader's rule rejects. The leader may be one of them. */
  readonly unfit: ReadonlySet<MemberId>;
  /** The number of voters before a successor was added. */
  readonly votersBefore: number;
  /** True if this leader has seen an odd number of voters. Otherwise `votersBefore` is a guess. */
  readonly isOwn?: boolean;
}

/** A change that adds or removes one voter. */
export interface MembershipChange {
  readonly type: "add" | "remove";
  readonly member: MemberId;
  /** The new voter, or the learner that will replace the removed one. Undefined if no replacement is needed. */
  readonly newcomer: MemberId | undefined;
  readonly voters: readonly MemberId[];
  /** The change moves the vote of a member that is closing, so it cannot wait for missing voters. */
  readonly isUrgent?: boolean;
  /** Set for the steps of a swap: the voter whose vote goes to a member with a better claim. */
  readonly displaced?: MemberId;
}

/**
 * Decides the next change to the voters, if any. A pure function.
 *
 * 1. A voter that asked to leave is removed. The leader transfers leadership first, so it is never removed here.
 * 2. A lost voter is removed at an operator's request, even without a replacement: five voters with two dead need all
 *    three others, but three voters need only two.
 * 3. A dead voter is removed if a learner can replace it, or if the group is above its floor. At the floor, failures
 *    never shrink a group.
 * 4. A voter that closes gives up its vote above the floor. At the floor, its successor is added first. If no member
 *    stays, nothing changes. The first pods of a StatefulSet keep their votes (`podsKeepingVotes`).
 * 5. A voter that does not satisfy `require.vote` is still alive, so its successor is added before it is removed.
 *    Without a successor it stays, because a wrong rule must not cost the quorum. If it satisfies the rule again after
 *    its successor was added, the excess voter is removed, preferably an unresponsive one.
 * 6. Voters are added up to the largest odd number that `maxVoters` and the connected members allow. An even number
 *    tolerates no more failures than the odd one below it, so learners wait until the next odd number can be reached.
 *    An odd number grows only while no voter is missing. Each change needs a majority of the *new* voters to have
 *    answered just now, or it could not be committed. `LivenessCheck` checks them again before the change.
 */
export function decideMembership(view: MembershipView): MembershipChange | undefined {
  const change = leaving(view) ?? writeOff(view) ?? (isWaitingForCloses(view) ? undefined : upkeep(view));
  return change !== undefined && isHeardByMajority(change.voters, view.heard) ? change : undefined;
}

/**
 * The number of voters below which a group shrinks only on request.
 *
 * @param expect - the highest among the voters
 */
export function floorOf(expect: number, maxVoters: number): number {
  return Math.min(Math.max(FLOOR_MIN, expect), maxVoters);
}

/** What decides whether a member without a disk may vote. */
export type DiskView = Pick<MembershipView, "voters" | "floor" | "volatile" | "takesAnyVoter">;

/**
 * The learners that may be added one after another, those with a disk first. In a group on disk, a member without one
 * gets a vote only below the floor, and only if most voters remain on disk.
 */
export function addable(view: DiskView, learners: readonly MemberId[]): readonly MemberId[] {
  const { voters, floor, volatile } = view;
  const taken = learners.filter((member) => !volatile.has(member));
  const isStrict = requiresDisks(view);
  for (const member of learners.filter((one) => volatile.has(one))) {
    const after = [...voters, ...taken, member];
    if (!isStrict || (after.length <= floor && isOnDisk(after, volatile))) taken.push(member);
  }
  return taken;
}

/**
 * True if the learner may get the vote of a voter that is dead. In a group on disk, a member without one never replaces
 * a voter that has one.
 */
export function mayReplace(view: DiskView, voter: MemberId, learner: MemberId): boolean {
  if (!view.volatile.has(learner) || !requiresDisks(view)) return true;
  return view.volatile.has(voter) && view.voters.length <= view.floor;
}

/** The largest odd number of voters among `members`, at most `maxVoters`. A floor of four is the only even target. */
export function votersTarget(members: number, maxVoters: number, floor = FLOOR_MIN): number {
  const most = Math.min(members, maxVoters);
  return most % 2 === 1 || (most === floor && floor > FLOOR_MIN) ? most : Math.max(most - 1, 0);
}

function leaving({ self, voters, leaving: asked }: MembershipView): MembershipChange | undefined {
  return removal(
    voters,
    voters.find((voter) => voter !== self && asked.has(voter)),
  );
}

function writeOff({ self, voters, writtenOff }: MembershipView): MembershipChange | undefined {
  return removal(
    voters,
    voters.find((voter) => voter !== self && writtenOff.has(voter)),
  );
}

/**
 * True until it is known which members close together, and while all of them do. Any majority of the same voters then
 * brings the group back.
 */
function isWaitingForCloses(view: MembershipView): boolean {
  const { voters, heard, closes, keptPods = [] } = view;
  if (closes === undefined) return false;
  // The first pods may be the only ones to return, so the others give up their votes until those are a majority. No
  // change can save the quorum after that.
  if (keptPods.length > 0) return closes.due.size === 0 || keptPods.length * 2 > voters.length;
  const isStaying = (voter: MemberId): boolean =>
    heard.has(voter) && !closes.closing.has(voter) && !view.leaving.has(voter);
  return closes.due.size === 0 || !(voters.some(isStaying) || addable(view, closes.successors).length > 0);
}

/**
 * Below the floor, an addition comes first. Otherwise a group with two dead voters would remove both for the same
 * learner.
 */
function upkeep(view: MembershipView): MembershipChange | undefined {
  if (view.voters.length < view.floor) return resizing(view) ?? replacement(view);
  return replacement(view) ?? shrinking(view, view.dead) ?? handover(view) ?? resizing(view);
}

function replacement(view: MembershipView): MembershipChange | undefined {
  const { self, voters, dead, promotable, volatile } = view;
  const gone = voters.filter((voter) => voter !== self && dead.has(voter));
  if (gone.length === 0) return undefined;
  for (const newcomer of promotable.toSorted((a, b) => Number(volatile.has(a)) - Number(volatile.has(b)))) {
    const former = voterOfPeer(voters, newcomer);
    const voter = gone.find((one) => (former ?? one) === one && mayReplace(view, one, newcomer));
    if (voter !== undefined) return removal(voters, voter, newcomer);
  }
  return undefined;
}

/** Removes one of these voters if the group is above its floor, a missing one first. A group on disk stays on disk. */
function shrinking(view: MembershipView, unwanted: ReadonlySet<MemberId>): MembershipChange | undefined {
  const { self, voters, floor, heard, volatile } = view;
  if (voters.length <= floor) return undefined;
  const isHarmless = ({ voters: after }: MembershipChange): boolean =>
    isHeardByMajority(after, heard) && (isOnDisk(after, volatile) || !isOnDisk(voters, volatile));
  return voters
    .filter((voter) => voter !== self && unwanted.has(voter))
    .sort((a, b) => Number(heard.has(a)) - Number(heard.has(b)))
    .map((voter) => removal(voters, voter))
    .find((change) => change !== undefined && isHarmless(change));
}

/**
 * The next step in moving the votes of members that close. The leader cannot remove itself, so it needs a voter that
 * will do that as the next leader. It adds no other successor for itself.
 */
function handover(view: MembershipView): MembershipChange | undefined {
  const { self, voters, heard, closes } = view;
  if (closes === undefined) return undefined;
  const { due, nextLeaders } = closes;
  const removed = shrinking(view, due);
  if (removed !== undefined) return { ...removed, isUrgent: true };
  if (voters.length > LIMITS.votersMax) return undefined;
  const successors = addable(view, withoutVote(voters, closes.successors));
  const needsNextLeader = closes.closing.has(self) && !voters.some((voter) => nextLeaders.has(voter));
  const nextLeader = needsNextLeader ? successors.find((member) => nextLeaders.has(member)) : undefined;
  // At the floor, a voter that has already exited is replaced once it counts as dead.
  const isOtherDue = voters.some((voter) => voter !== self && due.has(voter) && heard.has(voter));
  const member = isOtherDue ? (nextLeader ?? successors[0]) : due.has(self) ? nextLeader : undefined;
  return member && { ...added(voters, member), isUrgent: true };
}

/** Succession and growth both pass through an even number of voters, so only one of them may be in progress. */
function resizing(view: MembershipView): MembershipChange | undefined {
  const { self, voters, maxVoters, heard, succession } = view;
  const isEven = voters.length % 2 === 0;
  const others = voters.filter((voter) => voter !== self && view.keptPods?.includes(voter) !== true);
  if (succession !== undefined && succession.unfit.size > 0) {
    if (!isEven) return addition(view);
    // An unfit leader transfers leadership first, and the next leader removes it.
    const unfit =
      succession.unfit.has(self) && !succession.isOwn ? undefined : others.find((voter) => succession.unfit.has(voter));
    return voters.length > succession.votersBefore ? removal(voters, unfit) : growth(view);
  }
  // A successor was added, and then the voter that it was to replace satisfied the rule again.
  const isTooMany =
    voters.length > LIMITS.votersMax || (succession !== undefined && isEven && voters.length > maxVoters);
  // A voter that leaves or closes gets one voter more on purpose, and a restored group grows to `expect` whatever
  // `maxVoters` is.
  const isPlanned = view.leaving.has(self) || view.closes !== undefined || view.votersNeeded !== undefined;
  const isSurplus = isTooMany && !isPlanned && view.isSwapping !== true;
  return isSurplus ? removal(voters, others.find((voter) => !heard.has(voter)) ?? others.at(-1)) : growth(view);
}

function growth(view: MembershipView): MembershipChange | undefined {
  const { self, voters, maxVoters, floor, leaving: asked, votersNeeded = 0, closes } = view;
  // A leader that wants to leave does not count itself, because another member must take over.
  const staying = voters.length - (asked.has(self) && voters.includes(self) ? 1 : 0);
  const closing = voters.length >= floor ? (closes?.closing.size ?? 0) : 0;
  const members = staying + addable(view, withoutVote(voters, view.promotable)).length - closing;
  const needed = members >= votersNeeded ? votersNeeded : 0;
  return staying < Math.max(needed, votersTarget(members, maxVoters, floor)) ? addition(view) : undefined;
}

function addition(view: MembershipView): MembershipChange | undefined {
  const { voters, promotable, heard } = view;
  const [member] = addable(view, withoutVote(voters, promotable));
  if (member === undefined) return undefined;
  // Four voters need three alive, so a missing voter must come back or be replaced before the fourth is added.
  if (voters.length % 2 === 1 && !voters.every((voter) => heard.has(voter))) return undefined;
  return added(voters, member);
}

function added(voters: readonly MemberId[], member: MemberId): MembershipChange {
  return { type: "add", member, newcomer: member, voters: [...voters, member].sort() };
}

/** Leaves out learners whose previous store is still a voter, because no peer may have two votes. */
function withoutVote(voters: readonly MemberId[], learners: readonly MemberId[]): readonly MemberId[] {
  return learners.filter((member) => voterOfPeer(voters, member) === undefined);
}

function voterOfPeer(voters: readonly MemberId[], member: MemberId): MemberId | undefined {
  return voters.find((voter) => peerOf(voter) === peerOf(member));
}

function requiresDisks({ voters, volatile, takesAnyVoter }: DiskView): boolean {
  return takesAnyVoter !== true && isOnDisk(voters, volatile);
}

function isOnDisk(voters: readonly MemberId[], volatile: ReadonlySet<MemberId>): boolean {
  return voters.filter((voter) => !volatile.has(voter)).length * 2 > voters.length;
}

function removal(
  voters: readonly MemberId[],
  member: MemberId | undefined,
  newcomer?: MemberId,
): MembershipChange | undefined {
  if (member === undefined || voters.length === 1) return undefined;
  return { type: "remove", member, newcomer, voters: voters.filter((voter) => voter !== member) };
}

export function isHeardByMajority(voters: readonly MemberId[], heard: ReadonlySet<MemberId>): boolean {
  return voters.filter((voter) => heard.has(voter)).length * 2 > voters.length;
}
