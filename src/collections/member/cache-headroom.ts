import { type MosaikError, mosaikError } from "../../env/index.ts";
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
import { refusalError } from "./rejection-errors.ts";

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
  /** Set if the write has no room. The operations then only remove the old values. */
  readonly refusal?: MosaikError;
  release(): void;
}

/**
 * Other processes cannot see what this one has in flight. At this share of the group's limit, it takes 16 of them to
 * fill the free quarter.
 */
const IN_FLIGHT_SHARE = 1 / 64;

/**
 * Rejects the writes of caches that exceed their limits while the group is at version 1, which lacks `CachePut`. It
 * evicts nothing.
 */
export class CacheHeadroom {
  readonly #options: HeadroomOptions;
  /** What the writes in flight add to the group, and to each cache. */
  #groupBytes = 0;
  readonly #cacheBytes = new Map<string, number>();

  constructor(options: HeadroomOptions) {
    this.#options = options;
  }

  /** False once the group enforces the limits. */
  get isNeeded(): boolean {
    return this.#options.version() < 2;
  }

  /** How much the caches of this process may send before they wait for a result. */
  get inFlightBytesMax(): number {
    if (!this.isNeeded) return Number.POSITIVE_INFINITY;
    return IN_FLIGHT_SHARE * Math.min(this.#options.state()?.bytesMax ?? 0, this.#options.bytesMax);
  }

  recordRefusal(): void {
    const state = this.#options.state();
    if (state !== undefined) state.hasRefusedCache = true;
  }

  /**
   * @param budgetBytes - see `CachePut`
   * @throws `group-full`
   */
  reserve(name: string, puts: readonly Put[], budgetBytes: number): Reservation {
    const state = this.#options.state();
    const found = state?.find(name);
    if (state === undefined || (found !== undefined && found.kind !== KIND.map))
      return { operations: puts, release() {} };
    const map = found as KeyedCollection | undefined;
    const limitBytes = cacheBytesMax(Math.min(state.bytesMax, this.#options.bytesMax));
    // Version 2 counts more for an entry without a lifetime, and the upgrade must not fill the group.
    const upgradeBytes = puts[0]?.lifetime === undefined ? (map?.size ?? 0) * UPGRADE_BYTES : 0;
    const groupFree = limitBytes - state.bytes - upgradeBytes - this.#groupBytes;
    const growth = new Growth();
    for (const put of puts) growth.add(put, 1).add(map?.entries.get(put.key), -1);
    let refusal: MosaikError | undefined;
    if (growth.groupBytes > Math.max(0, groupFree))
      refusal = refusalError({ reason: "reserved", data: limitBytes }, name);
    else if (budgetBytes > 0) {
      const cacheFree = budgetBytes - (map?.evictionOrder.bytes ?? 0) - (this.#cacheBytes.get(name) ?? 0);
      if (growth.cacheBytes > Math.max(0, cacheFree)) refusal = overBudget(name, budgetBytes);
    }
    if (refusal !== undefined) {
      if (budgetBytes === 0) throw refusal;
      return { operations: puts.map(({ key }) => deleteKey(KIND.map, name, key)), refusal, release() {} };
    }
    this.#countReservedBytes(name, growth, 1);
    return { operations: puts, release: () => this.#countReservedBytes(name, growth, -1) };
  }

  #countReservedBytes(name: string, growth: Growth, sign: 1 | -1): void {
    this.#groupBytes += sign * Math.max(0, growth.groupBytes);
    const cacheBytes = (this.#cacheBytes.get(name) ?? 0) + sign * Math.max(0, growth.cacheBytes);
    if (cacheBytes === 0) this.#cacheBytes.delete(name);
    else this.#cacheBytes.set(name, cacheBytes);
  }
}

function overBudget(name: string, bytesMax: number): MosaikError {
  const text = `a write would take \`${name}\` beyond its \`evictAboveBytes\` of ${bytesMax} bytes, and a group at version 1 evicts nothing: delete some entries, or upgrade all members to mosaik 0.3.0 and wait ten minutes`;
  return mosaikError("group-full", text, { outcome: "not-applied", details: { bytesMax }, hidden: { rejected: [] } });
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
