import { MosaikError } from "../../env/index.ts";
import { listTimers } from "../../groups/index.ts";
import { REFUSAL, type TimersRequest } from "../frames.ts";
import {
  checkRole,
  findProvedGroup,
  type InspectorLink,
  type ReadableNode,
  ReadRefusal,
} from "./answer-collection-read.ts";

/** The wait for a leader. A client allows three seconds for the whole read. */
const SYNC_MS = 2_000;

/**
 * Lists a group's timers for an inspector, which needs the same credentials as for a collection.
 *
 * @throws ReadRefusal; the reason of `signal`
 */
export async function timersFor(
  { link, shown }: InspectorLink,
  { group, proof, prefix, limit, isCurrent }: TimersRequest,
  node: Omit<ReadableNode, "read">,
  signal: AbortSignal,
): Promise<Iterable<string>> {
  const joined = findProvedGroup(link, { group, proof }, node);
  await checkRole(joined, "member", shown, node);
  const env = { clock: node.clock, after: node.scope.after.bind(node.scope) };
  const query = { prefix, limit, consistency: isCurrent ? "strong" : "weak", timeoutMs: SYNC_MS, signal } as const;
  const listed = await listTimers(joined.member, env, query).catch((error: unknown) => {
    signal.throwIfAborted();
    throw MosaikError.is(error) ? new ReadRefusal(REFUSAL.notCurrent, error.message) : error;
  });
  // The inspector may have been revoked during the wait.
  await checkRole(joined, "member", shown, node);
  if (listed === undefined) throw new ReadRefusal(REFUSAL.noTimers, "its state machine has no `onTimer`");
  return [JSON.stringify({ version: 1, ...listed })];
}
