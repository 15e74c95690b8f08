/**
 * A temporary folder for one round or dry run. It is locked, so that the next command can tell which ones a killed
 * process has left.
 */
import { promises as files } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { realEnv } from "../../env/index.ts";
import { freeBytes, lockDirectory } from "../../storage/file/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";

const PREFIX = "mosaik-backup-work-";
const MIB = 1_024 * 1_024;
const RESERVE_BYTES = 16 * MIB;

export class WorkFolder {
  readonly path: string;
  #usedBytes = 0;

  constructor(path: string) {
    this.path = path;
  }

  /**
   * Call this before each write. The folder takes at most half of the free space, because the node may use the same
   * volume.
   *
   * @throws `CliFailure`
   */
  async reserve(bytes: number): Promise<void> {
    this.#usedBytes += bytes;
    const free = await freeBytes(this.path);
    if (free === undefined || free - bytes >= Math.max(this.#usedBytes, RESERVE_BYTES)) return;
    const text = `the backup needs at least ${Math.ceil(this.#usedBytes / MIB)} MiB in ${dirname(this.path)}`;
    const fix = "set TMPDIR to a folder on a larger volume";
    throw new CliFailure(EXIT.no, "storage-full", `${text}, which would leave too little free space: ${fix}`);
  }
}

export async function withWorkFolder<T>(work: (folder: WorkFolder) => Promise<T>, parent = tmpdir()): Promise<T> {
  for (const name of await files.readdir(parent).catch((): string[] => []))
    if (name.startsWith(PREFIX)) await removeIfAbandoned(join(parent, name)).catch(() => undefined);
  const path = await files.mkdtemp(join(parent, PREFIX)).catch(({ message }: Error) => {
    const fix = "set TMPDIR to a writable folder";
    throw new CliFailure(EXIT.no, "not-written", `cannot create a work folder (${message}): ${fix}`);
  });
  try {
    const lock = await lockDirectory(realEnv(), path);
    return await work(new WorkFolder(path)).finally(() => lock.release());
  } finally {
    await files.rm(path, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** @throws if the folder is in use */
async function removeIfAbandoned(path: string): Promise<void> {
  const stats = await files.lstat(path);
  if (!stats.isDirectory() || stats.uid !== (process.geteuid?.() ?? stats.uid)) return;
  // The owner of a folder without data may be about to lock it.
  if (!(await files.readdir(path)).some((name) => /\.(backup|sqlite)$/.test(name))) return;
  await (await lockDirectory(realEnv(), path)).release();
  await files.rm(path, { recursive: true, force: true });
}
