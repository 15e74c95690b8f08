import { MosaikError } from "../../env/index.ts";
import type { JoinedMember } from "../../groups/index.ts";
import { REFUSAL, type RecoveryRequest } from "../frames.ts";
import {
  checkRole,
  findProvedGroup,
  type InspectorLink,
  type ReadableNode,
  ReadRefusal,
} from "./answer-collection-read.ts";

export interface RecoverableNode extends Omit<ReadableNode, "read"> {
  /**
   * Runs a step of `mosaik recover`, and returns its result as plain JSON.
   *
   * @throws MosaikError
   */
  readonly recover: (joined: JoinedMember, step: RecoveryRequest["step"], signal: AbortSignal) => Promise<object>;
}

/**
 * Plans or runs the recovery of an in-memory member, which has no data directory through which an operator could reach
 * it. The client must satisfy `require.write`, like a node that removes a voter, and `require.vote`, like a node that
 * calls `recover`.
 *
 * @returns the document
 * @throws ReadRefusal; the reason of `signal`
 */
export async function recoverFor(
  { link, shown }: InspectorLink,
  request: RecoveryRequest,
  node: RecoverableNode,
  signal: AbortSignal,
): Promise<Iterable<string>> {
  const joined = findProvedGroup(link, request, node);
  for (const role of ["member", "write", "vote"] as const) await checkRole(joined, role, shown, node);
  if (joined.member.isOnDisk) throw new ReadRefusal(REFUSAL.onDisk, "the group keeps its data on disk");
  try {
    return [JSON.stringify({ version: 1, ...(await node.recover(joined, request.step, signal)) })];
  } catch (cause) {
    signal.throwIfAborted();
    if (!MosaikError.is(cause)) throw cause;
    const { code, message, outcome = request.step === "plan" ? "not-applied" : "unknown" } = cause;
    return [JSON.stringify({ version: 1, error: { code, message, outcome } })];
  }
}
