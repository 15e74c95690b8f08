import { LIMITS } from "../../env/index.ts";

/**
 * Joins the small pieces of a snapshot into chunks of about equal size. Pieces are never split, so a chunk may exceed
 * the size by one piece.
 */
export class SnapshotChunker {
  #pieces: Uint8Array[] = [];
  #bytes = 0;

  /**
   * Adds a piece.
   *
   * @returns a chunk once there is enough for one
   */
  add(piece: Uint8Array): Uint8Array | undefined {
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    return this.#bytes < LIMITS.snapshotChunkBytes ? undefined : this.end();
  }

  /** Returns a chunk with the remaining pieces, if there are any. */
  end(): Uint8Array | undefined {
    if (this.#bytes === 0) return undefined;
    const chunk = new Uint8Array(Buffer.allocUnsafeSlow(this.#bytes).buffer, 0, this.#bytes);
    let at = 0;
    for (const piece of this.#pieces) {
      chunk.set(piece, at);
      at += piece.length;
    }
    this.#pieces = [];
    this.#bytes = 0;
    return chunk;
  }
}

/** The chunks that a `SnapshotChunker` makes of these pieces. The result can be iterated as often as `pieces`. */
export function inChunks(pieces: Iterable<Uint8Array>): Iterable<Uint8Array> {
  return {
    *[Symbol.iterator](): Generator<Uint8Array, void, void> {
      const chunker = new SnapshotChunker();
      for (const piece of pieces) {
        const chunk = chunker.add(piece);
        if (chunk !== undefined) yield chunk;
      }
      const last = chunker.end();
      if (last !== undefined) yield last;
    },
  };
}
