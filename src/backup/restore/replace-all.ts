/** Replaces all groups in the data directory of a stopped node with those of a backup. */
import { promises as files } from "node:fs";
import { join, resolve } from "node:path";
import { idOfName, UniqueId } from "../../identity/index.ts";
import { RESTORE_FOLDER } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { RunningCommand } from "../../terminal/index.ts";
import type { Manifest } from "../save/manifest.ts";
import {
  checkNotShared,
  checkOwner,
  giveToOwner,
  inFolders,
  listPending,
  makeFolder,
  whileLocked,
  whileUnfinished,
} from "./data-dir.ts";
import { listGroupIds, moveAllAside } from "./discard-groups.ts";
import { type BackupInput, type StagedBackup, stageAll } from "./verify-all.ts";

/** For a restore that runs at each start of a service, and only into an empty directory. */
export interface IfEmpty {
  /** The content of the marker of an unfinished restore. */
  readonly marker: string;
  readonly findReasonToSkip: () => Promise<string | undefined>;
}

export type Replacement =
  | { readonly skipped: string }
  | { readonly manifest: Manifest; readonly aside: readonly string[]; readonly notInBackup: readonly string[] };

export async function replaceAll(
  call: RunningCommand,
  input: BackupInput,
  dataDir: string,
  ifEmpty: IfEmpty | undefined,
): Promise<Replacement> {
  await checkNotShared(dataDir);
  // An entry point runs as the service's user, which in many containers is root.
  if (ifEmpty === undefined) await checkOwner(dataDir);
  const folder = join(dataDir, RESTORE_FOLDER);
  const staging = join(folder, "all.groups.part");
  const replace = async (): Promise<Replacement> => {
    // A node may have run here before this command got the lock.
    const skipped = await ifEmpty?.findReasonToSkip();
    if (skipped !== undefined) return { skipped };
    await giveToOwner(dataDir, [folder]);
    // A killed process may have left one.
    await files.rm(staging, { recursive: true, force: true });
    // These are from this command's interrupted run, and the volume may have no space for a second copy.
    if (ifEmpty !== undefined) for (const path of listPending(dataDir)) await files.rm(path);
    await makeFolder(staging);
    try {
      const staged = await stageAll(call, input, dataDir, staging);
      call.signals.asked.throwIfAborted();
      const notInBackup = warnOfOtherGroups(call, dataDir, staged.manifest);
      const swap = async (): Promise<readonly string[]> => {
        await putInPlace(dataDir, staged);
        return moveAllAside(dataDir);
      };
      const aside = await whileUnfinished(dataDir, "restore", swap, ifEmpty?.marker ?? "");
      return { manifest: staged.manifest, aside, notInBackup };
    } finally {
      await files.rm(staging, { recursive: true, force: true });
    }
  };
  return inFolders([dataDir, folder], () => whileLocked(dataDir, replace));
}

async function putInPlace(dataDir: string, { moves }: StagedBackup): Promise<void> {
  const real = realFileSystem();
  const wanted = new Set(moves.map(({ to }) => resolve(to)));
  // These are from a different backup.
  for (const path of listPending(dataDir)) if (!wanted.has(path)) await real.rename(path, `${path}.refused`);
  for (const { from, to } of moves) {
    await giveToOwner(dataDir, [from]);
    if (from !== to) await real.rename(from, to);
  }
  await real.syncDirectory(join(dataDir, RESTORE_FOLDER));
}

/**
 * Warns of the groups in the directory that the backup lacks.
 *
 * @returns their ids, because a directory does not record names
 */
export function warnOfOtherGroups(
  { output }: RunningCommand,
  dataDir: string,
  { network, groups, except = [] }: Manifest,
): readonly string[] {
  const saved = new Set<string>(groups.map(({ name }) => idOfName(UniqueId.from(network), name)));
  const others = listGroupIds(dataDir).filter((id) => !saved.has(id));
  const leftOut = new Set<string>(except.map((name) => idOfName(UniqueId.from(network), name)));
  for (const id of others.filter((other) => !leftOut.has(other)))
    output.note(
      `mosaik: the backup lacks the group with the id ${id}, which starts empty if the service still joins it`,
    );
  return others;
}
