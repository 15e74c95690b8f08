import { EventQueue, type TimedEvent } from "../../env/index.ts";
import type { Key } from "../keys.ts";

/** Something that ends at some time. */
export interface Timed {
  /** Empty for a client. */
  readonly collection: string;
  readonly key: Key;
  /** The lifetime of an entry, the holder of a lock, or the client. It must be small, since it may stay here for long. */
  readonly subject: object;
}

/** Items that have become useless are dropped once there are so many more of them than live ones. */
const STALE_MIN = 1_024;

/**
 * Knows what is due next, so that a leader can remove it. It is an index of the state and no part of it: what it says is checked against the state.
 *
 * An item stays here when its subject is replaced, or when a client is heard again. It is looked at again when its time comes.
 */
export class Schedule {
  #queue = new EventQueue<Timed & TimedEvent>();
  #sequence = 0;
  #sizeAfterSweep = 0;
  readonly #dueOf: (item: Timed) => number | undefined;

  /** @param dueOf - when the item's subject is due now, by the clock of this schedule. Undefined if it is gone */
  constructor(dueOf: (item: Timed) => number | undefined) {
    this.#dueOf = dueOf;
  }

  /** When to look next. Undefined if nothing has an end. */
  get nextMs(): number | undefined {
    const { first } = this.#queue;
    return first && first.timeUs / 1_000;
  }

  add(item: Timed): void {
    if (this.#queue.size > 2 * this.#sizeAfterSweep + STALE_MIN) this.#sweep();
    this.#addAt(item, this.#dueOf(item));
  }

  /** Adds an item of a state that is being made. None is stale then, so there is nothing to drop. */
  addFirst(item: Timed): void {
    this.#addAt(item, this.#dueOf(item));
    this.#sizeAfterSweep = this.#queue.size;
  }

  /**
   * Returns what is due by `nowMs`. It comes again at `againMs`, since its removal may fail.
   *
   * @param max - at most so many
   */
  take(nowMs: number, againMs: number, max: number): readonly Timed[] {
    const due: Timed[] = [];
    while (due.length < max && (this.nextMs ?? Number.POSITIVE_INFINITY) <= nowMs) {
      const item = this.#queue.pop() as Timed;
      const dueMs = this.#dueOf(item);
      if (dueMs !== undefined && dueMs <= nowMs) due.push(item);
      else this.#addAt(item, dueMs);
    }
    for (const item of due) this.#addAt(item, againMs);
    return due;
  }

  #sweep(): void {
    const before = this.#queue;
    this.#queue = new EventQueue();
    for (let item = before.pop(); item !== undefined; item = before.pop()) this.#addAt(item, this.#dueOf(item));
    this.#sizeAfterSweep = this.#queue.size;
  }

  #addAt({ collection, key, subject }: Timed, dueMs: number | undefined): void {
    if (dueMs === undefined) return;
    this.#queue.push({ timeUs: dueMs * 1_000, sequence: this.#sequence++, collection, key, subject });
  }
}
