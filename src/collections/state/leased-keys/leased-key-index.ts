import type { Key } from "../../keys.ts";
import { ShortestTime } from "../../min-duration.ts";
import type { Operation } from "../command-types.ts";
import { KeyedCollection } from "../keyed/keyed-collection.ts";
import { supersededBy } from "../keyed/keyed-operations.ts";
import { KIND } from "../kind-codes.ts";
import type { ClientLease, LeasedKey, Lifetime } from "../lifetime-codec.ts";
import type { Store } from "../store.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { textOfKey } from "../structures/key-map.ts";
import type { ExpiredLeases } from "./expired-leases.ts";
import { type EndKey, endKey, type PutAgain } from "./leased-key-operations.ts";

type OwnedState = Store & { readonly ownKeys: LeasedKeyIndex | undefined; readonly lapses: ExpiredLeases };

/**
 * Tracks one client's leased keys for the process that is that client. It is a local index, not part of the replicated
 * state.
 *
 * Keys that exist are only counted, because an index of them would take nearly as much memory as their entries. A key
 * that lapsed is kept here, so that the process writes it again. Any other write or delete of the key ends that.
 */
export class LeasedKeyIndex {
  readonly #client: number;
  /** The number of keys that exist, by collection. */
  readonly #counts = new Map<string, number>();
  readonly #lapsed = new Map<string, LeasedKey>();
  readonly #times = new ShortestTime();

  constructor(client: number) {
    this.#client = client;
  }

  /**
   * Finds the keys in a state that replaced another one, and decides which of the missing ones to write again.
   *
   * @param isSameHistory - false if the group has restarted since `former`
   */
  static of(state: OwnedState, client: number, former: OwnedState | undefined, isSameHistory: boolean): LeasedKeyIndex {
    const found = new LeasedKeyIndex(client);
    // A client that never had a lease needs no search.
    const isRemembered = (state.clients.get(client)?.leaseMsMax ?? 0) > 0;
    if (isRemembered) found.#scanState(state);
    for (const lapse of state.lapses.all) if (lapse.lease.client === client) found.#addExpiredKey(lapse);
    if (former?.ownKeys === undefined) return found;
    // Where the record is incomplete, only the previous state is known.
    const areAllLost = !isSameHistory && !isRemembered;
    for (const own of former.ownKeys.#allKeys(former)) {
      const { collection, key } = own;
      if (entryIn(state, collection, key) !== undefined || state.lapses.find(collection, key) !== undefined) continue;
      if (areAllLost || mayHaveLapsedUnrecorded(own, former, state)) found.#addExpiredKey(own);
    }
    return found;
  }

  /** The shortest lease. Infinity if there is no key. */
  get leaseMs(): number {
    return this.#times.ms;
  }
  get hasLapsed(): boolean {
    return this.#lapsed.size > 0;
  }

  /**
   * Forgets the lapsed keys that were written under a lock which is no longer held.
   *
   * @returns the claims of the others, undefined for no lock
   */
  keepHeld(isHeld: (claim: number) => boolean): ReadonlySet<number | undefined> {
    const claims = new Set<number | undefined>();
    for (const { collection, key, lease } of this.#lapsed.values()) {
      if (lease.claim === undefined || isHeld(lease.claim)) claims.add(lease.claim);
      else this.#removeExpiredKey(collection, key);
    }
    return claims;
  }

  /**
   * Operations that write again what has lapsed.
   *
   * @param claim - selects the keys that were written under this lock, instead of under none
   */
  *again(state: Store, claim?: number): Generator<PutAgain> {
    for (const { collection, kind, key, value, lease } of this.#lapsed.values()) {
      // The name may belong to a collection of another kind by now.
      if (lease.claim !== claim || (state.find(collection)?.kind ?? kind) !== kind) continue;
      // Version 1 keeps no record, so it never gets code 34.
      const code = state.lapseOf(collection, key)?.lease.client === this.#client ? 34 : 33;
      yield { code, collection, kind, key, leaseMs: lease.leaseMs, value };
    }
  }

  /** Operations that delete all keys. A write-once value has no such operation, so it stays until its lease expires. */
  *ends(state: Store): Generator<EndKey> {
    for (const { collection, kind, key } of this.#allKeys(state))
      if (kind !== KIND.once) yield endKey(kind, collection, key);
  }

  /** Called when an entry got this lifetime. */
  onTimed(collection: string, key: Key, lifetime: Lifetime): void {
    this.#removeExpiredKey(collection, key);
    if (!this.#isLeasedByClient(lifetime)) return;
    this.#counts.set(collection, (this.#counts.get(collection) ?? 0) + 1);
    this.#times.add(lifetime.leaseMs);
  }

  /** Called when an entry no longer has this lifetime. */
  onUntimed(collection: string, lifetime: Lifetime): void {
    if (!this.#isLeasedByClient(lifetime)) return;
    const left = (this.#counts.get(collection) ?? 0) - 1;
    if (left > 0) this.#counts.set(collection, left);
    else this.#counts.delete(collection);
    this.#times.remove(lifetime.leaseMs);
  }

  onExpired({ name, kind }: KeyedCollection, { key, value, lifetime }: StoredEntry): void {
    if (this.#isLeasedByClient(lifetime)) this.#addExpiredKey({ collection: name, kind, key, value, lease: lifetime });
  }

  /**
   * Called before an operation of any application takes effect.
   *
   * @param key - undefined: it may change all
   */
  onWrite(operation: Operation, key: Key | undefined): void {
    const { collection } = operation;
    const isSuperseded = supersededBy(operation);
    for (const own of key === undefined ? this.#lapsed.values() : [{ collection, key }])
      if (own.collection === collection && isSuperseded(own.key)) this.#removeExpiredKey(collection, own.key);
  }

  #scanState(state: Store): void {
    for (const collection of state.all) {
      if (!(collection instanceof KeyedCollection)) continue;
      for (const { key, subject } of collection.timed()) this.onTimed(collection.name, key, subject);
    }
  }

  /** The keys that exist, and then those that lapsed. */
  *#allKeys(state: Store): Generator<LeasedKey> {
    for (const collection of this.#counts.keys()) {
      const found = state.find(collection) as KeyedCollection;
      for (const { key, subject } of found.timed()) {
        if (!this.#isLeasedByClient(subject)) continue;
        const { value } = found.entries.get(key) as StoredEntry;
        yield { collection, kind: found.kind, key, value, lease: subject };
      }
    }
    yield* this.#lapsed.values();
  }

  #isLeasedByClient(lifetime: Lifetime | undefined): lifetime is ClientLease {
    return lifetime !== undefined && "client" in lifetime && lifetime.client === this.#client;
  }

  /** Adds a key that lapsed. */
  #addExpiredKey(own: LeasedKey): void {
    // No operation can write a write-once value again.
    if (own.kind === KIND.once) return;
    this.#lapsed.set(idOf(own.collection, own.key), own);
    this.#times.add(own.lease.leaseMs);
  }

  /** Forgets a key if it lapsed. */
  #removeExpiredKey(collection: string, key: Key): void {
    const own = this.#lapsed.size === 0 ? undefined : this.#lapsed.get(idOf(collection, key));
    if (own === undefined) return;
    this.#lapsed.delete(idOf(collection, key));
    this.#times.remove(own.lease.leaseMs);
  }
}

/**
 * False if a key that `state` neither has nor records as lapsed was certainly deleted since `former`, before or after
 * its lease ran out.
 */
function mayHaveLapsedUnrecorded(
  { collection, key, lease }: LeasedKey,
  former: OwnedState,
  state: OwnedState,
): boolean {
  const existed = entryIn(former, collection, key) !== undefined;
  if (existed && state.timeMs - former.clients.heardMs(lease.client) < lease.leaseMs) return false;
  const earliest = existed ? former.position + 1 : (former.lapses.find(collection, key)?.position ?? 0);
  return earliest < (state.lapses.completeFrom ?? Number.POSITIVE_INFINITY);
}

function entryIn(store: Store | undefined, collection: string, key: Key): StoredEntry | undefined {
  const found = store?.find(collection);
  return found instanceof KeyedCollection ? found.entries.get(key) : undefined;
}

function idOf(collection: string, key: Key): string {
  return `${collection.length}/${collection}${textOfKey(key)}`;
}
