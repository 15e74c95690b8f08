/**
 * Gives the identical workers of pm2 or `node:cluster` a port and a directory each.
 *
 * A worker takes the first free *slot*: slot n has the port of `listen` plus 1 + n, and the directory `worker-n`. Any
 * one worker also answers on the port of `listen` itself, so other hosts and the CLI need not know which slots are
 * taken.
 *
 * A reload starts a new worker before it stops the old one. On disk, the new worker must wait for the old one's
 * directory, because the vote is stored there. In memory there are spare slots, so that the new worker can copy the
 * state while the old one still runs.
 */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { asSiblings } from "../discovery/index.ts";
import { badOption, type Scope } from "../env/index.ts";
import { isPendingBackup, RESTORE_FOLDER } from "../operate/index.ts";
import { formatAddress, parseAddress } from "../transport/index.ts";
import type { CheckedOptions, CheckedUpdate } from "./options.ts";
import { type Pm2Worker, pm2Worker } from "./process-manager-support.ts";

const PORT_MAX = 65_535;
/**
 * `pm2 scale` adds workers without changing `workers`, so in memory the search for a free slot continues up to this
 * limit.
 */
const SLOTS_MAX = 256;
/**
 * A file in a worker's folder. It contains pm2's id of the worker, and its modification time says when the folder was
 * last in use.
 */
const LAST_USED = "last-used";
const TOUCH_EVERY_MS = 1_000;
/** pm2 reuses ids, so the id in a folder that was last used this much earlier than another one means nothing. */
const STALE_MS = 30_000;
/**
 * A backup that has waited this long while other folders were in use was forgotten, and must not replace their data.
 */
const FORGOTTEN_MS = 10 * 60_000;

interface Folder {
  readonly number: number;
  readonly usedMs: number;
  readonly pm2Id: string;
  /** When a backup was put there, if one is pending. */
  readonly backupMs: number | undefined;
}

/**
 * The options of each slot that this process may take now, in order of preference.
 *
 * @throws `bad-option`
 */
export function* slotsOf(options: CheckedOptions): Generator<CheckedOptions> {
  const { workers, dataDir, listen } = options;
  const folders = dataDir === undefined ? [] : foldersIn(dataDir);
  if (dataDir !== undefined) checkLayout(dataDir, workers, folders);
  if (workers === undefined) return yield options;
  const pm2 = pm2Worker();
  const usual = dataDir === undefined ? 2 * workers : workers;
  const local = listen.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
  // On disk, a further slot would be a new, empty member that keeps its vote.
  const count = pm2 !== undefined && dataDir === undefined ? SLOTS_MAX : usual;
  for (const number of slotNumbers(folders, count, pm2)) {
    const known = new Set([...upTo(Math.max(usual, number + 1)), ...folders.map((folder) => folder.number)]);
    known.delete(number);
    const siblings = [...known].map((other) => addressOfSlot("listen", local, other));
    const slot = { number, sharedAddress: listen, localSharedAddress: local, siblings };
    yield {
      ...inSlot(slot, options),
      slot,
      listen: addressOfSlot("listen", listen, number),
      dataDir: dataDir && join(dataDir, `worker-${number}`),
    };
  }
}

/**
 * Prefers a folder with a backup to restore, and then those that were in use last, because older ones may have lost
 * their votes.
 */
function slotNumbers(folders: readonly Folder[], count: number, pm2: Pm2Worker | undefined): readonly number[] {
  const lastUsedMs = folders[0]?.usedMs ?? 0;
  const restoring = folders
    .filter(({ backupMs }) => backupMs !== undefined && !isLongAgo(backupMs, folders))
    .map(({ number }) => number);
  const numbers = [...new Set([...restoring, ...folders.map(({ number }) => number), ...upTo(count)])].slice(0, count);
  if (pm2 === undefined)
    return numbers.sort((a, b) => Number(restoring.includes(b)) - Number(restoring.includes(a)) || a - b);
  const staleMs = lastUsedMs - STALE_MS;
  const predecessor = folders.find(({ pm2Id, usedMs }) => pm2Id === pm2.id && usedMs > staleMs);
  return pm2.isSuccessor && predecessor !== undefined ? [...new Set([...restoring, predecessor.number])] : numbers;
}

function isLongAgo(timeMs: number, [lastUsed]: readonly Folder[]): boolean {
  return timeMs <= (lastUsed?.usedMs ?? 0) - FORGOTTEN_MS;
}

export function warnOfForgottenBackups({ workers, dataDir, logger }: CheckedOptions): void {
  if (workers === undefined || dataDir === undefined) return;
  const folders = foldersIn(dataDir);
  for (const { number, backupMs, usedMs } of folders) {
    // The worker in a folder that is in use reports its backup itself.
    if (backupMs === undefined || !isLongAgo(Math.max(backupMs, usedMs), folders)) continue;
    const path = join(dataDir, `worker-${number}`, RESTORE_FOLDER);
    const text = `the backup in ${path} is older than the data in use, so no worker prefers its folder`;
    logger.warn(
      { path },
      `${text}: delete it, or run \`mosaik restore\` again, which loses the writes since that backup`,
    );
  }
}

function upTo(count: number): readonly number[] {
  return Array.from({ length: count }, (_, number) => number);
}

/** The workers' folders, the last used first. Opening the directory reports any errors. */
function foldersIn(dataDir: string): readonly Folder[] {
  return orElse(() => readdirSync(dataDir), [])
    .filter((name) => /^worker-(0|[1-9]\d{0,2})$/.test(name))
    .map((name) => ({
      number: Number(name.slice("worker-".length)),
      usedMs: orElse(() => statSync(join(dataDir, name, LAST_USED)).mtimeMs, 0),
      pm2Id: orElse(() => readFileSync(join(dataDir, name, LAST_USED), "utf8"), ""),
      backupMs: backupTimeIn(join(dataDir, name)),
    }))
    .sort((a, b) => b.usedMs - a.usedMs || a.number - b.number);
}

/** Undefined if no backup is pending there. */
function backupTimeIn(folder: string): number | undefined {
  const path = join(folder, RESTORE_FOLDER);
  return orElse(() => (readdirSync(path).some(isPendingBackup) ? statSync(path).mtimeMs : undefined), undefined);
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/**
 * Keeps a node from starting empty next to the real data.
 *
 * @throws `bad-option`
 */
function checkLayout(dataDir: string, workers: number | undefined, folders: readonly Folder[]): void {
  const isSingle = existsSync(join(dataDir, "identity"));
  const used = folders
    .filter(({ usedMs }) => usedMs > 0)
    .map(({ number }) => join(dataDir, `worker-${number}`))
    .find((folder) => existsSync(join(folder, "identity")));
  if (workers === undefined && !isSingle && used !== undefined)
    throw badOption("dataDir", `${dataDir} has one folder per worker: set \`workers\`, or use one, such as ${used}`);
  if (workers !== undefined && used === undefined && !isSingle && backupTimeIn(dataDir) !== undefined) {
    const fix = `if you still have the original backup, delete ${join(dataDir, RESTORE_FOLDER)}, and run \`mosaik restore\` again with \`--data-dir ${join(dataDir, "worker-0")}\``;
    throw badOption("dataDir", `has a backup that no worker would restore: ${fix}`);
  }
  if (workers === undefined || !isSingle) return;
  const fix =
    used === undefined
      ? `stop that node, and move the contents into ${join(dataDir, "worker-0")}`
      : `${used} has data too, so stop that node, and move everything except the worker-N folders elsewhere`;
  throw badOption(
    "workers",
    `needs a \`dataDir\` with one folder per worker, but ${dataDir} belongs to a single node: ${fix}`,
  );
}

/** Records that this worker uses its folder, until the scope closes. The stores report disk errors. */
export async function markInUse(scope: Scope, folder: string, wallMs: () => number): Promise<void> {
  const path = join(folder, LAST_USED);
  await writeFile(path, pm2Worker()?.id ?? "", { mode: 0o600 }).catch(() => undefined);
  let isTouching = false;
  scope.every(TOUCH_EVERY_MS, () => {
    if (isTouching) return;
    isTouching = true;
    const done = (): void => {
      isTouching = false;
    };
    void utimes(path, wallMs() / 1_000, wallMs() / 1_000).then(done, done);
  });
}

/**
 * Adapts `advertise` and `bootstrap`, which are the same for all workers, to one slot.
 *
 * @throws `bad-option`
 */
export function inSlot<T extends CheckedUpdate>(slot: CheckedOptions["slot"], options: T): T {
  if (slot === undefined) return options;
  return {
    ...options,
    advertise: options.advertise?.map((address) => addressOfSlot("advertise", address, slot.number)),
    // The addresses of a function count as one source, so vacant slots are not reported as unreachable.
    bootstrap: options.bootstrap && [
      ...options.bootstrap,
      asSiblings(() => [slot.localSharedAddress, ...slot.siblings]),
    ],
  };
}

function addressOfSlot(option: string, address: string, number: number): string {
  const { host = "", port = 0 } = parseAddress(address) ?? {};
  if (port + 1 + number > PORT_MAX) throw badOption(option, `must leave a higher port for each worker, got ${address}`);
  return formatAddress(host, port + 1 + number);
}
