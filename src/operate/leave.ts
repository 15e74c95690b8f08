import { deferred, MosaikError } from "../env/index.ts";
import type { JoinedMember } from "../groups/index.ts";
import { OperatorError, type TaskLimit } from "./messages.ts";
import type { OperatedNode } from "./perform-task.ts";
import { nameOf, reportVoters, type VoterReport } from "./voter-lookup.ts";

/** Allows for a leadership transfer, an election and the removal. */
const TIMEOUT_MS = 15_000;

/** What leaving means for one group. */
export interface GroupDeparture {
  readonly group: string;
  /** The voters other than this node. */
  readonly voters: readonly VoterReport[];
  /** Why this node cannot leave the group now. */
  readonly refusal: string | undefined;
}

/** What `leave` would do, as this node sees its groups. */
export interface LeavePlan {
  readonly network: string;
  readonly groups: readonly GroupDeparture[];
  /**
   * The ids of the groups that the node has on disk but has not joined, and so cannot leave. Missing if
   * there are none.
   */
  readonly unjoinedStores?: readonly string[];
}

export function planLeave(node: OperatedNode): LeavePlan {
  const groups = openMembersOf(node).map((joined) => {
    const voters = reportVoters(node, joined).filter(({ isThisNode }) => !isThisNode);
    return { group: joined.name, voters, refusal: refusalOf(joined, voters) };
  });
  const { ids } = node.groups.unjoinedStores;
  return { network: node.networkName, groups, ...(ids.length > 0 && { unjoinedStores: ids }) };
}

/**
 * Leaves all groups of this node, as `group.leave()` does. It starts only if every group can do without this node.
 *
 * @throws OperatorError; a further call leaves the groups that remain
 */
export async function leave(node: OperatedNode, { timeoutMs, signal }: TaskLimit): Promise<LeavePlan> {
  assertAllowed(planLeave(node));
  return withoutWorkers(openMembersOf(node), signal, async () => {
    // The groups may have changed while jobs were finishing.
    const plan = planLeave(node);
    assertAllowed(plan);
    const limitMs = Math.max(timeoutMs, TIMEOUT_MS);
    const failures = new Map<string, string>();
    const leaveGroup = ({ name, member }: JoinedMember): Promise<void> =>
      member.shutdown.leave(limitMs, signal).catch((cause: unknown) => {
        if (!MosaikError.is(cause)) throw cause;
        failures.set(name, cause.message);
      });
    await Promise.all(openMembersOf(node).map(leaveGroup));
    for (const { name } of openMembersOf(node))
      if (!failures.has(name)) failures.set(name, "the application has joined it again");
    if (failures.size === 0) return plan;
    const reasons = [...failures].map(([name, reason]) => `group \`${name}\`: ${reason}`).join("; ");
    const text = `this node has not left ${reasons}. Keep it running, check \`mosaik status\`, and try again`;
    throw new OperatorError("incomplete", text, "unknown");
  });
}

function openMembersOf({ groups }: OperatedNode): readonly JoinedMember[] {
  return groups.members.filter(({ member }) => !member.isClosed);
}

/** @throws OperatorError */
function assertAllowed({ groups }: LeavePlan): void {
  const refused = groups.find(({ refusal }) => refusal !== undefined);
  if (refused !== undefined)
    throw new OperatorError("refused", `cannot leave group \`${refused.group}\`, because ${refused.refusal}`);
}

/**
 * Runs `work` once the workers of all groups have stopped, because a running job may use any other group, such as a
 * database.
 */
async function withoutWorkers<T>(
  members: readonly JoinedMember[],
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const { promise: resumed, resolve: resume } = deferred();
  const suspend = ({ member }: JoinedMember): Promise<void> =>
    new Promise((resolve, reject) => {
      const hold = (): Promise<void> => {
        resolve();
        return resumed;
      };
      member.shutdown.withoutWorkers(hold, signal).catch(reject);
    });
  return Promise.all(members.map(suspend)).then(work).finally(resume);
}

/**
 * Explains why leaving could lose data or stop the group. This is stricter than `group.leave()`, because an operator
 * may be on the wrong host.
 */
function refusalOf({ member }: JoinedMember, others: readonly VoterReport[]): string | undefined {
  if (!member.isOnline) return "it is not online on this node, which may have the only copy: see `mosaik status`";
  const own = member.status();
  if (!own.canVote) return undefined;
  if (others.length === 0) return "this node is its last voter: keep this node, and run the command on the others";
  const connected = others.flatMap(({ id, isConnected }) => (isConnected && member.connections.get(id)?.status) || []);
  if (connected.length * 2 <= others.length) {
    const missing = others.filter(({ isConnected }) => !isConnected).map(nameOf);
    return `the other voters would have no quorum: start ${missing.join(" and ")}, or use \`mosaik remove\` first`;
  }
  const lasting = connected.filter(({ isVolatile }) => own.isVolatile || !isVolatile);
  if (lasting.length === 0) return "no other connected voter has it on disk: give them a `dataDir` first";
  // A voter also reports that it is reluctant while its copy is damaged.
  if (!lasting.some(({ neverLeads, isReluctant, isServing }) => !neverLeads && (isServing || !isReluctant)))
    return "no other voter is ready to lead it: move the leadership with `mosaik lead` first";
  if (own.expect === 1 && own.neverForms !== true)
    return "this node has `expect: 1`, and could form an empty group if it restarts: restart it with MOSAIK_FORMATION=never first";
  return undefined;
}
