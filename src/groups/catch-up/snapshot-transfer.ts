import { createHash } from "node:crypto";
import { LIMITS, type Slices } from "../../env/index.ts";
import type { SnapshotMark } from "../../raft/index.ts";
import type { SnapshotWriter } from "../../storage/index.ts";
import { HASH_BYTES, type SnapshotOffer } from "../peers/frame-codecs.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { ReplicaState, SnapshotDecoder } from "../replica/snapshot-format.ts";
import type { ChunkRequests } from "./chunk-requests.ts";
import type { ResumeWait } from "./resume-wait.ts";
import { hashOf } from "./snapshot-server.ts";

/** A snapshot that was fetched and checked completely. `writer` has its bytes, which are not installed yet. */
export interface FetchedSnapshot {
  readonly mark: SnapshotMark;
  readonly state: ReplicaState;
  readonly writer: SnapshotWriter;
}

/** The state of one transfer: a snapshot that is being fetched. */
export interface SnapshotTransfer {
  readonly key: string;
  readonly offer: SnapshotOffer;
  readonly voters: SnapshotMark["voters"];
  readonly count: number;
  readonly sources: Set<MemberConnection>;
  readonly decoder: SnapshotDecoder;
  readonly writer: Promise<SnapshotWriter>;
  /** Chunks to ask for, the earliest first. */
  readonly missing: number[];
  /** For each connected member that has been asked for a chunk. */
  readonly requests: Map<MemberConnection, ChunkRequests>;
  readonly resumeWait: ResumeWait;
  readonly arrived: Map<number, Uint8Array>;
  /** The next chunk to decode and write. */
  next: number;
  /** The bytes of that chunk, once the decoder has them. */
  decoding: Uint8Array | undefined;
  readonly slices: Slices;
  /** Decoding of the next chunk is waiting for the next event-loop tick. */
  isPausing: boolean;
  /** Resolves when all writes so far are done. `writing` counts those in flight. */
  written: Promise<void>;
  writing: number;
  /** Set while a custom sync produces the chunks. `onProgress` is called when the window may have moved. */
  sync: { readonly controller: AbortController; onProgress?: () => void } | undefined;
}

/** True if this chunk has the length and the hash from the offer. */
export function isValidChunk({ offer, count }: SnapshotTransfer, chunk: number, data: Uint8Array): boolean {
  const last = offer.bytes - (count - 1) * LIMITS.snapshotChunkBytes;
  if (data.length !== (chunk === count - 1 ? last : LIMITS.snapshotChunkBytes)) return false;
  const expected = offer.hashes.subarray(chunk * HASH_BYTES, (chunk + 1) * HASH_BYTES);
  return Buffer.compare(hashOf(data), expected) === 0;
}

export function hasChunk({ next, decoding, arrived }: SnapshotTransfer, chunk: number): boolean {
  return chunk < next || (chunk === next && decoding !== undefined) || arrived.has(chunk);
}

/** A key that is equal for equal snapshots. */
export function snapshotKeyOf({ index, term, configuration, bytes, hashes }: SnapshotOffer): string {
  const hash = createHash("sha256").update(`${index}/${term}/${bytes}/${configuration.length}/`);
  return hash.update(configuration).update(hashes).digest("hex");
}
