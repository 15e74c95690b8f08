import { type Timed, TimedQueue } from "./structures/timed-queue.ts";

/**
 * Stale items do not count toward `maxBytes`, so they are dropped once there are this many and they make up this share
 * of all.
 */
const STALE = { count: 1_024, share: 0.2 } as const;
/**
 * Items that a sweep checks for each command, and for each item that the command made stale. Checking all in one step
 * would block the event loop.
 */
const CHECKS = { perCommand: 2, perStale: 5 } as const;
/** `take` checks at most this many items for each one that it may return. */
const CHECKS_PER_TAKEN = 4;

/**
 * Tracks what expires next, so that the leader can remove it. It is only an index, so its items are checked against the
 * state.
 *
 * An item stays here when its subject is replaced or its client renews, and is checked again when it becomes due.
 */
export class ExpirySchedule {
  readonly #queue = new TimedQueue();
  #stale = 0;
  /** Items that the current command made stale. */
  #newlyStale = 0;
  /** The current sweep has not checked the items before this index yet. */
  #unchecked = 0;
  readonly #dueOf: (item: Timed) => number | undefined;
  readonly #isLive = (item: Timed): boolean => this.#dueOf(item) !== undefined;

  /** @param dueOf - when the item's subject is due now, by the clock of this schedule. Undefined if it is gone */
  constructor(dueOf: (item: Timed) => number | undefined) {
    this.#dueOf = dueOf;
  }

  /** The number of items, including stale ones. */
  get size(): number {
    return this.#queue.size;
  }
  /** The time of the next check. Undefined if nothing expires. */
  get nextMs(): number | undefined {
    return this.#queue.firstMs;
  }

  add(item: Timed): void {
    this.#enqueueIfExpiring(item, this.#dueOf(item));
  }

  /** Called when the subject of an item is gone. */
  recordStale(): void {
    this.#stale++;
    this.#newlyStale++;
  }

  /** Called after each command. */
  sweep(): void {
    const count = CHECKS.perCommand + CHECKS.perStale * this.#newlyStale;
    this.#newlyStale = 0;
    if (this.#unchecked === 0) {
      if (this.#stale < STALE.count || this.#stale < STALE.share * this.#queue.size) return;
      this.#unchecked = this.#queue.size;
      this.#stale = 0;
    }
    this.#unchecked = this.#queue.retain(this.#isLive, this.#unchecked, count);
  }

  /**
   * Returns the items that are due by `nowMs`, and reschedules them for `againMs` because their removal may fail. It
   * may stop early after many renewed or stale items, so call it again while `nextMs` has passed.
   *
   * @param max - the maximum number of items
   */
  take(nowMs: number, againMs: number, max: number): readonly Timed[] {
    const due: Timed[] = [];
    let checksLeft = CHECKS_PER_TAKEN * max;
    while (checksLeft-- > 0 && due.length < max && (this.nextMs ?? Number.POSITIVE_INFINITY) <= nowMs) {
      const item = this.#queue.pop();
      const dueMs = this.#dueOf(item);
      if (dueMs === undefined) this.#stale--;
      else if (dueMs <= nowMs) due.push(item);
      else this.#enqueueIfExpiring(item, dueMs);
    }
    for (const item of due) this.#enqueueIfExpiring(item, againMs);
    return due;
  }

  #enqueueIfExpiring(item: Timed, dueMs: number | undefined): void {
    if (dueMs !== undefined) this.#queue.push(item, dueMs);
  }
}
