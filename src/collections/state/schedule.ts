import { type Timed, TimedQueue } from "./timed-queue.ts";

/** Stale items do not count toward `maxBytes`, so they are dropped once there are this many and they make up this share of all. */
const STALE = { count: 1_024, share: 0.2 } as const;

/**
 * Knows what is due next, so that a leader can remove it. It is an index of the state and no part of it: what it says is checked against the state.
 *
 * An item stays here when its subject is replaced, or when a client is heard again. It is looked at again when its time comes.
 */
export class Schedule {
  readonly #queue = new TimedQueue();
  #stale = 0;
  readonly #dueOf: (item: Timed) => number | undefined;

  /** @param dueOf - when the item's subject is due now, by the clock of this schedule. Undefined if it is gone */
  constructor(dueOf: (item: Timed) => number | undefined) {
    this.#dueOf = dueOf;
  }

  /** When to look next. Undefined if nothing has an end. */
  get nextMs(): number | undefined {
    return this.#queue.firstMs;
  }

  add(item: Timed): void {
    this.#addAt(item, this.#dueOf(item));
  }

  /** Called when the subject of an item is gone. */
  noteStale(): void {
    this.#stale++;
  }

  /** Called after each command. */
  sweep(): void {
    if (this.#stale < STALE.count || this.#stale < STALE.share * this.#queue.size) return;
    this.#queue.retain((item) => this.#dueOf(item) !== undefined);
    this.#stale = 0;
  }

  /**
   * Returns what is due by `nowMs`. It comes again at `againMs`, since its removal may fail.
   *
   * @param max - at most so many
   */
  take(nowMs: number, againMs: number, max: number): readonly Timed[] {
    const due: Timed[] = [];
    while (due.length < max && (this.nextMs ?? Number.POSITIVE_INFINITY) <= nowMs) {
      const item = this.#queue.pop();
      const dueMs = this.#dueOf(item);
      if (dueMs === undefined) this.#stale--;
      else if (dueMs <= nowMs) due.push(item);
      else this.#addAt(item, dueMs);
    }
    for (const item of due) this.#addAt(item, againMs);
    return due;
  }

  #addAt(item: Timed, dueMs: number | undefined): void {
    if (dueMs !== undefined) this.#queue.push(item, dueMs);
  }
}
