import { LIMITS } from "../../env/index.ts";
import { allocateBytes, SHARED_BYTES_MAX } from "./batch-codec.ts";

/** A log keeps more entries than this by default, so its arenas add little to it. */
const ARENA_ENTRIES_MAX = 1_024;

/**
 * Memory for the large entries of one log. V8 marks the whole heap after every few megabytes of new buffers, but at most once for each buffer, so these
 * entries share buffers that double in size. They are dropped in order, so only the oldest and the newest buffer have unused parts.
 */
export class EntryArena {
  /** The data between the log's snapshots. A buffer is at most half as large, because one entry keeps all of it in memory. */
  logBytes: number = LIMITS.snapshotEveryBytesMin;
  /** Weak, so that a group that has become quiet keeps nothing once its log is compacted. */
  #current: WeakRef<ArrayBuffer> | undefined;
  #used = 0;

  /** A copy of an entry's data, to be kept in the log. */
  keep(data: Uint8Array): Uint8Array {
    const kept = this.#allocate(data.length);
    kept.set(data);
    return kept;
  }

  #allocate(length: number): Uint8Array {
    if (length <= SHARED_BYTES_MAX) {
      const { bytes, start } = allocateBytes(length);
      return new Uint8Array(bytes.buffer, start, length);
    }
    let buffer = this.#current?.deref();
    if (buffer === undefined || length > buffer.byteLength - this.#used) {
      const bytes = Math.min(this.logBytes / 2, ARENA_ENTRIES_MAX * length, 2 * (buffer?.byteLength ?? 0));
      buffer = new ArrayBuffer(Math.max(length, bytes));
      this.#current = new WeakRef(buffer);
      this.#used = 0;
    }
    this.#used += length;
    return new Uint8Array(buffer, this.#used - length, length);
  }
}
