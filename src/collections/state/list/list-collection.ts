import { LIMITS, recognizeAcrossCopies } from "../../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../../wire/index.ts";
import type { Collection, ContentItem } from "../collection.ts";
import { KIND } from "../kind-codes.ts";
import { itemBytes } from "../memory-costs.ts";
import { ChunkedArray } from "../structures/chunked-array.ts";

/** An immutable item of a list. */
export interface ListItem {
  /** The encoded value, as that of a `StoredEntry`. */
  readonly value: string;
  /** The position at which it was inserted. */
  readonly position: number;
}

/** A list's metadata. Encoded as an item with position 0, which no real item has. */
interface ListFacts {
  readonly droppedAt: number;
}

/** How far a queue has followed a list. */
export interface ListCursor {
  /** The index of the first item that it has not taken. */
  readonly taken: number;
  /** The position at which it last moved, or at which an item that it has not taken was moved or removed. */
  readonly version: number;
}

/** Encoded like `ListFacts`, and after them. Since version 2. */
interface CursorRecord extends ListCursor {
  readonly queue: string;
}

type ListRecord = ListFacts | CursorRecord | ListItem;

const NO_CURSORS: ReadonlyMap<string, ListCursor> = new Map();

export class ListCollection implements Collection {
  readonly kind = KIND.list;
  readonly name: string;
  readonly sequence: ChunkedArray<ListItem>;
  changedAt = 0;
  /**
   * The position at which the last item was inserted that `maxLength` has pushed out. Readers from an earlier position
   * missed it. 0: none.
   */
  droppedAt = 0;
  /**
   * True if the items are in order of insertion, so a reader can use binary search. Only a local hint: a list that was
   * restored from a snapshot may have a more accurate value.
   */
  isInOrder = true;
  /** By the name of the queue. A change replaces the map. */
  cursors = NO_CURSORS;
  #hasReadFacts = false;

  constructor(name: string, sequence = new ChunkedArray<ListItem>()) {
    this.name = name;
    this.sequence = sequence;
  }

  get size(): number {
    return this.sequence.length;
  }

  get isKept(): boolean {
    return this.cursors.size > 0;
  }
  /** The number of items that all followers have taken. */
  get takenByAll(): number {
    let count = this.size;
    for (const { taken } of this.cursors.values()) count = Math.min(count, taken);
    return count;
  }

  /** The number of items that a following queue has not taken. */
  lagOf(queue: string): number {
    return this.size - (this.cursors.get(queue)?.taken ?? this.size);
  }

  setCursor(queue: string, cursor: ListCursor | undefined): void {
    const cursors = new Map(this.cursors);
    if (cursor === undefined) cursors.delete(queue);
    else cursors.set(queue, cursor);
    this.cursors = cursors;
  }

  /** Called before a splice. Items that are inserted before a cursor count as taken. */
  moveCursors(start: number, deleteCount: number, addedCount: number, position: number): void {
    if (start === this.size || deleteCount + addedCount === 0) return;
    for (const [queue, { taken, version }] of this.cursors) {
      const moved = start < taken ? taken - Math.min(deleteCount, taken - start) + addedCount : taken;
      const isSame = start < taken && start + deleteCount <= taken;
      this.setCursor(queue, { taken: moved, version: isSame ? version : position });
    }
  }

  /** Items have no keys. */
  positionOf(): number {
    return 0;
  }
  isAt(): boolean {
    return false;
  }
  dueOf(): undefined {}
  fork(): ListCollection {
    const copy = new ListCollection(this.name, this.sequence.fork());
    copy.changedAt = this.changedAt;
    copy.droppedAt = this.droppedAt;
    copy.isInOrder = this.isInOrder;
    copy.cursors = this.cursors;
    return copy;
  }

  items(): Iterable<ListRecord> {
    const { droppedAt, cursors } = this;
    const sequence = this.sequence.fork();
    return {
      *[Symbol.iterator](): Generator<ListRecord, void, void> {
        yield { droppedAt };
        for (const [queue, cursor] of cursors) yield { queue, ...cursor };
        yield* sequence;
      },
    };
  }

  writeItem(writer: ByteWriter, item: ListRecord): void {
    if ("droppedAt" in item) writer.varint(0).varint(item.droppedAt);
    else if ("queue" in item) writer.varint(0).text(item.queue).varint(item.taken).varint(item.version);
    else writer.varint(item.position).latin1(item.value);
  }

  readItem(reader: ByteReader): ListRecord {
    const position = reader.varint();
    if (position === 0 && this.#hasReadFacts) {
      const queue = reader.text(LIMITS.nameBytesMax);
      const cursor = { taken: reader.varint(), version: reader.varint() };
      this.setCursor(queue, cursor);
      return { queue, ...cursor };
    }
    if (position === 0) {
      this.#hasReadFacts = true;
      this.droppedAt = reader.varint();
      return { droppedAt: this.droppedAt };
    }
    const item = { value: reader.latin1(LIMITS.commandBytesMax), position };
    if (position < (this.sequence.at(this.size - 1)?.position ?? 0)) this.isInOrder = false;
    this.sequence.push(item);
    return item;
  }

  bytesOf(item: ListRecord): number {
    return "value" in item ? itemBytes(item.value) : 0;
  }

  *content(): Generator<ContentItem, void, void> {
    for (const { value, position } of this.sequence.from(0)) yield { key: undefined, value, position };
  }

  contentAt(): undefined {}
}
recognizeAcrossCopies("ListCollection", ListCollection);
