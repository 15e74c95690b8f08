import { LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";

/** What a leader knows about the members of its group. */
export interface MembershipView {
  readonly self: MemberId;
  readonly voters: readonly MemberId[];
  /** Readers that could vote at once, the best first. They are caught up, and were connected for long enough. */
  readonly spares: readonly MemberId[];
  /** Voters that were silent for too long, or whose peer has another store now. */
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
  /** Voters that the leader's rule refuses. The leader may be one of them. */
  readonly unfit: ReadonlySet<MemberId>;
  /** The number of voters before a successor was added. */
  readonly votersBefore: number;
  /** True if this leader has seen an odd number of voters. Otherwise `votersBefore` is a guess. */
  readonly isOwn?: boolean;
}

/** A change of the voters by one member. */
export interface MembershipChange {
  readonly type: "add" | "remove";
  readonly member: MemberId;
  /** The new voter, or the spare that will replace the removed one. Undefined if nobody has to. */
  readonly newcomer: MemberId | undefined;
  readonly voters: readonly MemberId[];
}

/**
 * Decides the next change of the voters, if there is one. A pure function.
 *
 * 1. A voter that asked to leave is removed. The leader itself hands over first, so it is never removed here.
 * 2. A lost voter is removed if an operator asks for it, also without a spare: of five voters with two dead all others are needed, of three only two.
 * 3. A dead voter is removed only when a spare can replace it. Failures alone never shrink a group, or a minority would become its own majority step by
 *    step.
 * 4. A voter that does not fit `require.vote` is alive, so its successor is added first, and then it is removed. Without a successor it stays: a wrong
 *    rule must not cost the quorum. If it fits again after its successor was added, one voter that is too many is removed, a silent one first.
 * 5. Voters are added up to the largest odd number that `maxVoters` and the connected members allow. An even number survives no more failures than the odd
 *    one below it, so spares wait for the next odd number. From an odd number voters are added only while none is missing.
 *
 * Each change needs a majority of the *new* voters that answered just now, or it could not be committed. `RollCall` asks them once more before the change.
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

/** Succession and growth both pass through an even number of voters, so only one of them may be under way. */
function resizing(view: MembershipView): MembershipChange | undefined {
  const { self, voters, maxVoters, heard, succession } = view;
  const isEven = voters.length % 2 === 0;
  const others = voters.filter((voter) => voter !== self);
  if (succession !== undefined && succession.unfit.size > 0) {
    if (!isEven) return addition(view);
    // An unfit leader hands over first, and the next leader removes it.
    const unfit =
      succession.unfit.has(self) && !succession.isOwn ? undefined : others.find((voter) => succession.unfit.has(voter));
    return voters.length > succession.votersBefore ? removal(voters, unfit) : growth(view);
  }
  // A successor was added, and then the voter that it was to replace fitted again.
  const isTooMany =
    voters.length > LIMITS.votersMax || (succession !== undefined && isEven && voters.length > maxVoters);
  // A leader that leaves has added one voter more on purpose, and a restored group grows to `expect` whatever `maxVoters` is.
  const isSurplus = isTooMany && !view.leaving.has(self) && view.votersNeeded === undefined;
  return isSurplus ? removal(voters, others.find((voter) => !heard.has(voter)) ?? others.at(-1)) : growth(view);
}

function growth(view: MembershipView): MembershipChange | undefined {
  const { self, voters, spares, maxVoters, leaving: asked, votersNeeded = 0 } = view;
  // A leader that wants to leave does not count itself, since another member must take over.
  const staying = voters.length - (asked.has(self) && voters.includes(self) ? 1 : 0);
  const needed = staying + spares.length >= votersNeeded ? votersNeeded : 0;
  return staying < Math.max(needed, votersTarget(staying + spares.length, maxVoters)) ? addition(view) : undefined;
}

function addition({ voters, spares, heard }: MembershipView): MembershipChange | undefined {
  const [member] = spares;
  if (member === undefined) return undefined;
  // Of four voters three must live. So a missing voter comes back or is replaced before the fourth one is added.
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
