import { withTimeout } from "../../env/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { type Currency, EXPORT_WAIT_MS, exportState } from "../formation/state-export.ts";
import type { GroupMember } from "./group-member.ts";
import type { Precedence } from "./precedence.ts";
import { waitUntilCurrent } from "./wait-until-current.ts";

/**
 * A group that was just joined usually forms within this time. Without the wait, a service that keeps adding groups
 * could never save them all.
 */
const FORMING_WAIT_MS = 5_000;

/**
 * Yields a backup of a member's state. With a leader, this first waits briefly for all acknowledged writes, because
 * even the leader's replica may lack one.
 */
export async function* exportMember(
  member: Pick<GroupMember, "conditions" | "isLeader" | "leader" | "raftNode" | "reads" | "sendSoon">,
  context: MemberContext,
  precedence: Pick<Precedence, "isOutranked">,
  signal: AbortSignal | undefined,
): ReturnType<typeof exportState> {
  const hasFormed = (): true | undefined => member.raftNode?.isOpen || member.raftNode?.isOnline || undefined;
  if (hasFormed() === undefined) {
    const limit = { timeoutMs: FORMING_WAIT_MS, signal };
    // If the member closes or the time runs out, `exportState` reports that there is no state.
    await withTimeout(context.env, limit, (limited) => member.conditions.until(hasFormed, limited)).catch(() => {});
    signal?.throwIfAborted();
  }
  const currency = await checkCurrency(member, context, precedence, signal);
  return yield* exportState(context, member.raftNode, currency, signal);
}

export async function checkCurrency(
  member: Pick<GroupMember, "isLeader" | "leader" | "raftNode" | "reads" | "sendSoon">,
  context: MemberContext,
  precedence: Pick<Precedence, "isOutranked">,
  signal: AbortSignal | undefined,
): Promise<Currency> {
  // A member that is still catching up knows of a leader, but cannot ask it yet.
  let currency: Currency = member.leader === undefined ? "unasked" : "unconfirmed";
  // The leader of an outranked group knows nothing of the writes in the real one.
  if (member.leader !== undefined && member.raftNode?.isOpen === true && !precedence.isOutranked) {
    const deadlineUs = context.env.clock.monotonicUs() + EXPORT_WAIT_MS * 1_000;
    member.sendSoon();
    currency = (await waitUntilCurrent(member.reads, deadlineUs, signal)) ? "confirmed" : "unconfirmed";
    signal?.throwIfAborted();
  }
  // A lone leader opens its group for the first command, so until then it has acknowledged nothing.
  const isProvisional = member.raftNode?.isOpen === false && member.raftNode.voters.length === 1;
  if (isProvisional && member.isLeader && !precedence.isOutranked) currency = "confirmed";
  return currency;
}
