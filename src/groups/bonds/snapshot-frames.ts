import { LIMITS } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import type { IncarnationId, SnapshotHead } from "../../storage/index.ts";
import { type ByteReader, type ByteWriter, DecodeError } from "../../wire/index.ts";
import { readLogPosition, writeLogPosition } from "./raft-codec.ts";

/** Bytes of a chunk's hash (SHA-256). */
export const HASH_BYTES = 32;

/** Frames for fetching a snapshot from other members. */
export type SnapshotFrame =
  /** Answers a `fetch` of entries that are no longer in the log. The sender has a snapshot up to `index` instead. */
  | { readonly type: "log-begins"; readonly incarnation: IncarnationId; readonly index: Index }
  /** Asks for a snapshot of this index or a later one. */
  | { readonly type: "snapshot-ask"; readonly incarnation: IncarnationId; readonly index: Index }
  /** Answers `snapshot-ask` with the snapshot that the sender has. */
  | { readonly type: "snapshot-offer"; readonly incarnation: IncarnationId; readonly snapshot: SnapshotOffer }
  | {
      readonly type: "snapshot-fetch";
      readonly incarnation: IncarnationId;
      readonly index: Index;
      readonly chunk: number;
    }
  /** Answers `snapshot-fetch`. Without data, the sender no longer has the snapshot. */
  | {
      readonly type: "snapshot-chunk";
      readonly incarnation: IncarnationId;
      readonly index: Index;
      readonly chunk: number;
      readonly data: Uint8Array;
    };

/** Describes a snapshot that a member offers. */
export interface SnapshotOffer extends SnapshotHead {
  /** The hashes of all chunks, in order. Every chunk except the last is `LIMITS.snapshotChunkBytes` long. */
  readonly hashes: Uint8Array;
}

export function writeSnapshotFrame(writer: ByteWriter, frame: SnapshotFrame): void {
  writer.id(frame.incarnation);
  switch (frame.type) {
    case "log-begins":
    case "snapshot-ask":
      writer.varint(frame.index);
      break;
    case "snapshot-offer":
      writeLogPosition(writer, frame.snapshot);
      writer.bytes(frame.snapshot.configuration).varint(frame.snapshot.bytes).fixed(frame.snapshot.hashes);
      break;
    case "snapshot-fetch":
      writer.varint(frame.index).varint(frame.chunk);
      break;
    case "snapshot-chunk":
      writer.varint(frame.index).varint(frame.chunk).fixed(frame.data);
      break;
  }
}

/** @throws DecodeError */
export function readSnapshotFrame(type: SnapshotFrame["type"], reader: ByteReader): SnapshotFrame {
  const incarnation = reader.id() as IncarnationId;
  switch (type) {
    case "log-begins":
    case "snapshot-ask":
      return { type, incarnation, index: reader.varint() };
    case "snapshot-offer":
      return { type, incarnation, snapshot: readOffer(reader) };
    case "snapshot-fetch":
      return { type, incarnation, index: reader.varint(), chunk: reader.varint(LIMITS.snapshotChunksMax) };
    case "snapshot-chunk": {
      const index = reader.varint();
      const chunk = reader.varint(LIMITS.snapshotChunksMax);
      if (reader.remaining > LIMITS.snapshotChunkBytes) throw new DecodeError("snapshot chunk is too long");
      return { type, incarnation, index, chunk, data: reader.rest() };
    }
  }
}

/** The number of chunks of a snapshot with this many bytes. */
export function chunksOf(bytes: number): number {
  return Math.ceil(bytes / LIMITS.snapshotChunkBytes);
}

function readOffer(reader: ByteReader): SnapshotOffer {
  const place = readLogPosition(reader);
  const configuration = reader.bytesCopy(LIMITS.snapshotConfigurationBytesMax);
  const bytes = reader.varint(LIMITS.snapshotChunksMax * LIMITS.snapshotChunkBytes);
  const hashes = reader.rest().slice();
  if (bytes === 0 || hashes.length !== chunksOf(bytes) * HASH_BYTES)
    throw new DecodeError("a snapshot offer must have one hash per chunk");
  return { ...place, configuration, bytes, hashes };
}
