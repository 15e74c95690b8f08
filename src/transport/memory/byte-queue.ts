import { assert } from "../../env/index.ts";

/** A queue of bytes. `push` keeps the given chunk without a copy. `take` returns a copy of any length. */
export class ByteQueue {
  #chunks: Uint8Array[] = [];
  /** Index of the first chunk that has bytes left. */
  #first = 0;
  /** Bytes that were taken from that chunk. */
  #offset = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#chunks.push(bytes);
    this.#length += bytes.length;
  }

  take(length: number): Uint8Array {
    assert(length <= this.#length, "cannot take more bytes than the queue holds");
    const taken = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const chunk = this.#chunks[this.#first] as Uint8Array;
      const part = chunk.subarray(this.#offset, this.#offset + length - filled);
      taken.set(part, filled);
      filled += part.length;
      this.#offset += part.length;
      if (this.#offset === chunk.length) this.#dropFirstChunk();
    }
    this.#length -= length;
    return taken;
  }

  #dropFirstChunk(): void {
    this.#first++;
    this.#offset = 0;
    if (this.#first < 64 && this.#first < this.#chunks.length) return;
    this.#chunks = this.#chunks.slice(this.#first);
    this.#first = 0;
  }
}
