import type { Key } from "../keys.ts";
import { newClient } from "./clients.ts";
import type { Collection } from "./collection.ts";
import type { ExpiredLease } from "./lifetime-codec.ts";
import { Store } from "./store.ts";

/**
 * A copy-on-write layer over a state, which must not change meanwhile. `bytes` is what the layer adds. Locks cannot be
 * changed here.
 */
export class LayeredStore extends Store {
  readonly clients;
  readonly kinds;
  readonly #base: Store;
  /** Collections that were emptied here. */
  readonly #dropped = new Set<string>();

  constructor(base: Store, client: number) {
    super();
    this.#base = base;
    this.clients = base.clients;
    this.kinds = base.kinds;
    this.client = newClient(client, base.timeMs);
    this.timeMs = base.timeMs;
    this.version = base.version;
    // Where entries have a position, those written here come last.
    this.position = base.position + 1;
  }

  override find(name: string): Collection | undefined {
    const own = super.find(name);
    if (own !== undefined || this.#dropped.has(name)) return own;
    const copy = this.#base.find(name)?.fork();
    if (copy !== undefined) this.put(copy);
    return copy;
  }

  override drop(name: string): void {
    super.drop(name);
    this.#dropped.add(name);
  }

  lapseOf(collection: string, key: Key): ExpiredLease | undefined {
    return this.#base.lapseOf(collection, key);
  }

  onChange(collection: Collection): void {
    collection.changedAt = this.position;
    if (collection.size === 0 && collection.isKept !== true) this.drop(collection.name);
  }

  // Only the group's own housekeeping does these.
  onTimed(): void {}
  onUntimed(): void {}
  removeDue(): void {}
  forget(): void {}
  setMemoryLimit(): void {}
  stay(): void {}
}
