/** Creates, opens, replaces and retires the folder of a store. */
import type { Env } from "../../env/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import type { LossMark, SetAside } from "../types.ts";
import { missingStore } from "./check-file-paths.ts";
import type { DirectoryGuard } from "./directory-lock.ts";
import { DAMAGED, NEXT_SEGMENT, REASON } from "./file-names.ts";
import { FileStorage } from "./file-storage.ts";
import { type FileSystem, writeWhole } from "./file-system.ts";
import { CorruptStoreError, type Recovered, recover } from "./recovery.ts";
import type { SegmentSizes } from "./segment-write-planner.ts";
import { createParts, reopenParts, resumeParts, type StoreFolder, type StoreParts } from "./store-parts.ts";
import { storageError } from "./translate-errors.ts";

const REASON_CHARACTERS_MAX = 1_000;
/** The folders for stores in use, and for stores that are written to replace them. */
export const GROUPS = "groups";
export const STAGED = "successors";
/** Has an empty file for each group whose store was damaged. It is outside `aside`, which operators empty. */
export const LOST = "lost";
/** Has the stores that were quarantined or discarded. */
export const ASIDE = "aside";

/** The stores of one data directory. */
export interface StorePlace {
  readonly env: Env;
  readonly files: FileSystem;
  /** Exists. */
  readonly directory: string;
  readonly sizes: SegmentSizes;
  readonly hold: DirectoryGuard;
}

/**
 * Opens the store of a group. Creates it if there is none. A damaged one is quarantined and replaced with a new one.
 *
 * @throws `storage-failed`, `storage-full`
 */
export async function openStore(place: StorePlace, group: UniqueId, onClosed: () => void): Promise<FileStorage> {
  const folder = folderOf(place, group);
  try {
    await place.hold.confirm();
    await settle(place, group);
    await makeFolders(place, GROUPS, group);
    let recovered: Recovered | undefined;
    let predecessor: SetAside | undefined;
    try {
      recovered = await recover(place.files, folder);
    } catch (cause) {
      if (!(cause instanceof CorruptStoreError)) throw cause;
      await markLoss(place, group);
      const path = await quarantine(place, group, cause.message);
      predecessor = { storeId: cause.storeId, reason: cause.message, path };
      await makeFolders(place, GROUPS, group);
    }
    const lossMark = await findLossMark(place, group);
    const at: StoreFolder = { ...place, folder };
    const parts = recovered === undefined ? await createParts(at) : await resumeParts(at, recovered);
    return makeStorage(place, group, { kind: GROUPS, folder, parts, predecessor, lossMark, onClosed });
  } catch (cause) {
    throw storageError(cause, folder);
  }
}

function makeStorage(
  place: StorePlace,
  group: UniqueId,
  opened: {
    kind: string;
    folder: string;
    parts: StoreParts;
    predecessor?: SetAside | undefined;
    lossMark?: LossMark | undefined;
    onClosed: () => void;
  },
): FileStorage {
  const { env, files } = place;
  const { kind, folder, parts, predecessor, lossMark, onClosed } = opened;
  const makeFolder = async (): Promise<void> => {
    await place.hold.claim();
    await makeFolders(place, kind, group);
  };
  let isSucceeding = false;
  return new FileStorage({
    env,
    folder,
    parts,
    predecessor,
    lossMark,
    reopen: (before, durable, isWanted) => reopenParts({ ...place, folder }, before, durable, { isWanted, makeFolder }),
    quarantine: async (reason) => {
      await place.hold.claim();
      // Otherwise the next `open` would take the unfinished successor for the group's store.
      await unstage(place, group);
      await quarantine(place, group, reason);
    },
    stage: () => stage(place, group),
    unstage: () => unstage(place, group),
    succeed: async (reason) => {
      await place.hold.claim();
      const isWaiting = await isStaged(place, group);
      if (!isWaiting && !isSucceeding) throw missingStore(`${place.directory}/${STAGED}/${group}`);
      isSucceeding = true;
      // If no successor is waiting, an earlier attempt has already moved it into place.
      if (isWaiting) await quarantine(place, group, reason);
      await putInPlace(place, group);
    },
    recordDamage: async (reason) => {
      place.hold.checkOwner();
      await recordReason(files, folder, DAMAGED, reason);
    },
    onClosed,
  });
}

// ── Lost stores ──

/** Called before the damaged store is moved away, so that no crash leaves the node without both. */
async function markLoss({ files, directory }: StorePlace, group: UniqueId): Promise<void> {
  await files.makeDirectory(`${directory}/${LOST}`);
  await files.syncDirectory(directory);
  await (await files.open(`${directory}/${LOST}/${group}`, "create")).close();
  await files.syncDirectory(`${directory}/${LOST}`);
}

async function findLossMark(place: StorePlace, group: UniqueId): Promise<LossMark | undefined> {
  if (!(await isIn(place, LOST, group))) return undefined;
  const folder = `${place.directory}/${LOST}`;
  const path = `${folder}/${group}`;
  const remove = async (): Promise<void> => {
    place.hold.checkOwner();
    await place.files.remove(path);
    await place.files.syncDirectory(folder);
  };
  return { path, remove };
}

// ── Successor stores ──

/**
 * Creates a store that will replace the current one.
 *
 * @throws `storage-failed`, `storage-full`
 */
async function stage(place: StorePlace, group: UniqueId): Promise<FileStorage> {
  const folder = `${place.directory}/${STAGED}/${group}`;
  try {
    await makeFolders(place, STAGED, group);
    const parts = await createParts({ ...place, folder });
    return makeStorage(place, group, { kind: STAGED, folder, parts, onClosed: () => {} });
  } catch (cause) {
    throw storageError(cause, folder);
  }
}

function isStaged(place: StorePlace, group: UniqueId): Promise<boolean> {
  return isIn(place, STAGED, group);
}

/** Deletes the files of an unfinished successor. Its empty folder stays. */
async function unstage(place: StorePlace, group: UniqueId): Promise<void> {
  if (!(await isStaged(place, group))) return;
  const folder = `${place.directory}/${STAGED}/${group}`;
  for (const name of await place.files.list(folder)) await place.files.remove(`${folder}/${name}`);
  await place.files.syncDirectory(folder);
}

/** Moves the successor into place, after the previous store was durably moved away. May be repeated after a failure. */
async function putInPlace(place: StorePlace, group: UniqueId): Promise<void> {
  const { files, directory } = place;
  if (await isStaged(place, group)) await files.rename(`${directory}/${STAGED}/${group}`, folderOf(place, group));
  await files.syncDirectory(`${directory}/${GROUPS}`);
  await files.syncDirectory(`${directory}/${STAGED}`);
}

/**
 * Finishes or undoes a replacement that a crash interrupted. If the previous store is still there, the replacement did
 * not finish, and the successor's files are deleted. Otherwise the successor moves into place.
 */
async function settle(place: StorePlace, group: UniqueId): Promise<void> {
  if (!(await isStaged(place, group))) return;
  const isBefore = (await place.files.list(`${place.directory}/${GROUPS}`)).includes(group);
  if (isBefore) await unstage(place, group);
  else await putInPlace(place, group);
}

async function isIn({ files, directory }: StorePlace, kind: string, group: UniqueId): Promise<boolean> {
  if (!(await files.list(directory)).includes(kind)) return false;
  return (await files.list(`${directory}/${kind}`)).includes(group);
}

function folderOf({ directory }: StorePlace, group: UniqueId): string {
  return `${directory}/${GROUPS}/${group}`;
}

async function makeFolders({ files, directory }: StorePlace, kind: string, group: UniqueId): Promise<void> {
  await files.makeDirectory(`${directory}/${kind}`);
  await files.syncDirectory(directory);
  await files.makeDirectory(`${directory}/${kind}/${group}`);
  await files.syncDirectory(`${directory}/${kind}`);
}

/**
 * Quarantines the store's folder, so that it is never opened again. Its content is kept for inspection. Safe to
 * repeat after a failure.
 *
 * @returns the folder's new path, if it existed
 */
async function quarantine(place: StorePlace, group: UniqueId, reason: string): Promise<string> {
  const { files, directory } = place;
  const folder = folderOf(place, group);
  const aside = `${directory}/${ASIDE}`;
  await files.makeDirectory(aside);
  await files.makeDirectory(`${directory}/${GROUPS}`);
  await files.syncDirectory(directory);
  const taken = new Set(await files.list(aside));
  let number = 1;
  while (taken.has(`${group}-${number}`)) number++;
  const path = `${aside}/${group}-${number}`;
  // An earlier attempt may have renamed the folder, or it may have been deleted.
  if ((await files.list(`${directory}/${GROUPS}`)).includes(group)) {
    // The reason is only informational, so the store is moved away even if it cannot be written.
    await recordReason(files, folder, REASON, reason).catch(() => undefined);
    await files.remove(`${folder}/${NEXT_SEGMENT}`);
    await files.rename(folder, path);
  }
  await files.syncDirectory(aside);
  await files.syncDirectory(`${directory}/${GROUPS}`);
  return path;
}

function recordReason(files: FileSystem, folder: string, name: string, reason: string): Promise<void> {
  return writeWhole(files, { folder, name }, Buffer.from(reason.slice(0, REASON_CHARACTERS_MAX)));
}
