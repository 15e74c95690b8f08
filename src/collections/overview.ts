import type { PeerId } from "../identity/index.ts";
import { type Collection, type CollectionsState, KINDS, LockCollection, type SeenLock } from "./state/index.ts";

/** The collections of a group in numbers, without keys and values. Plain JSON. */
export interface CollectionsOverview {
  /** The memory that all collections take, and the memory that they may take. */
  readonly bytes: number;
  readonly bytesMax: number;
  /** The number of all collections. */
  readonly count: number;
  /** Those with most entries. */
  readonly listed: readonly CollectionNumbers[];
  /** The number of all locks that somebody holds. */
  readonly lockCount: number;
  /** The locks that most calls wait for, then those that have been held for longest. */
  readonly locks: readonly LockNumbers[];
  /** Calls that wait for any lock. */
  readonly waiting: number;
}

export interface CollectionNumbers {
  readonly name: string;
  /** The kind of collection, such as `map`, `priority-queue` or `locks`. */
  readonly kind: string;
  /** Of locks: those that somebody holds. */
  readonly entries: number;
}

export interface LockNumbers {
  /** The name of the locks that it belongs to. Its key is not told. */
  readonly collection: string;
  /** The peer that holds it. Of several holders, the first one. */
  readonly holder: PeerId;
  readonly holders: number;
  /** The fencing token of the first holder's lease, and the position at which it was granted. */
  readonly token: number;
  readonly position: number;
  /** Calls that wait for it. */
  readonly waiting: number;
}

/** @param listedMax - the collections that are listed, and the locks */
export function overviewOf(
  state: CollectionsState,
  bytesMax: number,
  listedMax: number,
  tokenBase = 0,
): CollectionsOverview {
  const largest = new Ranking<Collection>(listedMax, (a, b) => b.size - a.size);
  const locks = new Ranking<LockNumbers>(listedMax, (a, b) => b.waiting - a.waiting || a.token - b.token);
  let lockCount = 0;
  for (const collection of state.all) {
    largest.add(collection);
    if (!(collection instanceof LockCollection)) continue;
    lockCount += collection.size;
    for (const numbers of numbersOf(collection, listedMax, tokenBase)) locks.add(numbers);
  }
  return {
    bytes: state.bytes,
    bytesMax,
    count: state.count,
    listed: largest.first.map(({ name, kind, size }) => ({ name, kind: KINDS[kind].name, entries: size })),
    lockCount,
    locks: locks.first,
    waiting: state.lockWaiters,
  };
}

/** The most wanted locks of one name. They are ranked as they are, since making the numbers of each one would take far longer. */
function* numbersOf({ name, all }: LockCollection, max: number, tokenBase: number): Generator<LockNumbers, void, void> {
  const ranking = new Ranking<SeenLock>(max, (a, b) => b.waiters.size - a.waiters.size || a.changedAt - b.changedAt);
  for (const lock of all) ranking.add(lock);
  for (const { holders, waiters } of ranking.first) {
    const [first] = holders.values();
    if (first === undefined) continue;
    const { peer: holder, token: position } = first;
    yield {
      collection: name,
      holder,
      holders: holders.size,
      token: tokenBase + position,
      position,
      waiting: waiters.size,
    };
  }
}

/** The first items of any number, in one pass. It keeps twice as many as are wanted, so that it sorts seldom. */
class Ranking<T> {
  readonly #max: number;
  readonly #order: (a: T, b: T) => number;
  #items: T[] = [];
  /** Items behind this one are not among the first. */
  #last: T | undefined;

  constructor(max: number, order: (a: T, b: T) => number) {
    this.#max = max;
    this.#order = order;
  }

  add(item: T): void {
    if (this.#last !== undefined && this.#order(this.#last, item) <= 0) return;
    this.#items.push(item);
    if (this.#items.length < 2 * this.#max) return;
    this.#items = this.first;
    this.#last = this.#items.at(-1);
  }

  get first(): T[] {
    return this.#items.sort(this.#order).slice(0, this.#max);
  }
}
