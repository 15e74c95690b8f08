import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { freeBytes } from "../../storage/file/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";

const MIB = 1_024 * 1_024;
/** For the first log segments and the journal. */
const RESERVE_BYTES = 8 * MIB;

/** Returns the error to throw if the volume of a data directory has no space for so many more bytes. */
export async function findShortage(dataDir: string, bytes: number): Promise<CliFailure | undefined> {
  const free = await freeBytes(existsSync(dataDir) ? dataDir : dirname(dataDir));
  const needed = bytes + RESERVE_BYTES;
  if (free === undefined || free >= needed) return undefined;
  const text = `the restore needs another ${Math.ceil(needed / MIB)} MiB in ${dataDir}, but only ${Math.floor(free / MIB)} MiB are free`;
  const fix = `enlarge the volume, or delete what you no longer need in ${join(dataDir, "aside")} and ${join(dataDir, "restore")}, which may hold the only copy of earlier data`;
  return new CliFailure(EXIT.no, "storage-full", `${text}: ${fix}`);
}

/** @throws `CliFailure` */
export async function checkFreeSpace(dataDir: string, bytes: number): Promise<void> {
  const shortage = await findShortage(dataDir, bytes);
  if (shortage !== undefined) throw shortage;
}

/**
 * Returns the space that restoring a backup takes. A database's backup becomes its file, but a node writes any other
 * state again as a snapshot.
 */
export function spaceFor(bytes: number, isDatabase: boolean): number {
  return isDatabase ? bytes : 2 * bytes;
}
