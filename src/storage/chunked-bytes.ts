import type { SnapshotPlace } from "./types.ts";

/** The data of a snapshot in memory. */
export interface SnapshotData {
  readonly length: number;
  push(chunk: Uint8Array): void;
  /** Called once for each reader. */
  open(): Pick<ChunkedBytes, "slice">;
}

/**
 * A byte sequence stored as separate chunks. Joining the chunks of a large snapshot would block the event loop and
 * double its memory use.
 */
export class ChunkedBytes implements SnapshotData {
  readonly #chunks: Uint8Array[] = [];
  /** The position after the last byte of each chunk. */
  readonly #ends: number[] = [];

  static of(...chunks: readonly Uint8Array[]): ChunkedBytes {
    const bytes = new ChunkedBytes();
    for (const chunk of chunks) bytes.push(chunk);
    return bytes;
  }

  get length(): number {
    return this.#ends.at(-1) ?? 0;
  }

  /** Appends a copy of the chunk. */
  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#ends.push(this.length + chunk.length);
    this.#chunks.push(Uint8Array.from(chunk));
  }

  open(): this {
    return this;
  }

  /** Returns a copy of the bytes from `from` up to `to`, as far as there are any. */
  slice(from: number, to: number): Uint8Array {
    const end = Math.min(to, this.length);
    const copy = new Uint8Array(Math.max(0, end - from));
    for (let i = this.#chunkAt(from), at = from; at < end; i++) {
      const chunk = this.#chunks[i] as Uint8Array;
      const start = (this.#ends[i] as number) - chunk.length;
      const piece = chunk.subarray(at - start, end - start);
      copy.set(piece, at - from);
      at += piece.length;
    }
    return copy;
  }

  /** Finds the chunk with this byte by binary search, because a large snapshot has thousands of chunks. */
  #chunkAt(offset: number): number {
    let low = 0;
    let high = this.#ends.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ends[middle] as number) > offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** A snapshot in memory. */
export interface HeldSnapshot extends SnapshotPlace {
  readonly data: SnapshotData;
}
