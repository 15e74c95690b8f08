/** The records in a frame. Each one changes the state of the store. */
import { assert, LIMITS } from "../../env/index.ts";
import type { Entry, HardState, Index, LogPosition, MemberId, Term } from "../../raft/index.ts";
import type { IncarnationId, StoreId } from "../types.ts";
import { crc32c } from "./crc32c.ts";
import { CorruptionError, NewerVersion } from "./frames.ts";
import type { RecordReader, RecordWriter } from "./record-bytes.ts";

/** Identifies the file of a snapshot. */
export interface SnapshotRef extends LogPosition {
  /** 32 random hex digits. */
  readonly id: string;
  /** The length of the data. */
  readonly bytes: number;
}

/** The whole state of a store except its entries and the snapshot's data. Immutable: each change makes a new value. */
export interface StoreMetadata {
  readonly storeId: StoreId;
  readonly incarnation: IncarnationId | undefined;
  readonly hardState: HardState;
  /** The last entry that is pruned, or that the snapshot replaced. */
  readonly boundary: LogPosition;
  readonly last: LogPosition;
  readonly snapshot: SnapshotRef | undefined;
  readonly openingIds: readonly string[];
  readonly openingCount: number;
}

export type LogRecord =
  /** The first record of each segment. It repeats the state, so that earlier segments can be deleted. */
  | { readonly type: "checkpoint"; readonly metadata: StoreMetadata }
  | { readonly type: "hard-state"; readonly hardState: HardState }
  | { readonly type: "incarnation"; readonly incarnation: IncarnationId }
  /** @param last - the last entry that is kept */
  | { readonly type: "truncate"; readonly last: LogPosition }
  | { readonly type: "entries"; readonly entries: readonly Entry[] }
  | { readonly type: "prune"; readonly boundary: LogPosition }
  | { readonly type: "snapshot"; readonly snapshot: SnapshotRef }
  | { readonly type: "reset"; readonly snapshot: SnapshotRef }
  | { readonly type: "opening"; readonly id: string };

/** The head of an entry in a file. The entry's data is not read with it. */
export interface EntryHead extends LogPosition {
  readonly kind: number;
  /** The position of the head in the bytes that were read. */
  readonly position: number;
  readonly dataBytes: number;
}
/** A record as `readRecord` returns it, with the heads of entries only. */
export type ReadRecord =
  | Exclude<LogRecord, { readonly type: "entries" }>
  | { readonly type: "entries"; readonly heads: readonly EntryHead[] };

const TAGS = {
  checkpoint: 1,
  "hard-state": 2,
  incarnation: 3,
  truncate: 4,
  entries: 5,
  prune: 6,
  snapshot: 7,
  reset: 8,
  opening: 9,
} as const;

/** Checksum, length of the data, kind, term. The checksum covers the index too, which the reader knows. */
export const ENTRY_HEAD_BYTES = 4 + 4 + 1 + 8;
const OPENING_ID_BYTES = 16;
const MEMBER_ID_BYTES_MAX = 1_024;
/** The size of a checkpoint with the longest names. */
export const CHECKPOINT_BYTES_MAX = 512 + MEMBER_ID_BYTES_MAX + OPENING_ID_BYTES * LIMITS.openingIdsMax;

/** The largest size that the record can have. */
export function recordBytesMax(record: LogRecord): number {
  switch (record.type) {
    case "checkpoint":
      return CHECKPOINT_BYTES_MAX;
    case "hard-state":
      return 16 + Buffer.byteLength(record.hardState.votedFor ?? "");
    case "entries":
      return record.entries.reduce((sum, { data }) => sum + ENTRY_HEAD_BYTES + data.length, 16);
    default:
      return 64;
  }
}

/** @param onEntry - called with the position of each entry's head in the written bytes */
export function writeRecord(out: RecordWriter, record: LogRecord, onEntry: (entry: Entry, at: number) => void): void {
  out.uint8(TAGS[record.type]);
  switch (record.type) {
    case "checkpoint":
      return writeMetadata(out, record.metadata);
    case "hard-state":
      return writeHardState(out, record.hardState);
    case "incarnation":
      return out.id(record.incarnation);
    case "truncate":
      return out.place(record.last);
    case "entries":
      return writeEntries(out, record.entries, onEntry);
    case "prune":
      return out.place(record.boundary);
    case "snapshot":
    case "reset":
      return writeSnapshotRef(out, record.snapshot);
    case "opening":
      return out.bytes(Buffer.from(record.id, "hex"));
    default:
      return record satisfies never;
  }
}

/** @throws CorruptionError, NewerVersion */
export function readRecord(input: RecordReader): ReadRecord {
  const tag = input.uint8();
  switch (tag) {
    case TAGS.checkpoint:
      return { type: "checkpoint", metadata: readMetadata(input) };
    case TAGS["hard-state"]:
      return { type: "hard-state", hardState: readHardState(input) };
    case TAGS.incarnation:
      return { type: "incarnation", incarnation: input.id() as IncarnationId };
    case TAGS.truncate:
      return { type: "truncate", last: input.place() };
    case TAGS.entries:
      return { type: "entries", heads: readEntries(input) };
    case TAGS.prune:
      return { type: "prune", boundary: input.place() };
    case TAGS.snapshot:
      return { type: "snapshot", snapshot: readSnapshotRef(input) };
    case TAGS.reset:
      return { type: "reset", snapshot: readSnapshotRef(input) };
    case TAGS.opening:
      return { type: "opening", id: readOpeningId(input) };
    default:
      throw new NewerVersion(`a record has unknown kind ${tag}`);
  }
}

function writeMetadata(out: RecordWriter, metadata: StoreMetadata): void {
  out.id(metadata.storeId);
  out.optional(metadata.incarnation, (id) => out.id(id));
  writeHardState(out, metadata.hardState);
  out.place(metadata.boundary);
  out.place(metadata.last);
  out.optional(metadata.snapshot, (snapshot) => writeSnapshotRef(out, snapshot));
  out.integer(metadata.openingCount);
  out.uint16(metadata.openingIds.length);
  for (const id of metadata.openingIds) out.bytes(Buffer.from(id, "hex"));
}

function readMetadata(input: RecordReader): StoreMetadata {
  return {
    storeId: input.id() as StoreId,
    incarnation: input.optional(() => input.id() as IncarnationId),
    hardState: readHardState(input),
    boundary: input.place(),
    last: input.place(),
    snapshot: input.optional(() => readSnapshotRef(input)),
    openingCount: input.integer(),
    openingIds: Array.from({ length: input.uint16() }, () => readOpeningId(input)),
  };
}

function writeHardState(out: RecordWriter, { term, votedFor }: HardState): void {
  assert(votedFor === undefined || Buffer.byteLength(votedFor) <= MEMBER_ID_BYTES_MAX, "the member id is too long");
  out.integer(term);
  out.optional(votedFor, (id) => out.text(id));
}

function readHardState(input: RecordReader): HardState {
  return { term: input.integer(), votedFor: input.optional(() => input.text() as MemberId) };
}

function writeSnapshotRef(out: RecordWriter, { id, index, term, bytes }: SnapshotRef): void {
  out.bytes(Buffer.from(id, "hex"));
  out.place({ index, term });
  out.integer(bytes);
}

function readSnapshotRef(input: RecordReader): SnapshotRef {
  return { id: readOpeningId(input), ...input.place(), bytes: input.integer() };
}

function readOpeningId(input: RecordReader): string {
  const at = input.skip(OPENING_ID_BYTES);
  return input.bytes.toString("hex", at, at + OPENING_ID_BYTES);
}

function writeEntries(out: RecordWriter, entries: readonly Entry[], onEntry: (entry: Entry, at: number) => void): void {
  out.uint32(entries.length);
  out.integer(entries[0]?.index ?? 0);
  for (const entry of entries) {
    const at = out.length;
    out.uint32(0);
    out.uint32(entry.data.length);
    out.uint8(entry.kind);
    out.integer(entry.term);
    out.bytes(entry.data);
    out.written.writeUInt32LE(entrySum(out.written, at, out.length, entry.index), at);
    onEntry(entry, at);
  }
}

function readEntries(input: RecordReader): readonly EntryHead[] {
  const count = input.uint32();
  const first = input.integer();
  const heads: EntryHead[] = [];
  for (let i = 0; i < count; i++) {
    const position = input.skip(4);
    const dataBytes = input.uint32();
    const kind = input.uint8();
    const term = input.integer();
    input.skip(dataBytes);
    heads.push({ index: first + i, term, kind, position, dataBytes });
  }
  return heads;
}

/** Each entry has a separate checksum, so that it can be verified without reading its whole frame. */
function entrySum(bytes: Buffer, from: number, to: number, index: Index): number {
  return crc32c(bytes, from + 4, to, index >>> 0);
}

/**
 * Reads a single entry, and copies its data.
 *
 * @throws CorruptionError if it is not the wanted entry, or has changed
 */
export function readEntry(bytes: Buffer, at: number, wanted: LogPosition & { readonly dataBytes: number }): Entry {
  const end = at + ENTRY_HEAD_BYTES + wanted.dataBytes;
  if (end > bytes.length) throw new CorruptionError(`entry ${wanted.index} extends past the end of its file`);
  const isIt = bytes.readUInt32LE(at + 4) === wanted.dataBytes && bytes.readDoubleLE(at + 9) === wanted.term;
  if (!isIt || bytes.readUInt32LE(at) !== entrySum(bytes, at, end, wanted.index)) {
    throw new CorruptionError(`entry ${wanted.index} is corrupt`);
  }
  const term: Term = wanted.term;
  const data = new Uint8Array(bytes.subarray(at + ENTRY_HEAD_BYTES, end));
  return { index: wanted.index, term, kind: bytes.readUInt8(at + 8), data };
}

/** Returns the state after a record that has no entries. */
export function afterRecord(
  metadata: StoreMetadata,
  record: Exclude<LogRecord, { readonly type: "entries" }>,
): StoreMetadata {
  switch (record.type) {
    case "checkpoint":
      return record.metadata;
    case "hard-state":
      return { ...metadata, hardState: record.hardState };
    case "incarnation":
      return { ...metadata, incarnation: record.incarnation };
    case "truncate":
      return { ...metadata, last: record.last };
    case "prune":
      return { ...metadata, boundary: record.boundary };
    case "snapshot":
      return { ...metadata, snapshot: record.snapshot };
    case "reset": {
      const { index, term } = record.snapshot;
      return { ...metadata, snapshot: record.snapshot, boundary: { index, term }, last: { index, term } };
    }
    case "opening":
      return {
        ...metadata,
        openingIds: [...metadata.openingIds, record.id].slice(-LIMITS.openingIdsMax),
        openingCount: metadata.openingCount + 1,
      };
    default:
      return record satisfies never;
  }
}
