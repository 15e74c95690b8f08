import type { MemberId } from "../../../src/raft/index.ts";
import {
  CorruptionError,
  NewerVersion,
  readSegmentHead,
  SEGMENT_HEAD_BYTES,
  writeSegmentHead,
} from "../../../src/storage/file/frames.ts";
import { RecordReader, RecordWriter } from "../../../src/storage/file/record-bytes.ts";
import {
  type LogRecord,
  readRecord,
  type SnapshotRef,
  type StoreMetadata,
  writeRecord,
} from "../../../src/storage/file/record-codec.ts";
import type { IncarnationId, StoreId } from "../../../src/storage/index.ts";
import { DecodeError } from "../../../src/wire/index.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, id, text } from "./target.ts";

/**
 * Decoders for bytes of a damaged disk. Checksums detect nearly all damage before, but the decoders must be safe
 * without them.
 */
export const storageTargets: readonly FuzzTarget[] = [
  {
    name: "segment-head",
    make: (chance) => {
      const bytes = Buffer.alloc(SEGMENT_HEAD_BYTES);
      writeSegmentHead(bytes, { salt: chance.uint32(), sequence: chance.number() });
      return new Uint8Array(bytes);
    },
    decode: (bytes) => refusing(() => readSegmentHead(view(bytes))),
  },
  {
    name: "log-record",
    make: (chance) => {
      const writer = new RecordWriter();
      writer.restart(0);
      writeRecord(writer, record(chance), () => {});
      return new Uint8Array(writer.take(0));
    },
    decode: (bytes) => refusing(() => readRecord(new RecordReader(view(bytes), 0, bytes.length))),
  },
];

const view = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Turns the store's own errors for unreadable bytes into a `DecodeError`. */
function refusing<T>(decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    if (cause instanceof CorruptionError || cause instanceof NewerVersion) throw new DecodeError(cause.message);
    throw cause;
  }
}

function record(chance: FuzzRandom): LogRecord {
  const place = { index: chance.number(), term: chance.number() };
  const all: readonly (() => LogRecord)[] = [
    () => ({ type: "checkpoint", metadata: metadata(chance) }),
    () => ({ type: "hard-state", hardState: hardState(chance) }),
    () => ({ type: "incarnation", incarnation: id(chance) as IncarnationId }),
    () => ({ type: "truncate", last: place }),
    () => ({ type: "prune", boundary: place }),
    () => ({ type: "snapshot", snapshot: snapshot(chance) }),
    () => ({ type: "reset", snapshot: snapshot(chance) }),
    () => ({ type: "opening", id: openingId(chance) }),
    () => ({
      type: "entries",
      entries: chance.list(5, () => ({ ...place, kind: chance.below(256), data: chance.bytes(chance.size(60)) })),
    }),
  ];
  return chance.pick(all)();
}

function metadata(chance: FuzzRandom): StoreMetadata {
  return {
    storeId: id(chance) as StoreId,
    incarnation: chance.isOneIn(2) ? undefined : (id(chance) as IncarnationId),
    hardState: hardState(chance),
    boundary: { index: chance.number(), term: chance.number() },
    last: { index: chance.number(), term: chance.number() },
    snapshot: chance.isOneIn(2) ? undefined : snapshot(chance),
    openingIds: chance.list(4, () => openingId(chance)),
    openingCount: chance.number(),
  };
}

function hardState(chance: FuzzRandom): StoreMetadata["hardState"] {
  const votedFor = chance.isOneIn(2) ? undefined : (text(chance, 20) as MemberId);
  return { term: chance.number(), votedFor };
}

function snapshot(chance: FuzzRandom): SnapshotRef {
  return { id: openingId(chance), index: chance.number(), term: chance.number(), bytes: chance.number() };
}

const openingId = (chance: FuzzRandom): string => Buffer.from(chance.bytes(16)).toString("hex");
