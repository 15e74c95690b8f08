/** The open files of a store and their state. Reopening a store after a failure replaces all of them together. */
import { isDeepStrictEqual } from "node:util";
import type { Env } from "../../env/index.ts";
import { drawOpeningId, drawStoreId } from "../memory.ts";
import type { StoreId } from "../types.ts";
import { checkNames, checkPath, findDeleted, missingStore, rewrite } from "./check-file-paths.ts";
import type { DirectoryGuard } from "./directory-lock.ts";
import { NEXT_SEGMENT, sequenceOf } from "./file-names.ts";
import { FileRemover } from "./file-remover.ts";
import { codeOf, type FileSystem, type OpenFile } from "./file-system.ts";
import { CorruptionError } from "./frames.ts";
import type { StoreMetadata } from "./record-codec.ts";
import { CorruptStoreError, ownerOf, type Recovered, recover } from "./recovery.ts";
import { SegmentLog } from "./segment-log.ts";
import { type SegmentSizes, SegmentWritePlanner } from "./segment-write-planner.ts";
import { openSnapshotFile, type SharedFile, type SnapshotFolder } from "./snapshot-file.ts";
import { StoreView } from "./store-view.ts";
import type { DurableState, WriteParts } from "./write-queue.ts";

export interface StoreParts extends WriteParts, SnapshotFolder {
  /** The open file of the current snapshot. */
  readonly kept: { snapshot: SharedFile | undefined };
  /** Deleted files that were written again, under the same path. */
  readonly rewritten: Set<OpenFile>;
}

/** The folder of one store, and the settings to open it with. */
export interface StoreFolder {
  readonly env: Env;
  readonly files: FileSystem;
  /** Exists. */
  readonly folder: string;
  readonly sizes: SegmentSizes;
  readonly hold: DirectoryGuard;
}

export async function closeParts({ log, kept, remover }: StoreParts): Promise<void> {
  await remover.idle();
  await log.close();
  const { snapshot } = kept;
  kept.snapshot = undefined;
  await snapshot?.close().catch(() => undefined);
}

/** A separate function, because a closure in `resumeParts` would keep the whole segment that was read in memory. */
function segmentLogOf(place: StoreFolder, remover: FileRemover): SegmentLog {
  return new SegmentLog({ ...place, remover, checkOwner: () => place.hold.checkOwner() });
}

/** Creates an empty store. */
export async function createParts(place: StoreFolder): Promise<StoreParts> {
  const { env, files, folder, sizes } = place;
  for (const name of await files.list(folder)) if (name !== NEXT_SEGMENT) await files.remove(`${folder}/${name}`);
  const nowhere = { index: 0, term: 0 };
  const metadata: StoreMetadata = {
    storeId: drawStoreId(env),
    incarnation: undefined,
    hardState: { term: 0, votedFor: undefined },
    boundary: nowhere,
    last: nowhere,
    snapshot: undefined,
    openingIds: [drawOpeningId(env)],
    openingCount: 1,
  };
  const remover = new FileRemover(files);
  const log = segmentLogOf(place, remover);
  await closeUnless(log, () => beginSegment(log, metadata, sizes.bytesMin));
  const segmentSpace = new SegmentWritePlanner(sizes, sizes.bytesMin, log.position);
  return partsOf(place, { remover, log, segmentSpace, view: new StoreView(metadata), snapshot: undefined });
}

/**
 * Continues a store that was read.
 *
 * @param options.isWanted - identifies files that are not named in the log yet and must stay
 * @param options.remover - the one used before the store was reopened, because unfinished snapshots still use it
 */
export async function resumeParts(
  place: StoreFolder,
  recovered: Recovered,
  {
    isWanted = () => false,
    remover = new FileRemover(place.files),
  }: { readonly isWanted?: (name: string) => boolean; readonly remover?: FileRemover } = {},
): Promise<StoreParts> {
  const { env, files, folder, sizes } = place;
  const { sequences, tail, index, metadata, snapshot } = recovered;
  // After a crash, the existing file names may not be durable yet.
  await files.syncDirectory(folder);
  const log = segmentLogOf(place, remover);
  const view = new StoreView(metadata, index, snapshot);
  const opening = { records: [{ type: "opening", id: drawOpeningId(env) } as const] };
  let bytes = tail.bytes.length;
  const file = await closeUnless(log, async () => {
    await log.resume(tail, sequences);
    // A failed write may have named these files in the log. They are deleted once the log surely does not name them.
    for (const name of recovered.strays) if (!isWanted(name)) await remover.remove(`${folder}/${name}`);
    if (tail.bytes.length - tail.end < sizes.reserveBytes / 16) {
      // The segment barely has space for a vote, so start the next one now.
      bytes = new SegmentWritePlanner(sizes, bytes, tail.end).nextBytes(0);
      await beginSegment(log, metadata, bytes);
    }
    await log.append(opening.records, () => {});
    return metadata.snapshot && openSnapshotFile(files, folder, metadata.snapshot);
  });
  view.apply(opening, log.sequence);
  return partsOf(place, {
    remover,
    log,
    view,
    segmentSpace: new SegmentWritePlanner(sizes, bytes, log.position),
    snapshot: file,
    freeBytes: await files.freeBytes(folder),
  });
}

/**
 * Reopens a store after a failed write, without trusting what the system has reported about the files since:
 * everything is read back and compared with what was acknowledged, writes that were in flight are truncated, and the
 * last segment is rewritten and synced.
 *
 * Deleted files that are still open here are restored.
 *
 * @param options.makeFolder - creates the folder if it is missing, makes its name durable, and checks that the
 *   directory is still ours
 * @throws CorruptionError if an acknowledged write is missing; errors of the file system
 */
export async function reopenParts(
  place: StoreFolder,
  before: StoreParts,
  durable: DurableState,
  options: { readonly isWanted: (name: string) => boolean; readonly makeFolder: () => Promise<void> },
): Promise<StoreParts> {
  const { files, folder } = place;
  place.hold.checkOwner();
  const deleted = await deletedFilesOf(before);
  if (deleted.length > 0) {
    await options.makeFolder();
    await checkNoOther(place, durable.metadata.storeId);
    for (const file of deleted) {
      await (await rewrite(files, file)).close();
      before.rewritten.add(file);
    }
    await files.syncDirectory(folder);
  }
  try {
    await before.remover.forget();
    const recovered = await readBack(place, durable);
    await closeParts(before);
    // If the folder was moved away and back, its name has not been synced.
    await options.makeFolder();
    return await resumeParts(place, recovered, { isWanted: options.isWanted, remover: before.remover });
  } catch (cause) {
    // The files stay open, because other code would take the descriptors that we release.
    if (codeOf(cause) === "EMFILE" || codeOf(cause) === "ENFILE") throw cause;
    await closeParts(before);
    await place.hold.release();
    throw cause;
  }
}

/**
 * Checks that no other store was created there after ours was deleted.
 *
 * @throws `ENOENT`
 */
async function checkNoOther({ files, folder }: StoreFolder, storeId: StoreId): Promise<void> {
  for (const name of await files.list(folder)) {
    if (sequenceOf(name) !== undefined && (await ownerOf(files, `${folder}/${name}`)) !== storeId)
      throw missingStore(folder);
  }
}

async function deletedFilesOf(before: StoreParts): Promise<readonly OpenFile[]> {
  try {
    return await findDeleted(openFilesOf(before));
  } catch (cause) {
    // A file that was moved stays open, because it may be deleted at its new path.
    if (codeOf(cause) !== "ENOENT") await closeParts(before);
    throw cause;
  }
}

async function readBack({ files, folder }: StoreFolder, { metadata, end }: DurableState): Promise<Recovered> {
  let recovered: Recovered | undefined;
  try {
    recovered = await recover(files, folder, end);
  } catch (cause) {
    if (!(cause instanceof CorruptStoreError)) throw cause;
    throw cause.storeId === metadata.storeId ? new CorruptionError(cause.message) : missingStore(folder);
  }
  // The folder has an older copy of the store, or another store. Ours may come back.
  const isOurs = recovered?.metadata.openingIds.includes(metadata.openingIds.at(-1) ?? "") === true;
  if (recovered === undefined || !isOurs) throw missingStore(folder);
  if (isDeepStrictEqual(recovered.metadata, metadata)) return recovered;
  throw new CorruptionError("acknowledged data is missing from the disk after a failed write");
}

function partsOf(
  { env, files, folder, hold }: StoreFolder,
  own: Pick<StoreParts, "remover" | "log" | "segmentSpace" | "view" | "freeBytes"> & {
    readonly snapshot: SharedFile | undefined;
  },
): StoreParts {
  const { snapshot, ...rest } = own;
  const parts: StoreParts = {
    env,
    files,
    folder,
    ...rest,
    kept: { snapshot },
    rewritten: new Set(),
    confirmPlaces: async () => {
      hold.checkOwner();
      // Writes wait for this check, so all files are checked concurrently.
      const open = openFilesOf(parts);
      const results = await Promise.allSettled(open.map(checkPath));
      for (const [at, result] of results.entries()) {
        // A snapshot may have been replaced and deleted meanwhile.
        if (result.status === "rejected" && openFilesOf(parts).includes(open[at] as OpenFile)) throw result.reason;
      }
      await checkNames(files, folder, parts.log.closedNames);
    },
  };
  return parts;
}

function openFilesOf({ log, kept, rewritten }: StoreParts): readonly OpenFile[] {
  const files = kept.snapshot === undefined ? log.openFiles : [...log.openFiles, kept.snapshot.file];
  return files.filter((file) => !rewritten.has(file));
}

/**
 * Creates a segment and moves on to it.
 *
 * @throws `ENOSPC` and other refusals
 */
async function beginSegment(log: SegmentLog, metadata: StoreMetadata, bytes: number): Promise<void> {
  const refused = await log.prepareNext(bytes);
  if (refused !== undefined) throw refused;
  await log.rotate(metadata);
}

async function closeUnless<T>(log: SegmentLog, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    await log.close();
    throw cause;
  }
}
