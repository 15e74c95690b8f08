/**
 * Reads a store from its folder without changing it, and decides whether it is intact or corrupt. A torn last write is
 * not corruption.
 */
import { LIMITS } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import type { SnapshotHead, StoreId } from "../types.ts";
import { EntryIndex } from "./entry-index.ts";
import { DAMAGED, isStoredName, SAVED_STATE_ID, segmentName, sequenceOf, snapshotName } from "./file-names.ts";
import { type FileSystem, readWhole } from "./file-system.ts";
import {
  CorruptionError,
  firstFrameEnd,
  type LogFrame,
  readSegmentHead,
  type SegmentEnd,
  walkFrames,
} from "./frames.ts";
import { RecordReader } from "./record-bytes.ts";
import { afterRecord, type EntryHead, type ReadRecord, readRecord, type StoreMetadata } from "./record-codec.ts";
import type { FoundTail, LogEnd } from "./segment-log.ts";
import { OPENING_BYTES } from "./segment-write-planner.ts";
import { openSnapshotFile, SnapshotFile } from "./snapshot-file.ts";

const SEGMENT_BYTES_MAX = LIMITS.storageWriteBytesMax + LIMITS.segmentBytesMax;
const REASON_BYTES_MAX = 4 * 1024;

/** The content of an intact store. */
export interface Recovered {
  readonly metadata: StoreMetadata;
  readonly index: EntryIndex;
  readonly snapshot: SnapshotHead | undefined;
  readonly tail: FoundTail;
  /** The segments that belong to the store. */
  readonly sequences: readonly number[];
  /** Files in the folder that do not belong to the store, because a crash interrupted their creation or deletion. */
  readonly strays: readonly string[];
}

/** The store is damaged. `storeId` is its id, if that could be read. */
export class CorruptStoreError extends Error {
  override readonly name = "DamagedStore";
  readonly storeId: StoreId | undefined;

  constructor(reason: string, storeId: StoreId | undefined) {
    super(reason);
    this.storeId = storeId;
  }
}

/**
 * Reads a store.
 *
 * @param upTo - frames from here on were never acknowledged, and are ignored as torn ones are
 * @returns undefined if the folder has no finished store
 * @throws CorruptStoreError; NewerVersion; errors of the file system
 */
export async function recover(files: FileSystem, folder: string, upTo?: LogEnd): Promise<Recovered | undefined> {
  const names = await files.list(folder);
  const replay = new Replay();
  try {
    const mark = names.includes(DAMAGED) ? await readWhole(files, `${folder}/${DAMAGED}`, REASON_BYTES_MAX) : undefined;
    if (mark !== undefined)
      throw new CorruptionError(mark.toString() || "a read detected corruption while the store was open");
    const sequences = lastRun(names);
    const last = sequences.at(-1);
    if (last === undefined) {
      if (names.some((name) => name.startsWith("snapshot-") && !name.endsWith(".part"))) {
        throw new CorruptionError("the log is missing");
      }
      return undefined;
    }
    let tail: FoundTail | undefined;
    for (const sequence of sequences) {
      const { found, end } = await readSegment({ files, folder, upTo }, sequence, replay);
      if (end.isTorn && sequence !== last) throw new CorruptionError("a segment other than the last has a torn write");
      if (end.end === 0) throw new CorruptionError("a segment has no record");
      tail = found;
    }
    const { metadata, index } = replay.finish();
    const snapshot = await checkSnapshot(files, folder, metadata);
    if (tail === undefined) throw new CorruptionError("the log is missing");
    const own = new Set([
      ...sequences.map(segmentName),
      snapshotName(SAVED_STATE_ID),
      ...(metadata.snapshot ? [snapshotName(metadata.snapshot.id)] : []),
    ]);
    const strays = names.filter((name) => !own.has(name) && isStoredName(name));
    return { metadata, index, snapshot, tail, sequences, strays };
  } catch (cause) {
    if (cause instanceof CorruptionError) throw new CorruptStoreError(cause.message, replay.metadata?.storeId);
    throw cause;
  }
}

/** Returns the store that a segment belongs to, or undefined if the segment is unreadable. */
export async function ownerOf(files: FileSystem, path: string): Promise<StoreId | undefined> {
  const file = await files.open(path, "read");
  try {
    const bytes = Buffer.alloc(OPENING_BYTES);
    const length = await file.read(bytes, 0);
    const opening = bytes.subarray(0, Math.min(length, firstFrameEnd(bytes)));
    const { salt, sequence } = readSegmentHead(opening);
    const replay = new Replay();
    replay.beginSegment(sequence);
    walkFrames(opening, salt, (frame) => replay.frame(opening, frame));
    return replay.metadata?.storeId;
  } catch (cause) {
    if (cause instanceof CorruptionError) return undefined;
    throw cause;
  } finally {
    await file.close();
  }
}

/** Returns the newest segments without a gap. Segments below a gap were being deleted, the oldest first. */
function lastRun(names: readonly string[]): readonly number[] {
  const sequences = names.flatMap((name) => sequenceOf(name) ?? []).sort((a, b) => a - b);
  let from = Math.max(0, sequences.length - 1);
  while (from > 0 && sequences[from - 1] === (sequences[from] ?? 0) - 1) from--;
  return sequences.slice(from);
}

async function readSegment(
  { files, folder, upTo }: { files: FileSystem; folder: string; upTo: LogEnd | undefined },
  sequence: number,
  replay: Replay,
): Promise<{ found: FoundTail; end: SegmentEnd }> {
  const bytes = await readWhole(files, `${folder}/${segmentName(sequence)}`, SEGMENT_BYTES_MAX);
  if (bytes === undefined) throw new CorruptionError("a segment is missing");
  const head = readSegmentHead(bytes);
  if (head.sequence !== sequence) throw new CorruptionError("a segment's name does not match its header");
  replay.beginSegment(sequence);
  const end = walkFrames(acknowledgedOf(bytes, sequence, upTo), head.salt, (frame) => replay.frame(bytes, frame));
  replay.endSegment();
  return { found: { sequence, salt: head.salt, bytes, end: end.end }, end };
}

function acknowledgedOf(bytes: Buffer, sequence: number, upTo: LogEnd | undefined): Buffer {
  if (upTo === undefined || sequence < upTo.sequence) return bytes;
  if (sequence === upTo.sequence) return bytes.subarray(0, upTo.position);
  // An attempt to continue started this segment and failed. Only its checkpoint counts, which repeats the acknowledged
  // state.
  return bytes.subarray(0, firstFrameEnd(bytes));
}

async function checkSnapshot(
  files: FileSystem,
  folder: string,
  { snapshot }: StoreMetadata,
): Promise<SnapshotHead | undefined> {
  if (snapshot === undefined) return undefined;
  const file = await SnapshotFile.open(await openSnapshotFile(files, folder, snapshot), snapshot);
  try {
    await file.verify();
    return file.head;
  } finally {
    await file.close();
  }
}

/**
 * Applies all records in their order.
 *
 * @internal
 */
export class Replay {
  metadata: StoreMetadata | undefined;
  #index = new EntryIndex(0);
  #sequence = 0;
  /** True if the next record is the first of its segment. */
  #isFirst = true;

  beginSegment(sequence: number): void {
    this.#sequence = sequence;
    this.#isFirst = true;
  }

  endSegment(): void {
    if (this.#isFirst) throw new CorruptionError("a segment has no record");
  }

  frame(bytes: Buffer, { from, to }: LogFrame): void {
    const input = new RecordReader(bytes, from, to);
    while (!input.isAtEnd) this.#replayRecord(readRecord(input));
  }

  /** @throws CorruptionError if entries are missing that were not pruned */
  finish(): { metadata: StoreMetadata; index: EntryIndex } {
    const { metadata } = this;
    if (metadata === undefined) throw new CorruptionError("the log has no record");
    const index = this.#index;
    if (index.base > metadata.boundary.index) throw new CorruptionError("segments are missing");
    index.prune(Math.min(metadata.boundary.index, index.end));
    if (index.end !== metadata.last.index)
      throw new CorruptionError("the last entry does not match the log's recorded last position");
    return { metadata, index };
  }

  #replayRecord(record: ReadRecord): void {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (isFirst !== (record.type === "checkpoint"))
      throw new CorruptionError("a segment does not have exactly one checkpoint, at its start");
    if (record.type === "checkpoint") return this.#replayCheckpoint(record.metadata);
    const { metadata } = this;
    if (metadata === undefined) throw new CorruptionError("a record comes before the first checkpoint");
    if (record.type === "entries") {
      this.metadata = this.#replayEntries(metadata, record.heads);
      return;
    }
    if (record.type === "truncate") this.#replayTruncate(metadata, record.last.index);
    if (record.type === "prune") this.#replayPrune(metadata, record.boundary.index);
    if (record.type === "reset") this.#index = new EntryIndex(record.snapshot.index);
    this.metadata = afterRecord(metadata, record);
  }

  /**
   * A checkpoint repeats the state after all earlier segments. The first one is the only source for segments that were
   * deleted.
   */
  #replayCheckpoint(metadata: StoreMetadata): void {
    if (this.metadata === undefined) {
      this.metadata = metadata;
      this.#index = new EntryIndex(metadata.last.index);
    } else if (JSON.stringify(this.metadata) !== JSON.stringify(metadata)) {
      throw new CorruptionError("a segment's checkpoint does not match the segment before it");
    }
  }

  #replayTruncate(metadata: StoreMetadata, last: Index): void {
    if (last < metadata.boundary.index || last >= metadata.last.index)
      throw new CorruptionError("a truncate record points outside the log");
    this.#index.truncate(last + 1);
  }

  #replayPrune(metadata: StoreMetadata, upTo: Index): void {
    if (upTo < metadata.boundary.index || upTo > metadata.last.index)
      throw new CorruptionError("a prune record points outside the log");
    this.#index.prune(Math.min(upTo, this.#index.end));
  }

  #replayEntries(metadata: StoreMetadata, heads: readonly EntryHead[]): StoreMetadata {
    let { last } = metadata;
    for (const { index, term, position, dataBytes } of heads) {
      if (index !== last.index + 1 || index !== this.#index.end + 1)
        throw new CorruptionError("entries are not consecutive");
      this.#index.append(index, term, dataBytes);
      this.#index.place(index, this.#sequence, position);
      last = { index, term };
    }
    return { ...metadata, last };
  }
}
