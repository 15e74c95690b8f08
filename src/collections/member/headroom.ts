import { LIMITS } from "../../env/index.ts";
import {
  type CollectionsState,
  cacheBytesMax,
  deleteKey,
  entryBytes,
  type KeyedCollection,
  KIND,
  type Operation,
  type Put,
  type StoredEntry,
} from "../state/index.ts";
import { ENVELOPE_BYTES, encodedBytesMax } from "../writes.ts";
import { refusalError } from "./refusals.ts";

export interface HeadroomOptions {
  /** Undefined while this member does not know the collections. */
  readonly state: () => CollectionsState | undefined;
  readonly version: () => number;
  /** This member's limit, which the state lacks until the member has reported it. */
  readonly bytesMax: number;
}

/** A command of a cache. Its bytes stay reserved until `release`. */
export interface Reservation {
  readonly operations: readonly Operation[];
  release(): void;
}

/**
 * Does in this process what `CachePut` does in the group, for a group at version 1, which lacks that operation.
 *
 * It knows the replica and this process's writes in flight. Those of other processes can exceed the limits until they arrive here.
 */
export class Headroom {
  readonly #o: HeadroomOptions;
  /** What the writes in flight add to the group, and to each cache. */
  #groupBytes = 0;
  readonly #cacheBytes = new Map<string, number>();
  /** The entries that they evict. */
  readonly #evicted = new Set<StoredEntry>();

  constructor(options: HeadroomOptions) {
    this.#o = options;
  }

  /** False once the group enforces the limits. */
  get isNeeded(): boolean {
    return this.#o.version() < 2;
  }

  /** @param budgetBytes - see `CachePut` @throws `group-full` */
  reserve(name: string, puts: readonly Put[], budgetBytes: number): Reservation {
    const state = this.#o.state();
    const found = state?.find(name);
    if (state === undefined || (found !== undefined && found.kind !== KIND.map))
      return { operations: puts, release() {} };
    const map = found as KeyedCollection | undefined;
    const limitBytes = cacheBytesMax(Math.min(state.bytesMax, this.#o.bytesMax));
    // Version 2 counts more for an entry without a lifetime, and the upgrade must not fill the group.
    const upgradeBytes = puts[0]?.lifetime === undefined ? (map?.size ?? 0) * UPGRADE_BYTES : 0;
    const groupFree = limitBytes - state.bytes - upgradeBytes - this.#groupBytes;
    const growth = new Growth();
    for (const put of puts) growth.add(put, 1).add(map?.entries.get(put.key), -1);
    const evicted: StoredEntry[] = [];
    if (budgetBytes > 0 && map !== undefined) {
      const cacheFree = budgetBytes - map.evictionOrder.bytes - (this.#cacheBytes.get(name) ?? 0);
      for (const entry of this.#evictable(map, puts)) {
        if (growth.cacheBytes <= cacheFree && growth.groupBytes <= groupFree) break;
        evicted.push(entry);
        growth.add(entry, -1);
      }
    }
    if (growth.groupBytes > Math.max(0, groupFree)) throw refusalError({ reason: "reserved", data: limitBytes }, name);
    this.#count(name, growth, 1);
    for (const entry of evicted) this.#evicted.add(entry);
    return {
      operations: [...puts, ...evicted.map(({ key }) => deleteKey(KIND.map, name, key))],
      release: () => {
        this.#count(name, growth, -1);
        for (const entry of evicted) this.#evicted.delete(entry);
      },
    };
  }

  /** The entries that may be evicted, in order, as far as their deletes fit into one command with the puts. */
  *#evictable({ name, size, evictionOrder }: KeyedCollection, puts: readonly Put[]): Generator<StoredEntry> {
    const written = new Set(puts.map(({ key }) => key));
    let bytes = puts.reduce((sum, put) => sum + encodedBytesMax(put), ENVELOPE_BYTES);
    for (let at = 0; at < size; at++) {
      const entry = evictionOrder.at(at) as StoredEntry;
      if (this.#evicted.has(entry) || written.has(entry.key)) continue;
      bytes += encodedBytesMax(deleteKey(KIND.map, name, entry.key));
      if (bytes > LIMITS.commandBytesMax) return;
      yield entry;
    }
  }

  #count(name: string, growth: Growth, sign: 1 | -1): void {
    this.#groupBytes += sign * Math.max(0, growth.groupBytes);
    const cacheBytes = (this.#cacheBytes.get(name) ?? 0) + sign * growth.cacheBytes;
    if (cacheBytes === 0) this.#cacheBytes.delete(name);
    else this.#cacheBytes.set(name, cacheBytes);
  }
}

const EMPTY = { key: "", value: "", lifetime: undefined };
const UPGRADE_BYTES = entryBytes(EMPTY, 2) - entryBytes(EMPTY, 1);

/** What a command adds. A cache's budget counts as version 2 does, and the group as the version that counts more. */
class Growth {
  groupBytes = 0;
  cacheBytes = 0;

  add(entry: Put | StoredEntry | undefined, sign: 1 | -1): this {
    if (entry === undefined) return this;
    const bytes = entryBytes(entry, 2);
    this.groupBytes += sign * Math.max(bytes, entryBytes(entry, 1));
    this.cacheBytes += sign * bytes;
    return this;
  }
}
