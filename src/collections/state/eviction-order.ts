import { textOfKey } from "./key-map.ts";
import { LIFETIME_MS_MAX } from "./lifetimes.ts";
import { entryBytes } from "./memory.ts";
import { Sequence } from "./sequence.ts";
import type { StoredEntry } from "./stored-entry.ts";

/**
 * The entries of a map in the order of their eviction: soonest to expire, then oldest write, then by key.
 *
 * It depends only on the entries, so it is not part of a snapshot, and each replica builds it when it first needs it.
 */
export class EvictionOrder {
  /** The memory of the entries, as version 2 counts it. */
  bytes = 0;
  readonly #entries = new Sequence<StoredEntry>();

  constructor(entries: Iterable<StoredEntry>) {
    for (const entry of [...entries].sort(compare)) {
      this.#entries.push(entry);
      this.bytes += entryBytes(entry, 2);
    }
  }

  at(index: number): StoredEntry | undefined {
    return this.#entries.at(index);
  }

  replace(before: StoredEntry | undefined, after: StoredEntry | undefined): void {
    if (before !== undefined) {
      this.#entries.removeAfter((entry) => compare(entry, before) < 0);
      this.bytes -= entryBytes(before, 2);
    }
    if (after !== undefined) {
      this.#entries.insertAfter((entry) => compare(entry, after) < 0, after);
      this.bytes += entryBytes(after, 2);
    }
  }
}

function compare(a: StoredEntry, b: StoredEntry): number {
  const difference = endOf(a) - endOf(b) || a.position - b.position;
  if (difference !== 0 || a.key === b.key) return difference;
  return textOfKey(a.key) < textOfKey(b.key) ? -1 : 1;
}

/** Group time and the wall clock cannot be compared. A cache uses `ttlMs` only before version 2, so those entries are the older ones and come first. */
function endOf({ lifetime }: StoredEntry): number {
  if (lifetime === undefined || "client" in lifetime) return Number.MAX_SAFE_INTEGER;
  return "dueMs" in lifetime ? lifetime.dueMs : 4 * LIFETIME_MS_MAX + lifetime.expiresAt;
}
