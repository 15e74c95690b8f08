import type { Key } from "../keys.ts";
import { ShortestTime } from "../shortest-time.ts";
import type { Kind } from "./collection.ts";
import { textOfKey } from "./key-map.ts";
import { KeyedCollection, type StoredEntry } from "./keyed.ts";
import type { Put } from "./keyed-operations.ts";
import { type Lapses, TOUCH } from "./lapses.ts";
import type { EndKey, PutAgain } from "./leased-key-operations.ts";
import type { Lifetime } from "./lifetimes.ts";
import type { Operation } from "./operation.ts";
import type { Store } from "./store.ts";

type OwnedState = Store & { readonly ownKeys: OwnKeys | undefined; readonly lapses: Lapses };

/** The puts of the calls that have no answer yet, by call. */
export type Unanswered = Iterable<readonly [number, readonly Put[]]>;

/** Whether the operation writes a value that may live as long as its client. */
export function mayBeLeased(operation: Operation): operation is Put {
  const { code, lifetime } = operation as Put;
  return code === 1 && lifetime !== undefined && (lifetime === "kept" || "leaseMs" in lifetime);
}

/** A key that lives as long as this process. */
interface OwnKey {
  readonly collection: string;
  readonly kind: Kind;
  readonly key: Key;
  readonly leaseMs: number;
  /** The entry as it was, if the group removed it since it did not hear this process. */
  readonly lapsed: StoredEntry | undefined;
}

/**
 * The keys that live as long as one client, for the process that is this client. It is an index of the state and no part of it.
 *
 * Keys that exist are only counted, because an index of them would take nearly as much memory as their entries. A key that lapsed is kept here, so that
 * the process writes it again. Any other write or delete of the key ends that.
 */
export class OwnKeys {
  readonly #client: number;
  /** The number of keys that exist, by collection. */
  readonly #counts = new Map<string, number>();
  readonly #lapsed = new Map<string, OwnKey>();
  readonly #times = new ShortestTime();

  constructor(client: number) {
    this.#client = client;
  }

  /**
   * Finds the keys in a state that replaced another one, and decides which of the missing ones to write again.
   *
   * @param isSameHistory - false if the group has started again since `former`
   * @param unanswered - the client's puts by their calls. `state` may include some that `former` never showed
   */
  static of(
    state: OwnedState,
    client: number,
    former: OwnedState | undefined,
    isSameHistory: boolean,
    unanswered: Unanswered = [],
  ): OwnKeys {
    const found = new OwnKeys(client);
    // A client that never had a lease needs no search.
    const isRemembered = (state.clients.get(client)?.leaseMsMax ?? 0) > 0;
    if (isRemembered) found.#search(state);
    if (former?.ownKeys === undefined) return found;
    const areAllLost = !isSameHistory && !isRemembered;
    for (const own of former.ownKeys.#all(former)) {
      const { collection, key } = own;
      if (entryIn(state, collection, key) !== undefined) continue;
      const lapsed = own.lapsed ?? entryIn(former, collection, key);
      // A value that was overwritten before the key lapsed must not return.
      if (lapsed === undefined || (state.lapses.find(collection, key)?.written ?? 0) > lapsed.position) continue;
      if (areAllLost || mayHaveLapsed(own, client, former, state)) found.#add({ ...own, lapsed });
    }
    for (const [call, puts] of unanswered) {
      const position = state.clients.get(client)?.answers.get(call)?.position;
      if (position !== undefined) for (const put of puts) found.#addIfLapsed(put, position, state, former);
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

  /** Operations that write again what has lapsed. */
  *again(state: Store): Generator<PutAgain> {
    for (const { collection, kind, key, leaseMs, lapsed } of this.#lapsed.values()) {
      // The name may belong to a collection of another kind by now.
      const isFree = (state.find(collection)?.kind ?? kind) === kind;
      // Only version 2 has a record, so no older member gets code 34.
      const code = state.ownerOfLapsed(collection, key) === this.#client ? 34 : 33;
      if (isFree && lapsed !== undefined) yield { code, collection, kind, key, leaseMs, value: lapsed.value };
    }
  }

  /** Operations that delete all keys. */
  *ends(state: Store): Generator<EndKey> {
    for (const { collection, kind, key } of this.#all(state)) yield { code: 32, collection, kind, key };
  }

  /** Called when an entry got this lifetime. */
  onTimed(collection: string, key: Key, lifetime: Lifetime): void {
    this.#remove(collection, key);
    const leaseMs = this.#leaseMsOf(lifetime);
    if (leaseMs === undefined) return;
    this.#counts.set(collection, (this.#counts.get(collection) ?? 0) + 1);
    this.#times.add(leaseMs);
  }

  /** Called when an entry no longer has this lifetime. */
  onUntimed(collection: string, lifetime: Lifetime): void {
    const leaseMs = this.#leaseMsOf(lifetime);
    if (leaseMs === undefined) return;
    const left = (this.#counts.get(collection) ?? 0) - 1;
    if (left > 0) this.#counts.set(collection, left);
    else this.#counts.delete(collection);
    this.#times.remove(leaseMs);
  }

  onExpired({ name, kind }: KeyedCollection, entry: StoredEntry): void {
    const leaseMs = this.#leaseMsOf(entry.lifetime);
    if (leaseMs !== undefined) this.#add({ collection: name, kind, key: entry.key, leaseMs, lapsed: entry });
  }

  /** Called before an operation of any program takes effect. @param key - undefined: it may change all */
  onWrite({ collection, code }: Operation, key: Key | undefined): void {
    if (code === TOUCH) return;
    if (key !== undefined) this.#remove(collection, key);
    else for (const own of this.#lapsed.values()) if (own.collection === collection) this.#remove(collection, own.key);
  }

  /** Notes a put that was applied at `position`, if its value is the one that lapsed. */
  #addIfLapsed(
    { collection, kind, key, value, lifetime }: Put,
    position: number,
    state: OwnedState,
    former: OwnedState,
  ): void {
    const lapse = state.lapses.find(collection, key);
    if (lapse?.client !== this.#client || lapse.written !== position || entryIn(state, collection, key) !== undefined)
      return;
    const lease = lifetime === "kept" ? (former.ownKeys as OwnKeys).#find(former, collection, key) : lifetime;
    if (lease === undefined || !("leaseMs" in lease)) return;
    this.#remove(collection, key);
    this.#add({ collection, kind, key, leaseMs: lease.leaseMs, lapsed: { key, value, position, lifetime: undefined } });
  }

  #search(state: Store): void {
    for (const collection of state.all) {
      if (!(collection instanceof KeyedCollection)) continue;
      for (const { key, subject } of collection.timed()) this.onTimed(collection.name, key, subject);
    }
  }

  /** The keys that exist, and then those that lapsed. */
  *#all(state: Store): Generator<OwnKey> {
    for (const collection of this.#counts.keys()) {
      const found = state.find(collection) as KeyedCollection;
      for (const { key, subject } of found.timed()) {
        const leaseMs = this.#leaseMsOf(subject);
        if (leaseMs !== undefined) yield { collection, kind: found.kind, key, leaseMs, lapsed: undefined };
      }
    }
    yield* this.#lapsed.values();
  }

  #find(state: Store, collection: string, key: Key): { readonly leaseMs: number } | undefined {
    const leaseMs = this.#leaseMsOf(entryIn(state, collection, key)?.lifetime);
    return leaseMs === undefined ? this.#lapsed.get(idOf(collection, key)) : { leaseMs };
  }

  /** Undefined unless it is a lease of this client. */
  #leaseMsOf(lifetime: Lifetime | undefined): number | undefined {
    return lifetime !== undefined && "client" in lifetime && lifetime.client === this.#client
      ? lifetime.leaseMs
      : undefined;
  }

  /** Adds a key that lapsed. */
  #add(own: OwnKey): void {
    this.#lapsed.set(idOf(own.collection, own.key), own);
    this.#times.add(own.leaseMs);
  }

  /** Forgets a key if it lapsed. */
  #remove(collection: string, key: Key): void {
    const own = this.#lapsed.size === 0 ? undefined : this.#lapsed.get(idOf(collection, key));
    if (own === undefined) return;
    this.#lapsed.delete(idOf(collection, key));
    this.#times.remove(own.leaseMs);
  }
}

/** False if a key that is missing from `state` was certainly deleted since `former`, before or after its lease ran out. */
function mayHaveLapsed(
  { collection, key, leaseMs, lapsed }: OwnKey,
  client: number,
  former: OwnedState,
  state: OwnedState,
): boolean {
  if (lapsed === undefined && state.timeMs - former.clients.heardMs(client) < leaseMs) return false;
  const earliest = lapsed === undefined ? former.position + 1 : (former.lapses.find(collection, key)?.position ?? 0);
  const { completeFrom = Number.POSITIVE_INFINITY } = state.lapses;
  return earliest < completeFrom || state.lapses.find(collection, key)?.client === client;
}

function entryIn(store: Store | undefined, collection: string, key: Key): StoredEntry | undefined {
  const found = store?.find(collection);
  return found instanceof KeyedCollection ? found.entries.get(key) : undefined;
}

function idOf(collection: string, key: Key): string {
  return `${collection.length}/${collection}${textOfKey(key)}`;
}
