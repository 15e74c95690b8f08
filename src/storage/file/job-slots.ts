import { type DiskJob, JOB_BYTES_MAX } from "./system-calls.ts";
import { type JobReply, SLOT_HEAD_BYTES, SlotState, WORDS, Word } from "./thread-program.ts";

const KiB = 1024;
/** The count and size of the slots, smallest first. The system allocates their pages only when they are first used. */
const SLOTS = [
  [64, 8 * KiB],
  [16, 64 * KiB],
  [4, 272 * KiB],
  [2, JOB_BYTES_MAX + 64 * KiB],
] as const;
/** The space for the names that `readdir` returns. */
const NAMES_BYTES = 256 * KiB;

/** `Atomics.waitAsync` is newer than the library types that this package compiles against. */
const { waitAsync } = Atomics as unknown as {
  readonly waitAsync?: (words: Int32Array, at: number, value: number) => { readonly value: Promise<string> | string };
};

/** The event loop's side of the memory that it shares with disk threads. See `thread-program.ts` for the layout. */
export class JobSlots {
  readonly memory: SharedArrayBuffer;
  readonly offsets: readonly number[];
  readonly #sizes: readonly number[] = SLOTS.flatMap(([count, bytes]) => new Array<number>(count).fill(bytes));
  readonly #words: Int32Array;
  readonly #states: Int32Array;
  readonly #bytes: Buffer;

  static get isSupported(): boolean {
    return typeof SharedArrayBuffer === "function" && waitAsync !== undefined;
  }

  constructor() {
    let end = (WORDS + this.#sizes.length) * 4;
    const offsets = [end];
    for (const bytes of this.#sizes) {
      end += bytes;
      offsets.push(end);
    }
    this.offsets = offsets;
    this.memory = new SharedArrayBuffer(end);
    this.#words = new Int32Array(this.memory, 0, WORDS);
    this.#states = new Int32Array(this.memory, WORDS * 4, this.#sizes.length);
    this.#bytes = Buffer.from(this.memory);
  }

  /** True if a job is waiting for a thread. */
  get hasQueued(): boolean {
    return this.#states.includes(SlotState.queued);
  }
  /** Changes whenever a job is done. */
  get doneCount(): number {
    return Atomics.load(this.#words, Word.done);
  }
  get lastStartedId(): number {
    return Atomics.load(this.#words, Word.started);
  }

  stateOf(slot: number): number {
    return Atomics.load(this.#states, slot);
  }

  /**
   * Copies a job into the smallest free slot that fits, and wakes a thread.
   *
   * @returns the slot; `full` if all that fit are in use; `too-large` if none fits, which takes an overlong path
   */
  put({ calls, bytes }: DiskJob): number | "full" | "too-large" {
    const text = JSON.stringify(calls);
    const length = bytes?.length ?? 0;
    const name = calls[0]?.[0];
    // An error repeats the path, and a character takes up to three bytes.
    const needed = SLOT_HEAD_BYTES + length + (name === "readdir" ? NAMES_BYTES : KiB + 12 * text.length);
    const smallest = this.#sizes.findIndex((size) => size >= needed);
    if (smallest < 0) return "too-large";
    const slot = this.#states.indexOf(SlotState.free, smallest);
    if (slot < 0) return "full";
    const head = this.offsets[slot] as number;
    if (bytes !== undefined && name !== "read") this.#bytes.set(bytes, head + SLOT_HEAD_BYTES);
    this.#bytes.writeInt32LE(length, head);
    this.#bytes.writeInt32LE(this.#bytes.write(text, head + SLOT_HEAD_BYTES + length), head + 4);
    Atomics.store(this.#states, slot, SlotState.queued);
    this.#wakeThreads(1);
    return slot;
  }

  /** Frees the slot of a job that is done, and copies out what it read. Undefined if the result did not fit. */
  take(slot: number, { calls, bytes }: DiskJob): JobReply | undefined {
    const head = this.offsets[slot] as number;
    const from = head + SLOT_HEAD_BYTES;
    const textAt = from + (bytes?.length ?? 0);
    const text = this.#bytes.toString("utf8", textAt, textAt + this.#bytes.readInt32LE(head + 4));
    const reply = text === "" ? undefined : (JSON.parse(text) as JobReply);
    const count = reply?.[1];
    if (calls[0]?.[0] === "read" && typeof count === "number") bytes?.set(this.#bytes.subarray(from, from + count));
    this.free(slot);
    return reply;
  }

  /** No thread may be able to use the slot any more. */
  free(slot: number): void {
    Atomics.store(this.#states, slot, SlotState.free);
  }

  /** Resolves once `doneCount` differs from `seen`. It does not keep the process alive. */
  whenDone(seen: number): Promise<unknown> {
    return Promise.resolve(waitAsync?.(this.#words, Word.done, seen).value);
  }

  /** Blocks until `doneCount` differs from `seen`. Returns false after `timeoutMs`. */
  blockUntilDone(seen: number, timeoutMs: number): boolean {
    return Atomics.wait(this.#words, Word.done, seen, timeoutMs) !== "timed-out";
  }

  /** Makes the threads exit once no job is queued, and resolves `whenDone`. */
  close(): void {
    Atomics.store(this.#words, Word.closed, 1);
    this.#wakeThreads(Number.POSITIVE_INFINITY);
    Atomics.notify(this.#words, Word.done);
  }

  #wakeThreads(threads: number): void {
    Atomics.add(this.#words, Word.queued, 1);
    Atomics.notify(this.#words, Word.queued, threads);
  }
}
