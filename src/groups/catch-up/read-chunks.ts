import { LIMITS } from "../../env/index.ts";
import type { SnapshotReader } from "../../storage/index.ts";
import { chunksOf } from "../peers/frame-codecs.ts";

/** A read from disk takes at least one event-loop tick, so a busy process needs several in flight. */
const READ_AHEAD_CHUNKS = 8;

export function readChunk(reader: SnapshotReader, chunk: number): Promise<Uint8Array> {
  return reader.read(chunk * LIMITS.snapshotChunkBytes, LIMITS.snapshotChunkBytes);
}

/**
 * Reads all chunks of a snapshot in order. No read is in flight once the iteration has ended, so the reader can be
 * closed.
 */
export async function* readChunks(reader: SnapshotReader): AsyncGenerator<Uint8Array, void, void> {
  const count = chunksOf(reader.head.bytes);
  const reads: Promise<Uint8Array>[] = [];
  try {
    for (let next = 0; next < count || reads.length > 0; ) {
      while (next < count && reads.length < READ_AHEAD_CHUNKS) {
        const read = readChunk(reader, next++);
        read.catch(() => undefined);
        reads.push(read);
      }
      yield await (reads.shift() as Promise<Uint8Array>);
    }
  } finally {
    await Promise.allSettled(reads);
  }
}
