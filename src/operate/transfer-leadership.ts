import { MosaikError } from "../env/index.ts";
import type { JoinedMember } from "../groups/index.ts";
import { OperatorError, type TaskLimit } from "./messages.ts";
import { findVoter, nameOf, reportVoters, type VoterReport, type Voters } from "./voter-lookup.ts";

const TIMEOUT_MS = 10_000;

/**
 * Transfers leadership to a voter, by default the one with the longest log.
 *
 * @returns the new leader
 * @throws OperatorError
 */
export async function lead(
  node: Voters,
  joined: JoinedMember,
  to: string | undefined,
  { timeoutMs, signal }: TaskLimit,
): Promise<{ readonly group: string; readonly leader: VoterReport | undefined }> {
  const { name, member } = joined;
  const voters = reportVoters(node, joined);
  const target = to === undefined ? undefined : findVoter(voters, to);
  const before = member.leader;
  if (before === undefined)
    throw new OperatorError("no-leader", `group \`${name}\` has no leader, so leadership cannot be transferred`);
  if (target?.id !== before) checkTarget(joined, voters, target);
  const waitMs = Math.max(timeoutMs, TIMEOUT_MS);
  try {
    await member.leaveProtocol.transfer(target?.id, waitMs, signal);
  } catch (cause) {
    // If the request never reached the leader, the cause has the reason.
    if (!MosaikError.is(cause, "group-offline") || cause.outcome === "not-applied") throw cause;
    const text = `the leadership transfer was requested but did not complete within ${waitMs / 1_000} s`;
    throw new OperatorError("no-answer", text, "unknown");
  }
  return { group: name, leader: reportVoters(node, joined).find(({ id }) => id === member.leader) };
}

/**
 * Rejects a transfer that the leader would silently ignore.
 *
 * @throws OperatorError
 */
function checkTarget(
  { name, member }: JoinedMember,
  voters: readonly VoterReport[],
  target: VoterReport | undefined,
): void {
  const refuse = (reason: string): OperatorError => new OperatorError("refused", reason);
  // An observer connects to a few members only, so a voter without a connection may be well. The leader knows.
  const isObserver = !member.status().canVote;
  if (target === undefined) {
    if (isObserver || voters.some(({ id, isConnected }) => isConnected && id !== member.leader)) return;
    throw refuse(`no other voter of group \`${name}\` is connected`);
  }
  if (!target.isConnected && !isObserver) throw refuse(`${nameOf(target)} does not answer, so it cannot lead`);
  const status = target.isThisNode ? member.status() : member.connections.get(target.id)?.status;
  if (status?.neverLeads === true) throw refuse(`${nameOf(target)} joined with \`leadership: "never"\``);
}
