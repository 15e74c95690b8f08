import type { Reset } from "../../groups/index.ts";
import type { Resumable } from "../member/resume-from-position.ts";
import type { ChangeBuffer } from "../member/watches.ts";
import { type Collection, type ItemChange, KIND, type ListCollection, type ListItem } from "../state/index.ts";
import type { ListChange } from "./list.ts";

/** The maximum number of changes queued for a slow reader. */
const CHANGES_MAX = 16_384;
/** The maximum total size of deleted values queued for a slow reader, in characters. */
const DELETED_MAX = 4 * 1_048_576;

interface ListPlace {
  readonly item: ListItem;
  readonly index: number;
}

/** Items that were inserted before the reader subscribed, or that it was too slow to receive. */
interface Backlog {
  readonly places: Iterator<ListPlace, undefined>;
  next: ListPlace | undefined;
  /** See `ListCollection`. */
  readonly isInOrder: boolean;
  /** Where the list was last changed. */
  readonly changedAt: number;
}

/**
 * The changes of a list for one reader: first the backlog, then each change.
 *
 * A list is its own history. If the queue overflows, it is dropped and the reader catches up from the current list.
 * Memory is therefore bounded, and the reader gets every item that still exists. It gets a `reset` if a deletion was
 * dropped, if an item that it never saw is gone, or if items repeat.
 *
 * An event's position is where a reader can resume. So if a command inserts several items, all but the last have the
 * preceding position.
 */
export class ListChangeBuffer<V> implements ChangeBuffer<ListChange<V> | Reset> {
  readonly resumable: Resumable;
  readonly #decode: (value: string) => V;
  #backlog: Backlog | undefined;
  #waiting: ItemChange[] = [];
  /** The changes of `#waiting` that were read. */
  #read = 0;
  /** Items in `#waiting` that belong to the command which is being read. */
  #insertsLeft = 0;
  #deletedSize = 0;
  /** The reader knows all that was inserted up to this position, or does not want it. */
  #reported = 0;
  /** The last item that the reader got, if others of its command are still to come. */
  #last: ListItem | undefined;
  /** Changes up to this position are in the backlog. */
  #backlogTo = 0;
  #isReset = false;
  /** The reader is ahead of this replica. */
  #isPaused = false;
  /** Where a new history started, until the reader has moved to it. 0: the reader's positions mean nothing there. */
  #newStart: number | undefined;

  /** @param since - if undefined, starts with the next change */
  constructor(decode: (value: string) => V, list: ListCollection | undefined, since: number | undefined) {
    this.#decode = decode;
    this.#reported = since ?? list?.changedAt ?? 0;
    if (since !== undefined && list !== undefined) this.#startBacklog(list);
    this.resumable = { since, pause: () => this.#pause(), resume: (now, reset) => this.#resume(now, reset) };
  }

  get isPartial(): boolean {
    return this.#last !== undefined;
  }

  add(change: ItemChange, now: Collection | undefined, nowAt: number): void {
    if (this.#isPaused) return;
    const { before, after, position } = change;
    const isTooMuch = this.#waiting.length - this.#read > CHANGES_MAX || this.#deletedSize > DELETED_MAX;
    // The changes of one command stay together, however many there are.
    if (isTooMuch && this.#waiting.at(-1)?.position !== position) this.#restartFromList(now, nowAt);
    if (position <= this.#backlogTo) {
      if (after === undefined) this.#isReset = true;
      return;
    }
    this.#waiting.push(change);
    if (after === undefined) this.#deletedSize += (before as ListItem).value.length;
  }

  onNewHistory(start: number): void {
    if (this.#newStart !== 0) this.#newStart = start;
  }

  replace(before: Collection | undefined, after: Collection | undefined, position: number): void {
    if (this.#isPaused) return;
    const start = this.#newStart;
    this.#newStart = undefined;
    if (start === 0) {
      this.#reported = 0;
      this.#last = undefined;
      this.#restartFromList(after, position);
      this.#isReset = true;
      return;
    }
    const [old, now] = [before, after] as readonly (ListCollection | undefined)[];
    const oldAt = old?.changedAt ?? this.#reported;
    this.#backlogTo = 0;
    const { deleted, known } = compare(old, now);
    const next = now?.sequence.at(known);
    const isAppended = next === undefined || (now?.isInOrder === true && next.position > oldAt);
    // Items that a new history lacks were not deleted by anyone.
    const isLost = deleted === undefined || (start !== undefined && deleted.length > 0);
    // Items that came and went meanwhile are in neither of the two lists.
    if (isLost || !isAppended || (now?.droppedAt ?? 0) > oldAt) {
      // The group has restarted from an earlier state, and these items were inserted after it.
      if (!isAppended && now?.isInOrder === true) this.#reported = Math.min(this.#reported, next.position - 1);
      this.#restartFromList(now, position);
      this.#isReset = true;
      return;
    }
    for (const { item, index } of deleted) this.add(changeOf(oldAt, index, item, undefined), now, position);
    for (const { item, index } of placesOf(now, known)) {
      this.add(changeOf(item.position, index, undefined, item), now, position);
    }
  }

  take(): { readonly event: ListChange<V> | Reset } | undefined {
    if (!this.#isReset) return this.#takeFromBacklog() ?? this.#takeQueuedChange();
    this.#isReset = false;
    this.#last = undefined;
    return { event: { type: "reset", position: this.#reported } };
  }

  clear(): void {
    this.#backlog = undefined;
    this.#isReset = false;
    this.#dropQueuedChanges();
  }

  #pause(): void {
    this.clear();
    this.#isPaused = true;
    this.#reported = this.resumable.since ?? 0;
  }

  #resume(...[now, given]: Parameters<Resumable["resume"]>): void {
    const reset = this.#newStart === 0 ? { since: 0, start: 0 } : given;
    this.#newStart = undefined;
    this.#isPaused = false;
    this.#reported = reset?.since ?? this.#reported;
    if (now !== undefined) this.#startBacklog(now as ListCollection);
    if (reset === undefined) return;
    this.#isReset = true;
    // If no item of the earlier history follows, the reset gets a position of this one, so a reader that stores it is
    // not reset again.
    const backlog = this.#backlog;
    const isOldNext = backlog?.next !== undefined && (!backlog.isInOrder || backlog.next.item.position <= reset.start);
    if (!isOldNext) this.#reported = Math.max(this.#reported, reset.start);
  }

  /** Continues with what the list has and the reader does not know. */
  #startBacklog(list: ListCollection): void {
    const { sequence, isInOrder, changedAt, droppedAt } = list;
    const since = this.#reported;
    const first = isInOrder ? this.#firstUnseenIndex(list) : 0;
    const places = placesOf(list, first, since);
    const next = places.next().value;
    this.#backlog = { places, next, isInOrder, changedAt };
    // As long as the reader knows the oldest item, none is gone that it does not know.
    if (first > 0 || droppedAt <= since) return;
    this.#isReset = true;
    if (isInOrder) this.#reported = (sequence.at(0) as ListItem).position - 1;
  }

  #restartFromList(now: Collection | undefined, nowAt: number): void {
    const isLossy = this.#isReset || this.#waiting.some(({ after }, at) => at >= this.#read && after === undefined);
    this.clear();
    this.#backlogTo = nowAt;
    if (now !== undefined) this.#startBacklog(now as ListCollection);
    if (isLossy) this.#isReset = true;
  }

  /** The index of the first item that the reader does not know, in a list that is in order. */
  #firstUnseenIndex({ sequence }: ListCollection): number {
    const first = sequence.count(({ position }) => position <= this.#reported);
    const last = this.#last;
    if (last === undefined) return first;
    let index = first;
    for (const item of sequence.from(first)) {
      if (item.position !== last.position) break;
      index++;
      if (item === last) return index;
    }
    return first;
  }

  #takeFromBacklog(): { readonly event: ListChange<V> } | undefined {
    const backlog = this.#backlog;
    const place = backlog?.next;
    if (backlog === undefined || place === undefined) return undefined;
    const { places, isInOrder, changedAt } = backlog;
    const { item, index } = place;
    const next = places.next().value;
    backlog.next = next;
    if (next === undefined) return this.#toEvent("insert", item, index, isInOrder ? item.position : changedAt);
    // In a list that is not in order, older items may follow until the end.
    const position = isInOrder ? Math.min(item.position, next.item.position - 1) : this.#reported;
    return this.#toEvent("insert", item, index, position);
  }

  #takeQueuedChange(): { readonly event: ListChange<V> } | undefined {
    const change = this.#waiting[this.#read];
    if (change === undefined) return undefined;
    const { position, index } = change;
    const [before, after] = [change.before, change.after] as readonly (ListItem | undefined)[];
    if (this.#waiting[this.#read - 1]?.position !== position) this.#insertsLeft = this.#countInserts(position);
    this.#read++;
    if (after !== undefined) this.#insertsLeft--;
    this.#deletedSize -= after === undefined ? (before?.value.length ?? 0) : 0;
    const reported = this.#insertsLeft > 0 ? position - 1 : position;
    if (this.#read === this.#waiting.length) this.#dropQueuedChanges();
    else if (this.#read > CHANGES_MAX && this.#read * 2 > this.#waiting.length) {
      // A reader may never catch up completely. The last change that it read stays, to show where a command starts.
      this.#waiting = this.#waiting.slice(this.#read - 1);
      this.#read = 1;
    }
    if (after !== undefined) return this.#toEvent("insert", after, index, reported);
    return this.#toEvent("delete", before as ListItem, index, reported);
  }

  #countInserts(position: number): number {
    let count = 0;
    for (let at = this.#read; this.#waiting[at]?.position === position; at++) {
      if (this.#waiting[at]?.after !== undefined) count++;
    }
    return count;
  }

  #dropQueuedChanges(): void {
    this.#waiting = [];
    this.#read = 0;
    this.#deletedSize = 0;
  }

  /** @param position - the reader knows all that was inserted up to there */
  #toEvent(
    type: "insert" | "delete",
    item: ListItem,
    index: number,
    position: number,
  ): { readonly event: ListChange<V> } {
    this.#reported = position;
    if (type === "insert") this.#last = item.position > position ? item : undefined;
    return { event: { type, index, value: this.#decode(item.value), position } };
  }
}

/** The items from this index on that were inserted after `since`. */
function* placesOf(list: ListCollection | undefined, first: number, since = 0): Generator<ListPlace, undefined, void> {
  let index = first;
  for (const item of list?.sequence.from(first) ?? []) {
    if (item.position > since) yield { item, index };
    index++;
  }
  return undefined;
}

function changeOf(
  position: number,
  index: number,
  before: ListItem | undefined,
  after: ListItem | undefined,
): ItemChange {
  return { collection: "", kind: KIND.list, position, index, before, after, isExpired: false };
}

/**
 * Determines what was deleted between two states of a list.
 *
 * @returns `deleted`: each item with its index at that moment. Undefined: too many
 * @returns `known`: how many items at the start of the later list come from the earlier one
 */
function compare(
  old: ListCollection | undefined,
  now: ListCollection | undefined,
): { readonly deleted: readonly ListPlace[] | undefined; readonly known: number } {
  const deleted: ListPlace[] = [];
  const rest = now?.sequence.from(0)[Symbol.iterator]();
  let next = rest?.next().value;
  let known = 0;
  for (const item of old?.sequence ?? []) {
    if (next !== undefined && next.position === item.position && next.value === item.value) {
      known++;
      next = rest?.next().value;
    } else if (deleted.length <= CHANGES_MAX) deleted.push({ item, index: known });
  }
  return { deleted: deleted.length > CHANGES_MAX ? undefined : deleted, known };
}
