import { LIMITS } from "../../../env/index.ts";
import { type ByteReader, type ByteWriter, DecodeError } from "../../../wire/index.ts";
import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Collection, ContentItem } from "../collection.ts";
import { KIND } from "../kind-codes.ts";
import { rankedBytes } from "../memory-costs.ts";
import { ChunkedArray } from "../structures/chunked-array.ts";
import { KeyMap } from "../structures/key-map.ts";
import { type ItemMap, LayeredMap } from "../structures/layered-map.ts";

/** An immutable item of a priority queue. */
export interface RankedItem {
  readonly key: Key;
  /** The encoded value, as that of a `StoredEntry`. */
  readonly value: string;
  readonly priority: number;
  /** The position at which it was last written. */
  readonly position: number;
  /**
   * Breaks ties between equal priorities: lower arrived first. The numbers may differ between members, but their order
   * does not.
   */
  readonly arrival: number;
}

/** The data of a priority queue: keys sorted by priority. */
export class RankingCollection implements Collection {
  readonly kind = KIND.ranking;
  readonly name: string;
  changedAt = 0;
  readonly #entries: ItemMap<Key, RankedItem>;
  /** The same items, the lowest first. */
  readonly #sequence: ChunkedArray<RankedItem>;
  #arrivals: number;

  constructor(
    name: string,
    entries: ItemMap<Key, RankedItem> = new KeyMap<RankedItem>(),
    sequence = new ChunkedArray<RankedItem>(),
    arrivals = 0,
  ) {
    this.name = name;
    this.#entries = entries;
    this.#sequence = sequence;
    this.#arrivals = arrivals;
  }

  get size(): number {
    return this.#sequence.length;
  }
  get min(): RankedItem | undefined {
    return this.#sequence.at(0);
  }
  get max(): RankedItem | undefined {
    return this.#sequence.at(this.size - 1);
  }

  get(key: Key): RankedItem | undefined {
    return this.#entries.get(key);
  }

  /** The number of items before this key, the lowest first. */
  rankOf(key: Key): number | undefined {
    const item = this.get(key);
    return item && this.#sequence.count((other) => isBefore(other, item));
  }

  /** The items from priority `from` to below `below`, the lowest first. Later changes do not show. */
  *range(from: number, below: number): Generator<RankedItem, void, void> {
    for (const item of this.#sequence.after(({ priority }) => priority < from)) {
      if (item.priority >= below) return;
      yield item;
    }
  }

  /** As `range`, the highest first. */
  *descending(from: number, below: number): Generator<RankedItem, void, void> {
    for (const item of this.#sequence.before(({ priority }) => priority < below)) {
      if (item.priority < from) return;
      yield item;
    }
  }

  /** Adds or replaces an item. If its priority is unchanged, it keeps its place. */
  put(item: Omit<RankedItem, "arrival">): RankedItem {
    const former = this.#entries.get(item.key);
    if (former !== undefined) this.remove(former);
    const arrival = former?.priority === item.priority ? former.arrival : this.#arrivals++;
    // Written out, because an object made by a spread takes several times the memory.
    const ranked = { key: item.key, value: item.value, priority: item.priority, position: item.position, arrival };
    this.#entries.set(item.key, ranked);
    this.#sequence.insertAfter((other) => isBefore(other, ranked), ranked);
    return ranked;
  }

  remove(item: RankedItem): void {
    this.#entries.delete(item.key);
    this.#sequence.removeAfter((other) => isBefore(other, item));
  }

  positionOf(key: Key): number {
    return this.#entries.get(key)?.position ?? 0;
  }

  isAt(key: Key, position: number): boolean {
    return this.positionOf(key) === position;
  }

  dueOf(): undefined {}
  fork(): RankingCollection {
    const copy = new RankingCollection(this.name, new LayeredMap(this.#entries), this.#sequence.fork(), this.#arrivals);
    copy.changedAt = this.changedAt;
    return copy;
  }

  items(): Iterable<RankedItem> {
    return this.#sequence.fork();
  }

  writeItem(writer: ByteWriter, { key, value, priority, position }: RankedItem): void {
    writeKey(writer, key);
    writer.latin1(value).float64(priority).varint(position);
  }

  /** The items come in their order. */
  readItem(reader: ByteReader): RankedItem {
    const key = readKey(reader);
    const value = reader.latin1(LIMITS.commandBytesMax);
    const priority = readPriority(reader);
    const item = { key, value, priority, position: reader.varint(), arrival: this.#arrivals++ };
    if (this.#entries.get(key) !== undefined || priority < (this.max?.priority ?? Number.NEGATIVE_INFINITY)) {
      throw new DecodeError("priority queue items are out of order");
    }
    this.#entries.set(key, item);
    this.#sequence.push(item);
    return item;
  }

  bytesOf(item: RankedItem, version: number): number {
    return rankedBytes(item, version);
  }

  *content(): Generator<ContentItem, void, void> {
    for (const { key, value, priority, position } of this.#sequence) yield { key, value, priority, position };
  }

  contentAt(key: Key): ContentItem | undefined {
    const item = this.get(key);
    return item && { key, value: item.value, priority: item.priority, position: item.position };
  }
}

/** @throws DecodeError for an invalid priority */
export function readPriority(reader: ByteReader): number {
  const priority = reader.float64();
  if (!Number.isFinite(priority) || Object.is(priority, -0))
    throw new DecodeError("a priority must be finite and not -0");
  return priority;
}

function isBefore(one: RankedItem, other: RankedItem): boolean {
  return one.priority === other.priority ? one.arrival < other.arrival : one.priority < other.priority;
}
