import type { Key } from "../../keys.ts";
import type { Collection } from "../collection.ts";
import type { Operation } from "../command-types.ts";
import { supersededBy } from "../keyed/keyed-operations.ts";
import { KIND } from "../kind-codes.ts";
import { LockCollection } from "../lock/lock-collection.ts";

/** A cache's name with this prefix names the locks that its `getOrCompute` calls hold. */
export const COMPUTATION_PREFIX = "mosaik:cache:";

/**
 * The values that are being computed for caches. Each has a lock, and its holder stores the result only if the lock's
 * position is still the one at which it started. From version 4, a write to the cache moves that position, so even
 * deleting an absent key keeps the result out.
 */
export class CacheComputations {
  /** By the name of the cache. */
  readonly #locks = new Map<string, LockCollection>();

  get isEmpty(): boolean {
    return this.#locks.size === 0;
  }

  onCreated(collection: Collection): void {
    const cache = cacheOf(collection.name);
    if (cache !== undefined && collection instanceof LockCollection) this.#locks.set(cache, collection);
  }

  onDropped(name: string): void {
    const cache = cacheOf(name);
    if (cache !== undefined) this.#locks.delete(cache);
  }

  /** @param key - undefined if the operation does not name a single key */
  invalidate(operation: Operation, key: Key | undefined, position: number): void {
    const locks = this.#locks.get(operation.collection);
    if (locks === undefined) return;
    if (key !== undefined) return locks.markChanged(key, position);
    const isWritten = supersededBy(operation);
    for (const lock of locks.all) if (isWritten(lock.key)) locks.markChanged(lock.key, position);
  }
}

/** True if the command asks for the lock of a computation. */
export function startsComputation(operations: readonly Operation[]): boolean {
  // Earlier operations only release locks.
  const last = operations.at(-1);
  return last?.kind === KIND.locks && last.collection.startsWith(COMPUTATION_PREFIX);
}

/** The locks of computations leave an eighth of the group free, so a burst of misses cannot block other writes. */
export function computationBytesMax(bytesMax: number): number {
  return Math.floor(0.875 * bytesMax);
}

function cacheOf(name: string): string | undefined {
  return name.startsWith(COMPUTATION_PREFIX) ? name.slice(COMPUTATION_PREFIX.length) : undefined;
}
