import { type GroupRegistry, isClosedByApplication, type JoinedMember } from "../groups/index.ts";
import type { UniqueId } from "../identity/index.ts";
import {
  backUp,
  checkBackupClient,
  completeBackup,
  controlOutbox,
  type DeliveryMarks,
  listForBackup,
  type OutboxRequest,
  readRevision,
} from "./backup.ts";
import { leave, planLeave } from "./leave.ts";
import { OperatorError, type OperatorRequest } from "./messages.ts";
import { planRecovery, recover } from "./recover.ts";
import { planRemoval, remove } from "./remove-voter.ts";
import { findForRestore } from "./restore.ts";
import { sqlEndpointOf } from "./sql-endpoint.ts";
import { lead } from "./transfer-leadership.ts";
import type { Voters } from "./voter-lookup.ts";

/** The parts of a node that operators change. */
export interface OperatedNode extends Voters {
  readonly networkId: UniqueId;
  readonly groups: GroupRegistry;
  readonly networkName: string;
  readonly clock: { nowMs(): number };
  readonly collections: {
    controlOutbox(group: UniqueId, request: OutboxRequest, signal: AbortSignal): Promise<DeliveryMarks>;
    positionBeforeRenewals(group: UniqueId, position: number): number;
  };
}

/**
 * Does what an operator asks. Yields the bytes of the answer, and returns its result.
 *
 * @throws OperatorError, MosaikError
 */
export async function* performTask(
  node: OperatedNode,
  request: OperatorRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, object, void> {
  const { task, group, node: voter, isForced = false, timeoutMs = 0, body = "" } = request;
  if (task === "find-for-restore") return findForRestore(node, group);
  if (task === "list-groups") return listForBackup(node);
  if (task === "plan-leave") return planLeave(node);
  if (task === "leave") return leave(node, { timeoutMs, signal });
  const joined = findGroup(node, group);
  switch (task) {
    case "backup":
    case "read-revision":
    case "control-outbox":
      return yield* performBackupStep(node, joined, request, signal);
    case "complete-backup":
      completeBackup(node, joined, request.hasConflict);
      return { group };
    case "read-sql":
    case "write-sql":
      return yield* runSql(joined, body, task === "read-sql");
    case "lead":
      return lead(node, joined, voter, { timeoutMs, signal });
    case "plan-recovery":
      return planRecovery(node, joined);
    case "recover":
      return recover(joined, isForced, signal);
    case "plan-removal":
      return planRemoval(node, joined, voter ?? "");
    case "remove":
      return remove(node, joined, voter ?? "", { timeoutMs, signal });
  }
}

/**
 * A group that closes meanwhile can fail a step in many ways, so all of them become `no-group`, as if it had closed a
 * moment earlier.
 */
async function* performBackupStep(
  node: OperatedNode,
  joined: JoinedMember,
  { task, outbox, intervalMs = 0, knowsEmits }: OperatorRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, object, void> {
  try {
    if (task === "read-revision") return { revision: await readRevision(node, joined, intervalMs, signal) };
    if (task === "control-outbox") return await controlOutbox(node, joined, outbox, signal);
    checkBackupClient(joined, knowsEmits);
    return yield* backUp(joined, signal);
  } catch (cause) {
    if (!isClosedByApplication(joined.member, node.groups.members)) throw cause;
    throw new OperatorError("no-group", `this node has closed group \`${joined.name}\``);
  }
}

/** @throws OperatorError */
function findGroup({ groups }: OperatedNode, name: string): JoinedMember {
  const { members } = groups;
  const joined = members.find((one) => one.name === name);
  if (joined !== undefined) return joined;
  const names = members.map((one) => `\`${one.name}\``).join(", ");
  const those = names === "" ? "it has joined none" : `it has joined ${names}`;
  throw new OperatorError("no-group", `this node is not a member of group \`${name}\`: ${those}`);
}

async function* runSql(
  { name, member }: JoinedMember,
  body: string,
  isReadOnly: boolean,
): AsyncGenerator<Uint8Array, object, void> {
  const endpoint = sqlEndpointOf(member);
  if (endpoint === undefined) throw new OperatorError("no-database", `group \`${name}\` is not a SQLite database`);
  const { status, text } = await endpoint.serve({ path: "pipeline", body, caller: "operator", isReadOnly });
  yield Buffer.from(text);
  return { status };
}
