import type { Logger } from "../env/index.ts";
import type { JoinedMember } from "../groups/index.ts";
import { reportVoters, type VoterReport, type Voters } from "./voter-lookup.ts";

/** The time to read the store and to look for other members. */
const TIMEOUT_MS = 10_000;

/** What `recover` would start from, and what prevents it. */
export interface RecoveryPlan {
  readonly group: string;
  /** The commands that this member has applied. */
  readonly position: number;
  readonly voters: readonly VoterReport[];
  /** Voters that have to be connected before the group takes writes. */
  readonly votersNeeded: number;
  /** Why it would be rejected now. `peers` are the members that prevent it. */
  readonly refusal?:
    | { readonly reason: string; readonly message: string; readonly peers: readonly string[] }
    | undefined;
}

export function planRecovery(node: Voters, joined: JoinedMember): RecoveryPlan {
  const { name, member } = joined;
  const voters = reportVoters(node, joined);
  const refusal = member.formation.recovery.refusal();
  return {
    group: name,
    position: member.position,
    voters,
    votersNeeded: Math.floor(voters.length / 2) + 1,
    refusal: refusal && { ...refusal.details, message: refusal.message },
  };
}

/**
 * Recovers the group from this member's log.
 *
 * @param isForced - proceed even if no node could confirm that the other voters are gone. All other checks still apply
 * @throws MosaikError, as `Group.recover`
 */
export async function recover(
  { name, member }: JoinedMember,
  isForced: boolean,
  signal: AbortSignal,
): Promise<{ readonly group: string; readonly position: number }> {
  await member.formation.recovery.run(isForced ? "no-answer" : "none", TIMEOUT_MS, signal);
  // The new history starts at a much higher position, and the operator wants to know how much of the old one was kept.
  return { group: name, position: member.raftNode?.replica.origins.at(-1)?.position ?? member.position };
}

/**
 * Runs a step of `mosaik recover` for a client that has reached this node over the network, and is authorized.
 *
 * @throws as `recover`
 */
export async function performRemoteRecovery(
  node: Voters & { readonly logger: Logger },
  joined: JoinedMember,
  step: "plan" | "run" | "force",
  signal: AbortSignal,
): Promise<object> {
  if (step === "plan") return { plan: planRecovery(node, joined) };
  node.logger.info({ group: joined.name, isForced: step === "force" }, "an operator on the network requested: recover");
  return recover(joined, step === "force", signal);
}
