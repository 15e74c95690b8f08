import { MosaikError, type RemoveRefusal } from "../env/index.ts";
import type { JoinedMember } from "../groups/index.ts";
import { OperatorError, type TaskLimit } from "./messages.ts";
import { findVoter, nameOf, reportVoters, type VoterReport, type Voters } from "./voter-lookup.ts";

/** A new leader and a process that was killed a moment ago take this long until the voter counts as lost. */
const TIMEOUT_MS = 15_000;

/** What `remove` would do, as this node sees the group. */
export interface RemovalPlan {
  readonly group: string;
  /** The voter that would lose its vote. */
  readonly voter: VoterReport;
  readonly voters: readonly VoterReport[];
  /** Why it would be rejected now. */
  readonly refusal: string | undefined;
}

/** @throws OperatorError */
export function planRemoval(node: Voters, joined: JoinedMember, text: string): RemovalPlan {
  const voters = reportVoters(node, joined);
  const voter = findVoter(voters, text);
  return { group: joined.name, voter, voters, refusal: refusalOf(joined, voters, voter) };
}

/**
 * Asks the leader to remove a permanently lost voter.
 *
 * @returns the removed voter, and those that are left
 * @throws OperatorError
 */
export async function remove(
  node: Voters,
  joined: JoinedMember,
  text: string,
  { timeoutMs, signal }: TaskLimit,
): Promise<Omit<RemovalPlan, "refusal">> {
  const { voter, refusal } = planRemoval(node, joined, text);
  const { name, member } = joined;
  if (refusal !== undefined) throw new OperatorError("refused", refusal);
  const limitMs = Math.max(timeoutMs, TIMEOUT_MS);
  try {
    await member.voterRemoval.run(voter.id, limitMs, signal);
  } catch (cause) {
    if (MosaikError.is(cause, "remove-refused")) {
      const { reason, waitMs } = cause.details;
      throw new OperatorError("refused", TEXTS[reason](nameOf(voter), name, Math.ceil(waitMs / 1_000)));
    }
    if (!MosaikError.is(cause, "group-offline") || cause.outcome === "not-applied") throw cause;
    const late = `the removal of ${nameOf(voter)} was requested but did not complete within ${limitMs / 1_000} s`;
    throw new OperatorError("no-answer", `${late}: check the voters with \`mosaik status\``, "unknown");
  }
  return { group: name, voter, voters: reportVoters(node, joined) };
}

/** Why this node would not even ask the leader. */
function refusalOf(
  { name, member }: JoinedMember,
  voters: readonly VoterReport[],
  { id, isConnected, ...voter }: VoterReport,
): string | undefined {
  const who = nameOf({ id, ...voter });
  if (voters.length === 1) return TEXTS["last-voter"](who, name, 0);
  // An election ends within seconds, so the removal waits for it.
  if (member.leader === undefined && member.raftNode?.seesQuorum !== true) {
    return `group \`${name}\` has no leader, so no voter can be removed: restart a lost voter, or see \`mosaik recover\``;
  }
  if (!isConnected) return undefined;
  const others = voters.filter((other) => other.id !== id);
  const isMajority = others.filter((other) => other.isConnected).length * 2 > others.length;
  return TEXTS[isMajority ? "answers" : "needed"](who, name, 0);
}

/** A sentence for each refusal: the reason, and the next step. */
const TEXTS: Readonly<Record<RemoveRefusal, (who: string, group: string, seconds: number) => string>> = {
  answers: (who) =>
    `${who} is still reachable, and only a dead voter can be removed: stop it first, or run \`mosaik leave\` on it`,
  "heard-lately": (who, _group, seconds) =>
    `${who} was reachable a moment ago and may come back: if it stays down, try again in ${seconds} s`,
  needed: (who) =>
    `${who} is still reachable, and the group would lose its quorum without it: restart or replace the lost voters`,
  "no-voter": (who, group) =>
    `${who} is no longer a voter of group \`${group}\`: check the voters with \`mosaik status\``,
  "last-voter": (who, group) => `${who} is the last voter of group \`${group}\`: start another node before removing it`,
};
