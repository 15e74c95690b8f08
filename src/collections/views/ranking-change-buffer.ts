import { LIMITS } from "../../env/index.ts";
import type { Reset } from "../../groups/index.ts";
import type { Key } from "../keys.ts";
import type { ChangeBuffer } from "../member/watches.ts";
import type { Collection, ItemChange, RankedItem, RankingCollection } from "../state/index.ts";
import { changeBytes } from "./entry-change-buffer.ts";
import { type Synced, syncedAt } from "./synced.ts";

/** An item that was written or removed. */
export interface RankingChange {
  readonly type: "set" | "delete";
  readonly item: RankedItem;
  readonly position: number;
}

/**
 * Buffers a priority queue's changes for one watcher.
 *
 * Unlike a map's, they cannot be merged by key, because the order of equal priorities depends on every change. So a
 * watcher that is more than `LIMITS.watchBytesMax` behind, or whose node loads a snapshot, gets a reset and then all
 * items in order.
 */
export class RankingChangeBuffer<T> implements ChangeBuffer<T | Reset> {
  readonly #where: (key: Key) => boolean;
  readonly #eventOf: (change: RankingChange) => T;
  #reset: Reset | undefined;
  /** The unread items of the state that the watcher starts from. They precede `#waiting`. */
  #items: Iterator<RankedItem, void> | undefined;
  /** The state that the watcher starts from includes all changes up to this position. */
  #itemsAt = 0;
  #marksSynced = false;
  /** Follows `#items`. */
  #synced: Synced | undefined;
  #waiting: (RankingChange | undefined)[] = [];
  /** The number of changes in `#waiting` that were read. */
  #read = 0;
  #bytes = 0;

  constructor(where: (key: Key) => boolean, eventOf: (change: RankingChange) => T) {
    this.#where = where;
    this.#eventOf = eventOf;
  }

  /** Starts with the items that exist. */
  begin(now: Collection | undefined, position = now?.changedAt ?? 0): void {
    // A fork shares its memory with the queue, and does not see later changes.
    const frozen = (now as RankingCollection | undefined)?.fork();
    this.#items = frozen?.range(Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY);
    this.#itemsAt = position;
  }

  /** Queues a `synced` event, now and after each reset. As with `EntryChangeBuffer`, `T` omits it. */
  markSynced(now: Collection | undefined): void {
    this.#marksSynced = true;
    this.#synced = syncedAt(now?.changedAt);
  }

  add({ before, after, position }: ItemChange, now: Collection | undefined, nowAt: number): void {
    const item = (after ?? before) as RankedItem;
    if (position <= this.#itemsAt || !this.#where(item.key)) return;
    this.#waiting.push({ type: after === undefined ? "delete" : "set", item, position });
    this.#bytes += changeBytes(item.key, item.value);
    if (this.#bytes > LIMITS.watchBytesMax) this.replace(undefined, now, nowAt);
  }

  replace(_before: Collection | undefined, after: Collection | undefined, position: number): void {
    this.clear();
    this.#reset = { type: "reset", position };
    this.begin(after, position);
    if (this.#marksSynced) this.#synced = syncedAt(position);
  }

  take(): { readonly event: T | Reset } | undefined {
    const reset = this.#reset;
    this.#reset = undefined;
    if (reset !== undefined) return { event: reset };
    const [item, synced] = [this.#takeBacklogItem(), this.#synced];
    if (item === undefined && synced !== undefined) {
      this.#synced = undefined;
      return { event: synced as T };
    }
    const change = item ?? this.#takeQueuedChange();
    return change && { event: this.#eventOf(change) };
  }

  clear(): void {
    this.#reset = undefined;
    this.#items = undefined;
    this.#synced = undefined;
    this.#waiting = [];
    this.#read = 0;
    this.#bytes = 0;
  }

  #takeBacklogItem(): RankingChange | undefined {
    for (let item = this.#items?.next().value; item; item = this.#items?.next().value) {
      if (this.#where(item.key)) return { type: "set", item, position: item.position };
    }
    this.#items = undefined;
    return undefined;
  }

  #takeQueuedChange(): RankingChange | undefined {
    const change = this.#waiting[this.#read];
    if (change === undefined) return undefined;
    this.#waiting[this.#read++] = undefined;
    this.#bytes -= changeBytes(change.item.key, change.item.value);
    if (this.#read * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#read);
      this.#read = 0;
    }
    return change;
  }
}
