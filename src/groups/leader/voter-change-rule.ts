import { LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";

/** What a leader knows about the members of its group. */
export interface MembershipView {
  readonly self: MemberId;
  readonly voters: readonly MemberId[];
  /** Learners that could be promoted now, best first. They have caught up and have been connected long enough. */
  readonly spares: readonly MemberId[];
  /** Voters that have been unresponsive for too long, or whose peer now has a different store. */
  readonly dead: ReadonlySet<MemberId>;
  /** Voters that asked to leave. */
  readonly leaving: ReadonlySet<MemberId>;
  /** Lost voters that an operator asked to remove. */
  readonly writtenOff: ReadonlySet<MemberId>;
  /** Members that answered just now, the leader included. */
  readonly heard: ReadonlySet<MemberId>;
  readonly maxVoters: number;
  /** The number of voters that a restored group needs before it serves. It grows to that number even if it is even. */
  readonly votersNeeded?: number | undefined;
  /** Undefined in a group without `require`. */
  readonly succession?: Succession | undefined;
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
}

/**
 * Decides the next change to the voters, if any. A pure function.
 *
 * 1. A voter that asked to leave is removed. The leader transfers leadership first, so it is never removed here.
 * 2. A lost voter is removed at an operator's request, even without a replacement: five voters with two dead need all three others, but three voters need only
 *    two.
 * 3. A dead voter is removed only when a learner can replace it. Failures alone never shrink a group, or a minority could gradually become a majority.
 * 4. A voter that does not satisfy `require.vote` is still alive, so its successor is added before it is removed. Without a successor it stays, because a wrong
 *    rule must not cost the quorum. If it satisfies the rule again after its successor was added, the excess voter is removed, preferably an unresponsive one.
 * 5. Voters are added up to the largest odd number that `maxVoters` and the connected members allow. An even number tolerates no more failures than the odd one
 *    below it, so learners wait until the next odd number can be reached. An odd number grows only while no voter is missing.
 * Each change needs a majority of the *new* voters to have answered just now, or it could not be committed. `LivenessCheck` checks them again before the change.
 */
export function decideMembership(view: MembershipView): MembershipChange | undefined {
  const change = leaving(view) ?? writeOff(view) ?? replacement(view) ?? resizing(view);
  return change !== undefined && isHeardByMajority(change.voters, view.heard) ? change : undefined;
}

/** The largest odd number of voters among `members`, at most `maxVoters`. */
export function votersTarget(members: number, maxVoters: number): number {
  const most = Math.min(members, maxVoters);
  return most % 2 === 1 ? most : Math.max(most - 1, 0);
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

function replacement({ self, voters, dead, spares }: MembershipView): MembershipChange | undefined {
  const [newcomer] = spares;
  if (newcomer === undefined) return undefined;
  return removal(
    voters,
    voters.find((voter) => voter !== self && dead.has(voter)),
    newcomer,
  );
}

/** Succession and growth both pass through an even number of voters, so only one of them may be in progress. */
function resizing(view: MembershipView): MembershipChange | undefined {
  const { self, voters, maxVoters, heard, succession } = view;
  const isEven = voters.length % 2 === 0;
  const others = voters.filter((voter) => voter !== self);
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
  // A leader that leaves has added one voter more on purpose, and a restored group grows to `expect` whatever `maxVoters` is.
  const isSurplus = isTooMany && !view.leaving.has(self) && view.votersNeeded === undefined;
  return isSurplus ? removal(voters, others.find((voter) => !heard.has(voter)) ?? others.at(-1)) : growth(view);
}

function growth(view: MembershipView): MembershipChange | undefined {
  const { self, voters, spares, maxVoters, leaving: asked, votersNeeded = 0 } = view;
  // A leader that wants to leave does not count itself, because another member must take over.
  const staying = voters.length - (asked.has(self) && voters.includes(self) ? 1 : 0);
  const needed = staying + spares.length >= votersNeeded ? votersNeeded : 0;
  return staying < Math.max(needed, votersTarget(staying + spares.length, maxVoters)) ? addition(view) : undefined;
}

function addition({ voters, spares, heard }: MembershipView): MembershipChange | undefined {
  const [member] = spares;
  if (member === undefined) return undefined;
  // Four voters need three alive, so a missing voter must come back or be replaced before the fourth is added.
  if (voters.length % 2 === 1 && !voters.every((voter) => heard.has(voter))) return undefined;
  return { type: "add", member, newcomer: member, voters: [...voters, member].sort() };
}

function removal(
  voters: readonly MemberId[],
  member: MemberId | undefined,
  newcomer?: MemberId,
): MembershipChange | undefined {
  if (member === undefined || voters.length === 1) return undefined;
  return { type: "remove", member, newcomer, voters: voters.filter((voter) => voter !== member) };
}

function isHeardByMajority(voters: readonly MemberId[], heard: ReadonlySet<MemberId>): boolean {
  return voters.filter((voter) => heard.has(voter)).length * 2 > voters.length;
}
