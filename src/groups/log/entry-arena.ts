import { LIMITS } from "../../env/index.ts";

/** A log keeps more entries than this by default, so its arenas add little to it. */
const ARENA_ENTRIES_MAX = 1_024;
/** The buffers for small entries start small, so that a thousand idle groups stay cheap. */
const SMALL_BUFFER_BYTES = { min: 256, max: 16 * 1024 } as const;
const SMALL_ENTRY_BYTES_MAX = SMALL_BUFFER_BYTES.max / 4;

/**
 * Memory for the entries of one log. V8 marks the whole heap after every few megabytes of new buffers, but at most once
 * for each buffer, so entries share buffers that double in size. They are dropped in order, so only the oldest and the
 * newest buffer have unused parts.
 *
 * Logs must not share an arena, because each entry of a quiet group would keep a whole buffer of a busy group's old
 * entries in memory.
 */
export class EntryArena {
  /**
   * The data between the log's snapshots. A buffer is at most half as large, because one entry keeps all of it in
   * memory.
   */
  logBytes: number = LIMITS.snapshotEveryBytesMin;
  /** Weak, so that a group that has become quiet keeps nothing once its log is compacted. */
  #current: WeakRef<ArrayBuffer> | undefined;
  #used = 0;
  /** Small entries have separate buffers, which are too small to be worth a weak reference. */
  #small = new ArrayBuffer(0);
  #smallUsed = 0;

  /** A copy of an entry's data, to be kept in the log. */
  keep(data: Uint8Array): Uint8Array {
    const { length } = data;
    const kept = length <= SMALL_ENTRY_BYTES_MAX ? this.#allocateSmall(length) : this.#allocateLarge(length);
    kept.set(data);
    return kept;
  }

  #allocateSmall(length: number): Uint8Array {
    if (length > this.#small.byteLength - this.#smallUsed) {
      const { min, max } = SMALL_BUFFER_BYTES;
      this.#small = new ArrayBuffer(Math.min(max, Math.max(min, length, 2 * this.#small.byteLength)));
      this.#smallUsed = 0;
    }
    this.#smallUsed += length;
    return new Uint8Array(this.#small, this.#smallUsed - length, length);
  }

  #allocateLarge(length: number): Uint8Array {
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
