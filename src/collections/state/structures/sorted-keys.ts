import { hasPrefix, type Key } from "../../keys.ts";

/** A larger bucket is split before it is searched. */
const BUCKET_KEYS_MAX = 128;
const SAMPLES = 16;
/** The parts of a split, besides those that are named by a character's code. */
const PART = { below: -2, stem: -1, above: 0x10000 } as const;

/**
 * Numbers come first, then bigints, then strings. Cursors pass between nodes, so this order is part of the protocol.
 */
export function isKeyBefore(one: Key, other: Key): boolean {
  return typeof one === typeof other ? one < other : typeof one === "number" || typeof other === "string";
}

const compareKeys = (one: Key, other: Key): number => (isKeyBefore(one, other) ? -1 : 1);

/** The keys from `low` up to the `low` of the next bucket, in any order. The first bucket also has all lower keys. */
interface Bucket {
  readonly low: Key;
  readonly keys: Key[];
}

/**
 * The keys of a collection in ascending order. Not part of the replicated state.
 *
 * Sorting a million keys would block for seconds. So they start in one bucket, and a bucket is split, like in a radix
 * sort, only once a call needs it. The first call therefore costs about two visits of all keys, and all calls together
 * a few more.
 */
export class SortedKeys {
  readonly #all: () => Iterable<Key>;
  #buckets: Bucket[] = [{ low: 0, keys: [] }];
  /** The keys that are in no bucket yet. */
  #unsorted: Iterator<Key> | undefined;

  /**
   * @param all - as with a `Map`, its result must visit the keys that are added meanwhile, and skip those that are
   * deleted
   */
  constructor(all: () => Iterable<Key>) {
    this.#all = all;
    this.#unsorted = all()[Symbol.iterator]();
  }

  /**
   * Does a part of the work in advance, for a caller that can wait.
   *
   * @returns true once nothing is left
   */
  sort(count: number): boolean {
    for (let left = count; left > 0 && this.#unsorted !== undefined; left--) {
      const { done, value } = this.#unsorted.next();
      if (done === true) this.#unsorted = undefined;
      else this.#bucketOf(value).keys.push(value);
    }
    return this.#unsorted === undefined;
  }

  add(key: Key): void {
    if (this.#unsorted === undefined) this.#bucketOf(key).keys.push(key);
  }

  delete(key: Key): void {
    const bucket = this.#bucketOf(key);
    const at = bucket.keys.indexOf(key);
    if (at >= 0) bucket.keys.splice(at, 1);
    if (bucket.keys.length === 0 && this.#buckets.length > 1)
      this.#buckets.splice(
        this.#search((low) => !isKeyBefore(key, low)),
        1,
      );
  }

  /** Up to `max` keys that follow those for which `isBefore` holds, as long as `isWithin` holds. */
  range(isBefore: (key: Key) => boolean, isWithin: (key: Key) => boolean, max: number): Key[] {
    if (this.#unsorted !== undefined) this.#buckets = [{ low: 0, keys: Array.from(this.#all()) }];
    this.#unsorted = undefined;
    const found: Key[] = [];
    for (let at = this.#findSmall(isBefore); at < this.#buckets.length; at++) {
      while (this.#trySplit(at));
      for (const key of (this.#buckets[at] as Bucket).keys.sort(compareKeys)) {
        if (isBefore(key)) continue;
        if (found.length === max || !isWithin(key)) return found;
        found.push(key);
      }
    }
    return found;
  }

  #bucketOf(key: Key): Bucket {
    return this.#buckets[this.#findSmall((low) => !isKeyBefore(key, low))] as Bucket;
  }

  #findSmall(holds: (low: Key) => boolean): number {
    for (;;) {
      const at = this.#search(holds);
      if (!this.#trySplit(at)) return at;
    }
  }

  /** The index of the last bucket for which `holds` is true, or 0. */
  #search(holds: (low: Key) => boolean): number {
    let [first, last] = [0, this.#buckets.length - 1];
    while (first < last) {
      const middle = (first + last + 1) >>> 1;
      if (holds((this.#buckets[middle] as Bucket).low)) first = middle;
      else last = middle - 1;
    }
    return first;
  }

  #trySplit(at: number): boolean {
    const bucket = this.#buckets[at] as Bucket;
    if (bucket.keys.length <= BUCKET_KEYS_MAX) return false;
    this.#buckets.splice(at, 1, ...split(bucket));
    return true;
  }
}

/** @returns at least two buckets */
function split({ low, keys }: Bucket): Bucket[] {
  const sample = Array.from({ length: SAMPLES }, (_, at) => keys[Math.floor((at * keys.length) / SAMPLES)] as Key);
  sample.sort(compareKeys);
  const [first, middle, last] = [sample[1], sample[SAMPLES / 2], sample.at(-2)] as [Key, Key, Key];
  const stem = typeof first === "string" ? commonStartOf(first, last as string) : undefined;
  const parts = new Map<number, Key[]>();
  for (const key of keys) {
    const part = stem === undefined ? (isKeyBefore(key, middle) ? PART.below : PART.above) : partOf(key, stem);
    const known = parts.get(part);
    if (known === undefined) parts.set(part, [key]);
    else known.push(key);
  }
  const buckets: Bucket[] = [];
  for (const [part, members] of [...parts].sort(([one], [other]) => one - other)) {
    const previous = buckets.at(-1);
    if (previous === undefined) buckets.push({ low, keys: members });
    else if (previous.keys.length + members.length <= BUCKET_KEYS_MAX / 2) previous.keys.push(...members);
    else if (part === PART.above) buckets.push({ low: members.reduce(lowerOf), keys: members });
    else buckets.push({ low: stem + (part === PART.stem ? "" : String.fromCharCode(part)), keys: members });
  }
  return buckets;
}

function partOf(key: Key, stem: string): number {
  if (!hasPrefix(key, stem)) return isKeyBefore(key, stem) ? PART.below : PART.above;
  return (key as string).length === stem.length ? PART.stem : (key as string).charCodeAt(stem.length);
}

function commonStartOf(one: string, other: string): string {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length++;
  return one.slice(0, length);
}

const lowerOf = (one: Key, other: Key): Key => (isKeyBefore(other, one) ? other : one);
