import { LIMITS } from "../../env/index.ts";
import { type Key, keySize } from "../keys.ts";
import type { ChangeBuffer } from "../member/watches.ts";
import type { Collection, ItemChange, KeyedCollection, StoredEntry } from "../state/index.ts";
import { syncedAt } from "./synced.ts";

/** The approximate memory of a queued change, besides its key and value. */
const CHANGE_BYTES = 200;

/**
 * One key that was written or deleted. `before` is the deleted entry: undefined for a write, or if it was dropped to
 * save memory.
 */
export interface EntryChange {
  readonly key: Key;
  readonly position: number;
  readonly before: StoredEntry | undefined;
  readonly after: StoredEntry | undefined;
  readonly isExpired: boolean;
}

interface QueuedChange extends EntryChange {
  /** The reader knows the key, so it has to learn of its deletion. */
  readonly isKnown: boolean;
  /** The change's size, as counted toward the memory limit. */
  readonly bytes: number;
  readonly isAfterGap: boolean;
}

/** Marks the first event after changes were merged or dropped. Other events do not have the field. */
export type GapMark = { readonly isAfterGap?: true };

/**
 * Buffers a map's changes for one watcher, so that it reaches the current state however slowly it reads.
 *
 * The reader gets every change while the queue is within `LIMITS.watchBytesMax`. Beyond that only the last change of
 * each key is kept, until the reader has caught up. Memory is then bounded by the number of keys that the map has or
 * the reader knows, plus that many bytes of deletions.
 */
export class EntryChangeBuffer<T> implements ChangeBuffer<T> {
  readonly #where: (key: Key) => boolean;
  readonly #eventOf: (change: EntryChange, mark: GapMark | undefined) => T;
  #waiting: (QueuedChange | undefined)[] = [];
  /** The changes of `#waiting` that were read. */
  #read = 0;
  /** Replaces `#waiting` after an overflow, until the reader has read everything. */
  readonly #last = new Map<Key, QueuedChange>();
  /** Iterates over `#last`, which may change during the iteration. */
  #rest: Iterator<QueuedChange> | undefined;
  #bytes = 0;
  /** Changes were lost, and no event is marked for it yet. */
  #hasGap = false;
  /**
   * The keys that `begin` skipped as expired. Such an entry can still be renewed, if this replica lags or its clock is
   * ahead.
   */
  readonly #skipped = new Set<Key>();
  #isLive: (entry: StoredEntry) => boolean = () => true;
  #initial: Iterator<StoredEntry, undefined> | undefined;
  /**
   * Set until the reader has got `synced`. `ahead` counts the changes that precede it, and is infinite once they are
   * merged with later ones.
   */
  #synced: { ahead: number; position: number } | undefined;

  constructor(where: (key: Key) => boolean, eventOf: (change: EntryChange, mark: GapMark | undefined) => T) {
    this.#where = where;
    this.#eventOf = eventOf;
  }

  /** Starts with the entries that exist. They do not count toward the bound, because the map holds them anyway. */
  begin(collection: Collection | undefined, isLive: (entry: StoredEntry) => boolean = () => true): void {
    this.#isLive = isLive;
    for (const change of this.#diffStates(undefined, collection, 0)) {
      if (isLive(change.after as StoredEntry)) this.push(change, 0);
      else this.#skipped.add(change.key);
    }
  }

  /**
   * Like `begin`, but in order of insertion and without a copy. The reader must call `addInitial` for all of them
   * before any `add`.
   */
  beginLazily(collection: Collection | undefined, isLive: (entry: StoredEntry) => boolean): void {
    this.#isLive = isLive;
    this.#initial = (collection as KeyedCollection | undefined)?.items()[Symbol.iterator]();
  }

  /**
   * Queues a `synced` event. `T` omits it, because only the public overload of `watch` that has the option shows it.
   */
  markSynced(now: Collection | undefined): void {
    this.#synced = { ahead: this.#waiting.length, position: now?.changedAt ?? 0 };
  }

  addInitial(): boolean {
    const after = this.#initial?.next().value;
    if (after === undefined) this.#initial = undefined;
    else if (!this.#where(after.key)) return true;
    else if (!this.#isLive(after)) this.#skipped.add(after.key);
    else this.push({ key: after.key, position: after.position, before: undefined, after, isExpired: false }, 0);
    return after !== undefined;
  }

  add({ before, after, position, isExpired, isRenewal }: ItemChange): void {
    const { key } = (after ?? before) as StoredEntry;
    if (isRenewal === true) return this.#emitSkippedIfLive(after as StoredEntry, position);
    if (this.#skipped.size > 0) this.#skipped.delete(key);
    if (!this.#where(key)) return;
    this.push({
      key,
      position,
      before: before as StoredEntry | undefined,
      after: after as StoredEntry | undefined,
      isExpired,
    });
  }

  /** Reports the differences. What happened between the two states is unknown. */
  replace(before: Collection | undefined, after: Collection | undefined, position: number): void {
    const changes = this.#diffStates(before, after, position);
    if (changes.length > 0 || before === undefined || before.changedAt !== after?.changedAt) this.#hasGap = true;
    for (const change of changes) {
      this.#skipped.delete(change.key);
      this.push(change);
    }
    for (const key of this.#skipped) {
      const entry = entriesOf(after)?.get(key);
      if (entry !== undefined) this.#emitSkippedIfLive(entry, position);
    }
  }

  #emitSkippedIfLive(after: StoredEntry, position: number): void {
    if (this.#isLive(after) && this.#skipped.delete(after.key))
      this.push({ key: after.key, position, before: undefined, after, isExpired: false });
  }

  take(): { readonly event: T } | undefined {
    const synced = this.#synced;
    const change = synced?.ahead === 0 ? undefined : (this.#takeQueuedChange() ?? this.#takeMergedChange());
    if (synced !== undefined) {
      this.#synced = change && { ahead: synced.ahead - 1, position: Math.max(synced.position, change.position) };
      if (change === undefined) return { event: syncedAt(synced.position) as T };
    }
    return change && { event: this.#eventOf(change, change.isAfterGap ? AFTER_GAP : undefined) };
  }

  clear(): void {
    this.#synced = undefined;
    this.#waiting = [];
    this.#read = 0;
    this.#last.clear();
    this.#rest = undefined;
    this.#bytes = 0;
  }

  push(change: EntryChange, bytes = bytesOf(change)): void {
    const { key, position, after, isExpired } = change;
    const isKnown = change.before !== undefined;
    const before = after === undefined ? change.before : undefined;
    const queued = { key, position, before, after, isExpired, isKnown, bytes, isAfterGap: this.#hasGap };
    if (this.#last.size > 0) return this.#mergeChangeByKey(queued);
    this.#hasGap = false;
    this.#waiting.push(queued);
    this.#bytes += bytes;
    if (this.#bytes <= LIMITS.watchBytesMax) return;
    const [waiting, synced] = [this.#waiting, this.#synced];
    this.clear();
    this.#synced = synced?.ahead ? { ...synced, ahead: Number.POSITIVE_INFINITY } : synced;
    for (const one of waiting) if (one !== undefined) this.#mergeChangeByKey(one);
  }

  /** In the order of their positions. */
  #diffStates(before: Collection | undefined, after: Collection | undefined, position: number): EntryChange[] {
    const [old, now] = [entriesOf(before), entriesOf(after)];
    const changes: EntryChange[] = [];
    for (const entry of old?.values() ?? []) {
      if (now?.get(entry.key) !== undefined || !this.#where(entry.key)) continue;
      changes.push({ key: entry.key, position, before: entry, after: undefined, isExpired: false });
    }
    for (const entry of now?.values() ?? []) {
      const known = old?.get(entry.key);
      // After a loss of quorum, the same position may belong to a different write.
      const isSame = known?.position === entry.position && known.value === entry.value;
      if (isSame || !this.#where(entry.key)) continue;
      changes.push({ key: entry.key, position: entry.position, before: known, after: entry, isExpired: false });
    }
    return changes.sort((a, b) => a.position - b.position);
  }

  #mergeChangeByKey(change: QueuedChange): void {
    const { key, after } = change;
    const former = this.#last.get(key);
    const isKnown = former?.isKnown ?? change.isKnown;
    // The change goes to the end, so that positions grow.
    if (former !== undefined) this.#dropMergedChange(former);
    // The last value of a key is in the map too, so only deletions count.
    const bytes = after === undefined ? change.bytes : 0;
    const fits = this.#bytes + bytes <= LIMITS.watchBytesMax;
    if (change.isAfterGap || former !== undefined || !fits) this.#hasGap = true;
    if (fits) {
      this.#bytes += bytes;
      this.#last.set(key, { ...change, isKnown, bytes });
    } else if (isKnown) this.#last.set(key, { ...change, isKnown, bytes: 0, before: undefined });
  }

  #takeQueuedChange(): QueuedChange | undefined {
    const change = this.#waiting[this.#read];
    if (change === undefined) return undefined;
    this.#waiting[this.#read++] = undefined;
    this.#bytes -= change.bytes;
    if (this.#read * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#read);
      this.#read = 0;
    }
    return change;
  }

  #takeMergedChange(): QueuedChange | undefined {
    if (this.#last.size === 0) return undefined;
    // Reuse one iterator, because a new one would first have to skip all deleted entries.
    this.#rest ??= this.#last.values();
    const { done, value } = this.#rest.next();
    if (done === true) {
      this.#rest = undefined;
      return this.#takeMergedChange();
    }
    this.#dropMergedChange(value);
    const isAfterGap = this.#hasGap;
    this.#hasGap = false;
    return { ...value, isAfterGap };
  }

  #dropMergedChange({ key, bytes }: QueuedChange): void {
    this.#bytes -= bytes;
    this.#last.delete(key);
  }
}

const AFTER_GAP: GapMark = { isAfterGap: true };

function entriesOf(collection: Collection | undefined): KeyedCollection["entries"] | undefined {
  return (collection as KeyedCollection | undefined)?.entries;
}

function bytesOf({ key, before, after }: EntryChange): number {
  return changeBytes(key, (after ?? before)?.value ?? "");
}

/**
 * What a queued change counts toward `LIMITS.watchBytesMax`.
 *
 * @param value - encoded
 */
export function changeBytes(key: Key, value: string): number {
  return CHANGE_BYTES + keySize(key) + value.length;
}
