import { Buffer } from "node:buffer";
import { markAsUntransferable } from "node:worker_threads";

/**
 * Copies of 65 to 256 bytes share pooled buffers. A dedicated `ArrayBuffer` costs 0.3 us, a third of a consumer's total
 * cost for a 100-byte value. Up to 64 bytes, V8 allocates just as fast. Above 256 bytes, the saving is small, and
 * applications start to transfer buffers instead of copying them.
 */
const SHARED_BYTES_MIN = 65;
export const SHARED_BYTES_MAX = 256;
const POOL_BYTES = 8 * 1024;
let pool = newPool();
let used = 0;

/**
 * Copies bytes `start` to `end` (exclusive) for the application, which may keep and modify the copy. It may also
 * transfer the copy's buffer, unless that buffer is shared.
 */
export function copyOf(source: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length >= SHARED_BYTES_MIN && length <= SHARED_BYTES_MAX) {
    const shared = roomFor(length);
    shared.set(source.subarray(start, end));
    return shared;
  }
  // `slice` of a `Buffer` copies nothing, and a copy of a `Buffer` would be a `Buffer` again.
  return source.constructor === Uint8Array ? source.slice(start, end) : new Uint8Array(source.subarray(start, end));
}

function roomFor(length: number): Uint8Array {
  if (length > POOL_BYTES - used) {
    pool = newPool();
    used = 0;
  }
  const room = new Uint8Array(pool, used, length);
  // Align copies to 8 bytes, so that they can back typed arrays with wider elements.
  used += (length + 7) & ~7;
  return room;
}

/**
 * Creates a buffer that cannot be transferred, like Node's `Buffer` pool, so that transferring one value cannot detach
 * the others.
 */
function newPool(): ArrayBuffer {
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
