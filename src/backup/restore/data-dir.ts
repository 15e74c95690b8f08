/** What `mosaik restore` and `mosaik discard` need to change a data directory safely. */
import { existsSync, promises as files, readdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { MosaikError, realEnv } from "../../env/index.ts";
import { isPendingBackup, RESTORE_FOLDER, UNFINISHED } from "../../operate/index.ts";
import { lockDirectory, realFileSystem } from "../../storage/file/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import { writeWholeFile } from "../atomic-file.ts";

/**
 * Runs `work` while no node can open the directory.
 *
 * @throws `CliFailure` if a node runs there
 */
export async function whileLocked<T>(dataDir: string, work: () => Promise<T>): Promise<T> {
  const lock = await lockDirectory(realEnv(), dataDir).catch((cause: unknown) => {
    if (!MosaikError.is(cause, "data-dir-locked")) throw cause;
    throw new CliFailure(EXIT.no, cause.code, `a node is running in ${dataDir}, so nothing was changed: stop it first`);
  });
  return work().finally(() => lock.release());
}

/**
 * Runs `work`, which changes all groups. If it fails or the process dies, no node starts there until the command has
 * been repeated.
 */
export async function whileUnfinished<T>(
  dataDir: string,
  command: keyof typeof UNFINISHED,
  work: () => Promise<T>,
  marker = "",
): Promise<T> {
  const real = realFileSystem();
  const path = join(dataDir, UNFINISHED[command]);
  // After a crash, a marker without its content would look like that of a different command.
  await (marker === "" ? files.writeFile(path, "") : writeWholeFile(path, (write) => write(Buffer.from(marker))));
  await real.syncDirectory(dataDir);
  const result = await work();
  // A restore also completes an interrupted discard.
  for (const name of new Set([UNFINISHED.discard, UNFINISHED[command]])) await real.remove(join(dataDir, name));
  await real.syncDirectory(dataDir);
  return result;
}

/** Lists a folder that may be missing. */
export function namesIn(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder) : [];
}

/** Returns the paths of the backups that a node would restore. */
export function listPending(dataDir: string): readonly string[] {
  const folder = join(dataDir, RESTORE_FOLDER);
  return namesIn(folder)
    .filter(isPendingBackup)
    .map((name) => join(folder, name));
}

/**
 * No worker looks for a backup in the directory that they share, so they would start empty.
 *
 * @throws `CliFailure`
 */
export async function checkNotShared(dataDir: string): Promise<void> {
  const names = await files.readdir(dataDir).catch((): string[] => []);
  const worker = names.sort().find((name) => /^worker-\d+$/.test(name));
  if (worker !== undefined && !names.includes("identity"))
    throw wrongUsage(`${dataDir} has one folder per worker: pass one of them, such as ${join(dataDir, worker)}`);
}

/** Creates the directories that are missing, with their parents, and removes those again if `work` fails. */
export async function inFolders<T>(paths: readonly string[], work: () => Promise<T>): Promise<T> {
  const missing = [...new Set(paths.flatMap((path) => listMissingFolders(resolve(path))))];
  try {
    for (const path of missing) await makeFolder(path);
    return await work();
  } catch (error) {
    for (const path of missing.reverse()) await files.rmdir(path).catch(() => undefined);
    throw error;
  }
}

/** Lists a missing folder after its missing parents. */
function listMissingFolders(path: string): readonly string[] {
  return existsSync(path) || path === dirname(path) ? [] : [...listMissingFolders(dirname(path)), path];
}

/**
 * The service's user could not open a data directory created by root.
 *
 * @throws `CliFailure`
 */
export async function checkOwner(dataDir: string): Promise<void> {
  if (process.geteuid?.() !== 0 || existsSync(dataDir)) return;
  const text = `${dataDir} does not exist, and the service could not open it if root created it`;
  throw new CliFailure(EXIT.no, "not-written", `${text}: create it as the service's user, then try again`);
}

/** Durably creates an owner-only directory unless it exists. The parent must exist. */
export async function makeFolder(path: string): Promise<void> {
  try {
    await files.mkdir(path, { mode: 0o700 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return;
    throw new CliFailure(EXIT.no, "not-written", `cannot create the directory: ${(error as Error).message}`);
  }
  await realFileSystem().syncDirectory(dirname(path));
}

/** The user of the service has to read what root has written. */
export async function giveToOwner(dataDir: string, paths: readonly string[]): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await files.stat(dataDir);
  for (const path of paths) await files.chown(path, uid, gid);
}
