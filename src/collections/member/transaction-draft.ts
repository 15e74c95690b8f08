import type { Key } from "../keys.ts";
import {
  assertKind,
  type CollectionsState,
  deadlineOf,
  expiresAtOf,
  isWallTtl,
  KeyedCollection,
  LayeredStore,
  type Operation,
  type OperationTypes,
  type Precondition,
  type Store,
} from "../state/index.ts";
import { withRefusalErrors } from "./rejection-errors.ts";
import { encodedBytesMax } from "./write-helpers.ts";

/** Reading more keys than this counts as reading the whole collection. */
const RECORDED_KEYS_MAX = 4_096;
/** How many expired entries an attempt that is repeated anyway has the group check. */
const EXPIRED_PRECONDITIONS_MAX = 64;
/** How much of its command any other attempt spends on them. */
const EXPIRED_BYTES_MAX = 256 * 1_024;

/**
 * A transaction's reads and writes before they are sent. It is layered over the applied state, which cannot change
 * meanwhile because a transaction runs synchronously.
 *
 * `touch` changes no position, so a lagging replica can take a renewed entry for expired. A transaction that read such
 * an entry has the group check it.
 */
export class TransactionDraft extends LayeredStore {
  readonly operations: Operation[] = [];
  /** The `signal` and `timeoutMs` of its writes, which apply to the whole transaction. */
  readonly signals = new Set<AbortSignal>();
  timeoutMs: number | undefined;
  /** False once the transaction's function has returned. */
  isOpen = true;
  /** Set if a conditional write failed, which fails the whole transaction. */
  failure: { readonly error: unknown } | undefined;
  readonly #state: CollectionsState;
  readonly #types: OperationTypes;
  readonly #wallMs: number;
  /** What was read of each collection: some keys, or `all`. */
  readonly #read = new Map<string, Set<Key> | "all">();
  readonly #leases = new Set<Precondition>();
  /**
   * Collections in which a write may have removed keys, depending on all other keys. Any later read depends on all of
   * them too.
   */
  readonly #entangled = new Set<string>();

  /**
   * @param nowMs - the group's time as this member estimates it. In an idle group, that of the last command is long ago
   */
  constructor(state: CollectionsState, types: OperationTypes, nowMs: number, wallMs = 0) {
    super(state, 0);
    this.#wallMs = wallMs;
    this.#state = state;
    this.#types = types;
    this.timeMs = Math.max(state.timeMs, nowMs);
  }

  override get nowMs(): number {
    return this.#wallMs;
  }

  /**
   * Notes a read.
   *
   * @param key - undefined: several keys, the size or the order
   */
  record(collection: string, key: Key | undefined): void {
    const known = this.#read.get(collection);
    if (known === "all") return;
    if (key === undefined || this.#entangled.has(collection)) this.#read.set(collection, "all");
    else if (known === undefined) this.#read.set(collection, new Set([key]));
    else if (known.size < RECORDED_KEYS_MAX) known.add(key);
    else this.#read.set(collection, "all");
  }

  /** Makes the transaction depend on a lease. */
  need(lease: Precondition): void {
    this.#leases.add(lease);
  }

  /** What the group compares: the positions at which all that was read was last written. */
  get preconditions(): readonly Precondition[] {
    const preconditions: Precondition[] = [...this.#leases];
    for (const [name, keys] of this.#read) {
      const collection = this.#state.find(name);
      if (keys === "all") preconditions.push({ type: "whole", collection: name, position: collection?.changedAt ?? 0 });
      else
        for (const key of keys)
          preconditions.push({ type: "key", collection: name, key, position: collection?.positionOf(key) ?? 0 });
    }
    return preconditions;
  }

  /**
   * Preconditions for the entries that reads skipped because of `expiresAt`. A `touch` that this replica lacks may have
   * renewed one without changing its position, so the group removes what has really expired, and checks that they are
   * gone.
   *
   * From version 3, that is no conflict for a collection that was read whole, or a transaction could never commit while
   * entries keep expiring. Otherwise `mustRepeat` is set: two preconditions contradict each other, and the transaction
   * runs again.
   */
  get expiredPreconditions(): { readonly preconditions: readonly Precondition[]; readonly mustRepeat: boolean } {
    const preconditions: Precondition[] = [];
    let contradiction: Precondition | undefined;
    let bytes = 0;
    for (const { name, key, position, isWhole } of this.#skippedEntries()) {
      preconditions.push({ type: "key", collection: name, key, position: 0 });
      bytes += encodedBytesMax(preconditions.at(-1) as Precondition);
      if (!isWhole || bytes > EXPIRED_BYTES_MAX) contradiction ??= { type: "key", collection: name, key, position };
      if (contradiction !== undefined && preconditions.length >= EXPIRED_PRECONDITIONS_MAX) break;
    }
    return contradiction === undefined
      ? { preconditions, mustRepeat: false }
      : { preconditions: [contradiction, ...preconditions], mustRepeat: true };
  }

  *#skippedEntries(): Generator<{ name: string; key: Key; position: number; isWhole: boolean }, void, void> {
    for (const [name, keys] of this.#read) {
      const collection = this.#state.find(name);
      if (!(collection instanceof KeyedCollection) || this.#wallMs < collection.earliestExpiresAt) continue;
      const isWhole = keys === "all";
      const read = isWhole
        ? collection.expiredAt(this.#wallMs)
        : Array.from(keys, (key) => collection.entries.get(key));
      for (const entry of read)
        if (entry !== undefined && expiresAtOf(entry.lifetime) <= this.#wallMs)
          yield { name, key: entry.key, position: entry.position, isWhole };
    }
  }

  /**
   * Applies an operation locally, and records it for the group.
   *
   * @throws `definition-conflict`
   */
  write(operation: Operation): void {
    assertKind(this.find(operation.collection), operation.kind);
    const { collection } = operation;
    const type = this.#types.of(operation);
    try {
      withRefusalErrors(collection, () => type.check?.(this, operation));
    } catch (error) {
      // The error reveals something about the key, so it counts as a read.
      this.record(collection, type.keyOf(operation));
      throw error;
    }
    type.apply(this, operation);
    if (type.dependsOnOrder?.(operation) === true) this.#entangled.add(collection);
    this.operations.push(operation);
  }

  /**
   * The draft has no client whose commands could renew a lease, so a lease reads like a TTL until the transaction
   * commits.
   */
  override lifetimeOf(...[change, former]: Parameters<Store["lifetimeOf"]>): ReturnType<Store["lifetimeOf"]> {
    if (isWallTtl(change)) return deadlineOf(change, this.#wallMs);
    const isLease = typeof change === "object" && "leaseMs" in change;
    return super.lifetimeOf(isLease ? { ttlMs: change.leaseMs } : change, former);
  }
}
