import { Buffer } from "node:buffer";
import { markAsUntransferable } from "node:worker_threads";

/**
 * Copies of 65 to 256 bytes can share buffers. A dedicated `ArrayBuffer` costs 0.3 us, a third of a consumer's total
 * cost for a 100-byte value. Up to 64 bytes, V8 allocates just as fast. Above 256 bytes, the saving is small, and
 * applications start to transfer buffers instead of copying them.
 */
const SHARED_BYTES_MIN = 65;
export const SHARED_BYTES_MAX = 256;
const POOL_BYTES = 8 * 1024;

/**
 * Copies bytes `start` to `end` (exclusive) into a dedicated buffer, which the application may keep, modify and
 * transfer.
 */
export function copyOf(source: Uint8Array, start: number, end: number): Uint8Array {
  // `slice` of a `Buffer` copies nothing, and a copy of a `Buffer` would be a `Buffer` again.
  return source.constructor === Uint8Array ? source.slice(start, end) : new Uint8Array(source.subarray(start, end));
}

/**
 * Makes short copies cheaply. Each keeps its whole buffer in memory, so share a pool only among values that live about
 * equally long.
 */
export class BytePool {
  #buffer: ArrayBuffer | undefined;
  #used = 0;

  /** Like `copyOf`, but the buffer of a short copy is shared, and cannot be transferred. */
  copy(source: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start;
    if (length < SHARED_BYTES_MIN || length > SHARED_BYTES_MAX) return copyOf(source, start, end);
    if (this.#buffer === undefined || length > POOL_BYTES - this.#used) {
      this.#buffer = newSharedBuffer();
      this.#used = 0;
    }
    const copy = new Uint8Array(this.#buffer, this.#used, length);
    // Align copies to 8 bytes, so that they can back typed arrays with wider elements.
    this.#used += (length + 7) & ~7;
    copy.set(source.subarray(start, end));
    return copy;
  }
}

/**
 * Creates a buffer that cannot be transferred, like Node's `Buffer` pool, so that transferring one value cannot detach
 * the others.
 */
function newSharedBuffer(): ArrayBuffer {
  const { buffer } = Buffer.allocUnsafeSlow(POOL_BYTES);
  markAsUntransferable(buffer);
  return buffer as ArrayBuffer;
}

/** Longest copy that a loop makes. For a few bytes, `set` and the view that it needs cost more than a loop. */
const COPIED_ONE_BY_ONE_MAX = 48;

/** Copies bytes `start` to `end` (exclusive) of `source` into `target`, from offset `at` on. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): void {
  if (end - start > COPIED_ONE_BY_ONE_MAX) target.set(source.subarray(start, end), at);
  else for (let from = start, to = at; from < end; from++, to++) target[to] = source[from] as number;
}
