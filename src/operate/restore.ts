import { type Env, isError, MosaikError, realEnv, Scope } from "../env/index.ts";
import {
  type CheckedBackup,
  type ChunkCollector,
  checkExport,
  type LoadedExport,
  loadExport,
} from "../groups/index.ts";
import { idOfName, UniqueId } from "../identity/index.ts";
import { groupsIn, hasBegun, realFileSystem } from "../storage/index.ts";
import { OperatorError } from "./messages.ts";
import type { OperatedNode } from "./perform-task.ts";

/** A group, as the node in a data directory knows it. */
export interface FoundGroup {
  readonly id: UniqueId;
  /** The node has joined the group, and the group has formed. If false, check the data directory. */
  readonly hasBegun: boolean;
  /** The node has a backup of the group already. It looks every few seconds whether there is another one. */
  readonly isRestoring: boolean;
  /** Undefined if the node has not joined the group. */
  readonly isDatabase?: boolean | undefined;
}

/**
 * Reports what this node knows about a group, joined or not.
 *
 * @throws `not-allowed` if it has joined but may not vote
 */
export function findForRestore({ groups, networkId }: OperatedNode, name: string): FoundGroup {
  const joined = groups.members.find((one) => one.name === name);
  joined?.member.roles.assertOwn("vote", `restore group \`${name}\``);
  return {
    id: idOfName(networkId, name),
    hasBegun: joined?.member.incarnation !== undefined,
    isRestoring: joined?.member.formation.restore.isWaiting === true,
    isDatabase: joined && joined.member.file !== undefined,
  };
}

/**
 * Reads a whole backup and verifies it as far as possible without the application's state machine.
 *
 * @throws OperatorError if the file cannot be read; `snapshot-refused`; the reason of `signal`
 */
export function checkBackup(pieces: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<CheckedBackup> {
  return readWithoutNode(signal, (context) => checkExport(context, pieces));
}

/**
 * Reads a whole backup of a group that is not a database, and passes its state to `chunks`.
 *
 * @throws as `checkBackup`
 */
export function loadBackup(
  pieces: AsyncIterable<Uint8Array>,
  chunks: ChunkCollector,
  signal: AbortSignal,
): Promise<LoadedExport> {
  return readWithoutNode(signal, (context) => loadExport(context, pieces, chunks));
}

async function readWithoutNode<T>(
  signal: AbortSignal,
  read: (context: { readonly env: Env; readonly scope: Scope }) => Promise<T>,
): Promise<T> {
  const env = realEnv();
  const scope = new Scope(env, () => {});
  const end = (): void => void scope.close(signal.reason);
  signal.addEventListener("abort", end);
  try {
    return await read({ env, scope });
  } catch (cause) {
    if (!MosaikError.is(cause, "snapshot-refused") || cause.details.reason !== "source-failed") throw cause;
    const reason = isError(cause.cause) ? cause.cause.message : String(cause.cause);
    throw new OperatorError("not-readable", `cannot read the backup: ${reason}`);
  } finally {
    signal.removeEventListener("abort", end);
  }
}

/**
 * Rejects a SQLite file for an ordinary group, and the reverse. Without a running node, the group reports that when it
 * starts.
 *
 * @throws OperatorError
 */
export function checkKind(group: string, { isDatabase: isSqlite }: CheckedBackup, found: FoundGroup | undefined): void {
  if (found?.isDatabase === undefined || found.isDatabase === (isSqlite === true)) return;
  const text = isSqlite
    ? `the backup is a SQLite file, but group \`${group}\` is not a database`
    : `the backup is not a SQLite file, but group \`${group}\` is a database`;
  throw new OperatorError("wrong-group", `${text}: use the right file`);
}

/**
 * Rejects a data directory in which the group already exists. Changes nothing.
 *
 * @param found - the report of the node that runs there. Undefined if none does
 * @param networkOf - the name of the network, which is needed if other groups are there and no node runs
 * @throws OperatorError; errors of `networkOf` and of the file system
 */
export async function checkRoomFor(
  group: string,
  dataDir: string,
  found: FoundGroup | undefined,
  networkOf: () => string,
): Promise<void> {
  const files = realFileSystem();
  const isEmpty = found === undefined && (await groupsIn(files, dataDir)).length === 0;
  if (isEmpty) return;
  const id = found?.id ?? idOfName(UniqueId.from(networkOf()), group);
  if (found?.hasBegun !== true && !(await hasBegun(files, dataDir, id))) return;
  const text = `group \`${group}\` already exists in ${dataDir}, and a restore never overwrites a group`;
  const fix =
    "check the file by restoring it into an empty directory, then stop all the group's nodes, and run `mosaik discard` for this group on each of them. The restore loses all writes since the backup";
  throw new OperatorError("group-exists", `${text}: ${fix}`);
}
