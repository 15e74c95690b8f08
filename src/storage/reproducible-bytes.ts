import { crc32 } from "node:zlib";
import { mosaikError } from "../env/index.ts";
import { ChunkedBytes, type SnapshotData } from "./chunked-bytes.ts";

/**
 * Bytes that can be produced again, so only their checksums are kept. Each reader produces its own copy, as far as it
 * has read, so it should start at the beginning to avoid blocking the event loop.
 */
export class ReproducibleBytes implements SnapshotData {
  readonly #chunks: Iterable<Uint8Array>;
  readonly #checksums: number[] = [];
  length = 0;

  /** @param chunks - each iteration yields the chunks that are passed to `push` */
  constructor(chunks: Iterable<Uint8Array>) {
    this.#chunks = chunks;
  }

  push(chunk: Uint8Array): void {
    this.#checksums.push(crc32(chunk));
    this.length += chunk.length;
  }

  open(): Pick<ChunkedBytes, "slice"> {
    const chunks = this.#chunks[Symbol.iterator]();
    const bytes = new ChunkedBytes();
    let count = 0;
    const slice = (from: number, to: number): Uint8Array => {
      for (; bytes.length < Math.min(to, this.length); count++) {
        const { done, value } = chunks.next();
        if (done === true || crc32(value) !== this.#checksums[count])
          throw mosaikError(
            "storage-failed",
            "the snapshot in memory has changed since it was taken: restart the node",
          );
        bytes.push(value);
      }
      return bytes.slice(from, to);
    };
    return { slice };
  }
}
