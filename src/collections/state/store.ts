import { Rejection } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Key } from "../keys.ts";
import { type Client, type Clients, newClient } from "./clients.ts";
import type { Collection, CollectionFactory } from "./collection.ts";
import type { Kind } from "./kind-codes.ts";
import {
  deadlineOf,
  dueMsOf,
  type ExpiredLease,
  expiresAtOf,
  LIFETIME_MS_MAX,
  type Lifetime,
  type LifetimeChange,
} from "./lifetime-codec.ts";
import { collectionBytes } from "./memory-costs.ts";

/** A change to an item, for watchers. */
export interface ItemChange {
  readonly collection: string;
  readonly kind: Kind;
  readonly position: number;
  /** The item as it was. Undefined: there was none. */
  readonly before: object | undefined;
  /** The item as it is now. Undefined: it is gone. */
  readonly after: object | undefined;
  /** The item's lifetime was over. */
  readonly isExpired: boolean;
  /** Only the `expiresAt` of an entry was replaced. That matters just to watchers that skipped the entry as expired. */
  readonly isRenewal?: true;
  /** Of a list: its place there. */
  readonly index: number;
}

/** The end of an attempt at a job, for monitoring. */
export interface EndedAttempt {
  readonly queue: string;
  readonly id: string;
  readonly attempt: number;
  /** `lost`: the worker's lease has expired. */
  readonly result: "done" | "failed" | "rejected" | "lost";
  readonly isLast: boolean;
  /** The reason of its failure. */
  readonly reason?: string | undefined;
  /** The positions of the commands that started and ended it. */
  readonly startedAt: number;
  readonly endedAt: number;
}

/** Why the group rejected a command. A rejected command has no effect. */
export type Refusal =
  /** Something that the caller had read has changed. */
  | "conflict"
  /** Another call has the turn for one of its keys. */
  | "in-line"
  /** The collections have reached their memory limit. */
  | "full"
  /** A cache would use the memory that it must leave free. Since version 2. */
  | "reserved"
  /** A queue, or a list that a queue follows, would grow beyond its limit. Since version 2. */
  | "backlog"
  /** A collection of this name is of another kind. */
  | "kind"
  /** The lease that the write needed is over. */
  | "lease-lost"
  | "not-a-number"
  /** The sum of an increment is beyond the safe integers. Since version 2. */
  | "out-of-range"
  /** The increment of a priority would add an item, and has no value for it. Since version 4. */
  | "no-value"
  /** The items that a remote call would remove do not fit into its reply. Since version 3. */
  | "too-large"
  | "overloaded";

const NO_CLIENTS = newClient(0, 0);

export function refuse(reason: Refusal, data?: unknown): never {
  throw new Rejection(reason, data);
}

/**
 * The collections of a group, as operations see them: the applied state (`CollectionsState`), or what a transaction has
 * made of it so far (`TransactionDraft`).
 */
export abstract class Store {
  readonly #collections = new Map<string, Collection>();
  /**
   * The collection that was found last. The steps of a command look up the same one repeatedly, and the next command
   * often does too.
   */
  #latest: Collection | undefined;
  abstract readonly clients: Clients;
  /** The registry. This file cannot import it, because its operations depend on `Store`. */
  abstract readonly kinds: Readonly<Record<Kind, CollectionFactory>>;
  /**
   * The memory that the collections take, as `version` counts it. It depends only on their contents, so it is equal on
   * all members.
   */
  bytes = 0;
  /** Calls that wait for a lock. */
  lockWaiters = 0;
  /** The memory of the done and cancelled jobs that may be dropped early. */
  finishedJobBytes = 0;
  /** The position of the command that is being applied. */
  position = 0;
  /** The version that the group had agreed on at the command being applied. `apply` never changes within a version. */
  version = 1;
  /** The group's time. */
  timeMs = 0;
  /** The wall clock of the process that sent the command being applied. -1 if the command does not carry it. */
  wallMs = -1;
  /** The time by which deadlines start and end in that command: the leader's wall clock, or `wallMs` before version 7. */
  expiryMs = -1;
  /** Who sent the command that is being applied. */
  client: Client = NO_CLIENTS;
  /** The lock that the command being applied requires. See `ClientLease.claim`. */
  claim: number | undefined;
  /** For monitoring. Not part of the replicated state, and a layer has none. */
  attemptObserver: ((attempt: EndedAttempt) => void) | undefined;

  /** The group's memory limit in bytes. A layer has none, so nothing is dropped there to make room. */
  get bytesMax(): number {
    return Number.POSITIVE_INFINITY;
  }
  /** `bytes` without the entries that caches give up for other collections. */
  get keptBytes(): number {
    return this.bytes;
  }
  /** The wall clock that queues record. */
  get nowMs(): number {
    return Math.min(Math.max(0, this.wallMs), LIFETIME_MS_MAX);
  }
  /** The number of all collections. */
  get count(): number {
    return this.#collections.size;
  }
  get names(): Iterable<string> {
    return this.#collections.keys();
  }
  get all(): Iterable<Collection> {
    return this.#collections.values();
  }

  find(name: string): Collection | undefined {
    if (this.#latest?.name !== name) this.#latest = this.#collections.get(name);
    return this.#latest;
  }

  /** Finds or creates a collection. Its kind has already been checked. */
  open(name: string, kind: Kind): Collection {
    const known = this.find(name);
    if (known !== undefined) return known;
    const made = this.kinds[kind].create(name, kind);
    this.put(made);
    this.bytes += collectionBytes(name, this.kinds[kind], this.version);
    return made;
  }

  put(collection: Collection): void {
    this.#collections.set(collection.name, collection);
    this.#latest = collection;
  }

  /** Removes an empty collection, so that unused names leave nothing behind. */
  drop(name: string): void {
    const known = this.#collections.get(name);
    if (known === undefined) return;
    this.#collections.delete(name);
    this.#latest = undefined;
    this.bytes -= collectionBytes(name, this.kinds[known.kind], this.version);
  }

  isDue(lifetime: Lifetime | undefined): boolean {
    if (lifetime === undefined) return false;
    return dueMsOf(lifetime, this.clients) <= this.timeMs || expiresAtOf(lifetime) <= this.expiryMs;
  }

  /** @param former - the lifetime of the entry that is replaced */
  lifetimeOf(change: LifetimeChange, former: Lifetime | undefined): Lifetime | undefined {
    if (change === undefined) return undefined;
    if (change === "kept") return former;
    if ("onWallClock" in change) return deadlineOf(change, this.expiryMs);
    if ("ttlMs" in change) return { dueMs: this.timeMs + change.ttlMs };
    if ("expiresAt" in change) return { expiresAt: change.expiresAt };
    const { client, claim } = this;
    const { leaseMs } = change;
    client.leaseMsMax = Math.max(client.leaseMsMax, leaseMs);
    return claim === undefined ? { client: client.id, leaseMs } : { client: client.id, leaseMs, claim };
  }

  /** The leased key that expired here and was not written or deleted since, if that is on record. */
  abstract lapseOf(collection: string, key: Key): ExpiredLease | undefined;
  /** Removes what is due at this key. */
  abstract removeDue(collection: string, key: Key): void;
  /** Forgets a client that has been idle for a long time. */
  abstract forget(client: number): void;
  /** Records a voter's memory limit. */
  abstract setMemoryLimit(peer: PeerId, bytesMax: number | undefined): void;
  /** Records that a call of the current client is still queued, or with 0, that it gave up. */
  abstract stay(number: number, waitMs: number): void;

  /** Called when an item was added, replaced or removed. The collection is as after the change. */
  abstract onChange(
    collection: Collection,
    change: { before?: object | undefined; after?: object | undefined; isExpired?: boolean; index?: number },
  ): void;

  /**
   * Makes room for an entry that a cache has just written. A trial evicts nothing, so it never underestimates the
   * memory.
   */
  evictFor(_put: { readonly collection: string; readonly key: Key; readonly budgetBytes: number }): void {}

  /** Called when an increment has evicted its own key. */
  onSumEvicted(): void {}

  /** Called when entries of a map got a `usedAt`. */
  onUsed(_map: Collection): void {}

  /** Called when an entry that had `expiresAt` got a new lifetime and kept its value. */
  onRenewed(_collection: Collection, _entry: object): void {}

  /**
   * Called when something got a lifetime.
   *
   * @param subject - what is due then. See `ExpirySchedule`
   */
  abstract onTimed(collection: string, key: Key, subject: object): void;
  /** Called when a subject of `onTimed` is gone. */
  abstract onUntimed(collection: string, subject: object): void;
}
