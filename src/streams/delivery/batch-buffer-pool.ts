import { Buffer } from "node:buffer";
import { LIMITS } from "../../env/index.ts";
import type { ValueBatch } from "./value-batch.ts";

/** A chunk that is not full has fewer than `streamChunkBytes`, and one more value of that size still fits. */
const BUFFER_BYTES = 2 * LIMITS.streamChunkBytes;

/**
 * A pool for the buffers of a producer's full chunks. A buffer returns to the pool once its values have left every
 * link.
 *
 * New buffers would wait in queues until the garbage collector moves them to the old generation. With values of 64 KiB
 * on Node 20 that caused a full collection every 40 ms, and cost a quarter of the CPU time. Smaller chunks get separate
 * buffers, which are collected young.
 */
export class BatchBufferPool {
  readonly #spares: Buffer[] = [];

  /** Returns a buffer of at least `bytesMin` bytes. Its content is undefined. */
  allocate(bytesMin: number): Buffer {
    if (bytesMin < LIMITS.streamChunkBytes || bytesMin > BUFFER_BYTES) return Buffer.allocUnsafeSlow(bytesMin);
    return this.#spares.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES);
  }

  /** Whether the buffer of this chunk belongs to the pool. */
  isReusable({ frame }: ValueBatch): boolean {
    return frame.buffer.byteLength === BUFFER_BYTES;
  }

  /** Called once by each queue that no longer needs the chunk. The last call returns the buffer to the pool. */
  release(chunk: ValueBatch): void {
    chunk.holders--;
    if (chunk.holders > 0 || !this.isReusable(chunk) || this.#spares.length >= LIMITS.streamSpareBuffersMax) return;
    this.#spares.push(Buffer.from(chunk.frame.buffer));
  }

  /** Drops the spare buffers. */
  clear(): void {
    this.#spares.length = 0;
  }
}
