import { LIMITS, recognizeAcrossCopies } from "../../../env/index.ts";
import type { PeerId } from "../../../identity/index.ts";
import type { ByteReader, ByteWriter } from "../../../wire/index.ts";
import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Clients } from "../clients.ts";
import type { Collection, ContentItem } from "../collection.ts";
import { KIND } from "../kind-codes.ts";
import { claimBytes, lockBytes } from "../memory-costs.ts";
import type { Store } from "../store.ts";
import { KeyMap } from "../structures/key-map.ts";

/** An immutable record of a call that holds a lock or waits for it. */
export interface LockClaim {
  readonly client: number;
  /** Chosen by the client. It counts the client's claims, so a request that is sent twice counts once. */
  readonly number: number;
  readonly peer: PeerId;
  /** The claim expires once the client has sent nothing for this long. */
  readonly leaseMs: number;
  /** How many callers may hold the lock concurrently, according to this client's definition. */
  readonly permits: number;
  /** The position of the command that granted the lock. 0: the claim waits. */
  readonly token: number;
  /** The position of the command that made the claim wait, for monitoring. A snapshot does not keep it. */
  readonly askedAt?: number;
  /** The group's time at `askedAt`. */
  readonly askedMs?: number;
}

/** One lock. Both maps are in order, of grants and of arrival. */
interface Lock {
  readonly key: Key;
  readonly holders: Map<string, LockClaim>;
  readonly waiters: Map<string, LockClaim>;
  /** The position at which the holders last changed, or of the last `markChanged`. */
  changedAt: number;
  /** The position of the last sweep for unresponsive clients. One command may request it many times. */
  sweptAt: number;
}

/** A lock for readers, which must not change it. */
export type SeenLock = Readonly<Pick<Lock, "key" | "changedAt">> & {
  readonly holders: ReadonlyMap<string, LockClaim>;
  readonly waiters: ReadonlyMap<string, LockClaim>;
};

/** A lock as it was at one moment, for snapshots. */
interface LockItem extends Pick<Lock, "key" | "changedAt"> {
  readonly holders: readonly LockClaim[];
  readonly waiters: readonly LockClaim[];
}

/** The locks that are held or requested. A free lock has no waiters. */
export class LockCollection implements Collection {
  readonly kind = KIND.locks;
  readonly name: string;
  changedAt = 0;
  readonly #locks = new KeyMap<Lock>();

  constructor(name: string) {
    this.name = name;
  }

  get size(): number {
    return this.#locks.size;
  }

  get all(): Iterable<SeenLock> {
    return this.#locks.values();
  }

  get(key: Key): SeenLock | undefined {
    return this.#locks.get(key);
  }

  get waiting(): number {
    let count = 0;
    for (const { waiters } of this.#locks.values()) count += waiters.size;
    return count;
  }

  /** The lock's holders, in order of acquisition. */
  holders(key: Key): Iterable<LockClaim> {
    return this.#locks.get(key)?.holders.values() ?? [];
  }

  find(key: Key, client: number, number: number): LockClaim | undefined {
    const lock = this.#locks.get(key);
    const id = idOf({ client, number });
    return lock?.holders.get(id) ?? lock?.waiters.get(id);
  }

  /** Whether a new claim would get the lock immediately. */
  isFree(store: Store, key: Key, permits: number): boolean {
    const lock = this.#locks.get(key);
    return (
      lock === undefined || (lock.waiters.size === 0 && lock.holders.size < Math.min(permits, permitsOf(store, lock)))
    );
  }

  positionOf(key: Key): number {
    return this.#locks.get(key)?.changedAt ?? 0;
  }

  isAt(key: Key, position: number): boolean {
    return this.positionOf(key) === position;
  }

  /** Moves the position of a lock, so that writes which require the former one fail. */
  markChanged(key: Key, position: number): void {
    const lock = this.#locks.get(key);
    if (lock !== undefined) lock.changedAt = position;
  }

  /** Adds a claim, and grants it if the lock is free. */
  add(store: Store, key: Key, claim: LockClaim): void {
    if (this.#locks.get(key) === undefined) store.bytes += lockBytes(store.version);
    const lock = this.#locks.get(key) ?? newLock(key);
    this.#locks.set(key, lock);
    lock.waiters.set(idOf(claim), claim);
    store.lockWaiters++;
    store.bytes += claimBytes(key, store.version);
    store.onChange(this, { after: claim });
    store.onTimed(this.name, key, claim);
    this.#grantToWaiters(store, lock);
  }

  /**
   * Ends a claim, and grants the lock to the next one.
   *
   * @returns false if the claim had ended before
   */
  remove(store: Store, key: Key, client: number, number: number): boolean {
    const claim = this.find(key, client, number);
    const lock = this.#locks.get(key);
    if (claim === undefined || lock === undefined) return false;
    this.#removeClaim(store, lock, claim, false);
    this.#grantToWaiters(store, lock);
    return true;
  }

  /** Ends the claims of clients that were unresponsive for too long, and grants the lock to the next ones. */
  removeSilent(store: Store, key: Key): void {
    const lock = this.#locks.get(key);
    if (lock === undefined || lock.sweptAt === store.position) return;
    lock.sweptAt = store.position;
    for (const claims of [lock.holders, lock.waiters]) {
      for (const claim of claims.values()) if (isSilent(store, claim)) this.#removeClaim(store, lock, claim, true);
    }
    this.#grantToWaiters(store, lock);
  }

  dueOf(key: Key, subject: object, clients: Clients): number | undefined {
    const claim = subject as LockClaim;
    const isThere = this.find(key, claim.client, claim.number) === claim;
    return isThere ? clients.heardMs(claim.client) + claim.leaseMs : undefined;
  }

  /** A transaction reads locks, and cannot change them. */
  fork(): LockCollection {
    return this;
  }

  items(): readonly LockItem[] {
    return Array.from(this.#locks.values(), itemOf);
  }

  writeItem(writer: ByteWriter, { key, changedAt, holders, waiters }: LockItem): void {
    writeKey(writer, key);
    writer.varint(changedAt);
    for (const claims of [holders, waiters]) {
      writer.varint(claims.length);
      for (const claim of claims) writeClaim(writer, claim);
    }
  }

  readItem(reader: ByteReader, onTimed: (key: Key, subject: object) => void): LockItem {
    const key = readKey(reader);
    const lock: Lock = { ...newLock(key), changedAt: reader.varint() };
    for (const [claims, max] of [
      [lock.holders, LIMITS.lockPermitsMax],
      [lock.waiters, LIMITS.lockWaitersMax],
    ] as const) {
      for (let left = reader.count(max, CLAIM_BYTES_MIN); left > 0; left--) {
        const claim = readClaim(reader);
        claims.set(idOf(claim), claim);
      }
    }
    this.#locks.set(key, lock);
    for (const claims of [lock.holders, lock.waiters]) for (const claim of claims.values()) onTimed(key, claim);
    return itemOf(lock);
  }

  bytesOf({ key, holders, waiters }: LockItem, version: number): number {
    return lockBytes(version) + (holders.length + waiters.length) * claimBytes(key, version);
  }

  *content(): Generator<ContentItem, void, void> {
    for (const lock of this.all) yield contentOf(lock);
  }

  contentAt(key: Key): ContentItem | undefined {
    const lock = this.get(key);
    return lock && contentOf(lock);
  }

  /** Grants the lock to the longest-waiting claims, skipping those that would expire immediately. */
  #grantToWaiters(store: Store, lock: Lock): void {
    let permits: number | undefined;
    for (const claim of lock.waiters.values()) {
      if (lock.holders.size >= claim.permits) return;
      permits ??= permitsOf(store, lock);
      if (lock.holders.size >= permits) return;
      if (isSilent(store, claim)) {
        this.#removeClaim(store, lock, claim, true);
        continue;
      }
      const { client, number, peer, leaseMs } = claim;
      const after = { client, number, peer, leaseMs, permits: claim.permits, token: store.position };
      const id = idOf(claim);
      lock.waiters.delete(id);
      store.lockWaiters--;
      lock.holders.set(id, after);
      if (store.version >= 2) permits = Math.min(permits, claim.permits);
      lock.changedAt = store.position;
      store.onChange(this, { before: claim, after });
      store.onTimed(this.name, lock.key, after);
    }
  }

  #removeClaim(store: Store, lock: Lock, claim: LockClaim, isExpired: boolean): void {
    const id = idOf(claim);
    if (lock.waiters.delete(id)) store.lockWaiters--;
    else if (lock.holders.delete(id)) lock.changedAt = store.position;
    if (lock.holders.size + lock.waiters.size === 0) {
      this.#locks.delete(lock.key);
      store.bytes -= lockBytes(store.version);
    }
    store.bytes -= claimBytes(lock.key, store.version);
    store.onChange(this, { before: claim, isExpired });
  }
}
recognizeAcrossCopies("LockCollection", LockCollection);

/** How many holders the present ones allow. Version 1 looks only at the newcomer's `permits`. */
function permitsOf({ version }: Store, { holders }: Lock): number {
  let permits = Number.POSITIVE_INFINITY;
  if (version >= 2) for (const holder of holders.values()) permits = Math.min(permits, holder.permits);
  return permits;
}

function itemOf({ key, changedAt, holders, waiters }: Lock): LockItem {
  return { key, changedAt, holders: [...holders.values()], waiters: [...waiters.values()] };
}

function contentOf({ key, changedAt, holders, waiters }: SeenLock): ContentItem {
  return { key, position: changedAt, holders: Array.from(holders.values(), ({ peer }) => peer), waiting: waiters.size };
}

function newLock(key: Key): Lock {
  return { key, holders: new Map(), waiters: new Map(), changedAt: 0, sweptAt: 0 };
}

let latest = { client: 0, prefix: "0/" };

function idOf({ client, number }: Pick<LockClaim, "client" | "number">): string {
  // Formatting a 48-bit number is slow, and a command names the same client several times.
  if (client !== latest.client) latest = { client, prefix: `${client}/` };
  return latest.prefix + number;
}

function isSilent({ clients, timeMs }: Store, { client, leaseMs }: LockClaim): boolean {
  return clients.heardMs(client) + leaseMs <= timeMs;
}

/** The least that an encoded claim takes. */
const CLAIM_BYTES_MIN = 37;

function writeClaim(writer: ByteWriter, { client, number, peer, leaseMs, permits, token }: LockClaim): void {
  writer.varint(client).varint(number).id(peer).varint(leaseMs).varint(permits).varint(token);
}

function readClaim(reader: ByteReader): LockClaim {
  return {
    client: reader.varint(),
    number: reader.varint(),
    peer: reader.id() as PeerId,
    leaseMs: reader.varint(),
    permits: reader.varint(),
    token: reader.varint(),
  };
}
