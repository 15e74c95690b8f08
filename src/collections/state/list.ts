import { LIMITS } from "../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import type { Collection, ContentItem } from "./collection.ts";
import { KIND } from "./kind-codes.ts";
import { itemBytes } from "./memory.ts";
import { Sequence } from "./sequence.ts";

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

export class ListCollection implements Collection {
  readonly kind = KIND.list;
  readonly name: string;
  readonly sequence: Sequence<ListItem>;
  changedAt = 0;
  /** The position at which the last item was inserted that `maxLength` has pushed out. Readers from an earlier position missed it. 0: none. */
  droppedAt = 0;
  /**
   * True if the items are in order of insertion, so a reader can use binary search. Only a local hint: a list that was restored from a snapshot may have a
   * more accurate value.
   */
  isInOrder = true;

  constructor(name: string, sequence = new Sequence<ListItem>()) {
    this.name = name;
    this.sequence = sequence;
  }

  get size(): number {
    return this.sequence.length;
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
    return copy;
  }

  items(): Iterable<ListFacts | ListItem> {
    const { droppedAt } = this;
    const sequence = this.sequence.fork();
    return {
      *[Symbol.iterator](): Generator<ListFacts | ListItem, void, void> {
        yield { droppedAt };
        yield* sequence;
      },
    };
  }

  writeItem(writer: ByteWriter, item: ListFacts | ListItem): void {
    if ("droppedAt" in item) writer.varint(0).varint(item.droppedAt);
    else writer.varint(item.position).latin1(item.value);
  }

  readItem(reader: ByteReader): ListFacts | ListItem {
    const position = reader.varint();
    if (position === 0) {
      this.droppedAt = reader.varint();
      return { droppedAt: this.droppedAt };
    }
    const item = { value: reader.latin1(LIMITS.commandBytesMax), position };
    if (position < (this.sequence.at(this.size - 1)?.position ?? 0)) this.isInOrder = false;
    this.sequence.push(item);
    return item;
  }

  bytesOf(item: ListFacts | ListItem): number {
    return "value" in item ? itemBytes(item.value) : 0;
  }

  *content(): Generator<ContentItem, void, void> {
    for (const { value, position } of this.sequence.from(0)) yield { key: undefined, value, position };
  }

  contentAt(): undefined {}
}
