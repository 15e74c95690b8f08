import type { PeerId } from "../../identity/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import type { Key } from "../keys.ts";
import type { Clients } from "./clients.ts";
import type { Kind } from "./kind-codes.ts";

/** What a store needs to know about a kind of collection. `kind-registry.ts` has one for each kind. */
export interface CollectionFactory {
  /** Creates an empty collection. */
  create(name: string, kind: Kind): Collection;
  /**
   * The memory of an empty collection, without its name. Like all figures in `memory-costs.ts`, it changes only with
   * the state machine's version.
   */
  readonly emptyBytes: number;
  /** An upper bound of the memory of one item, without its key and value. */
  readonly itemBytesMax: number;
}

export interface ContentItem {
  /** Undefined for items of a list, and for single values. */
  readonly key: Key | undefined;
  readonly position: number;
  /** The encoded value, with one character for each byte. Undefined for sets and locks, which have none. */
  readonly value?: string;
  readonly priority?: number;
  /** Of a lock: who holds it, and how many calls wait. */
  readonly holders?: readonly PeerId[];
  readonly waiting?: number;
}

/**
 * One collection of a group. Items are immutable and a change replaces them, so a snapshot is just a list of the
 * current items.
 */
export interface Collection {
  readonly kind: Kind;
  readonly name: string;
  /** The position of the last change of an item, or of the order. */
  changedAt: number;
  readonly size: number;
  /** The collection stays in the store even without items. */
  readonly isKept?: boolean;
  /** The position at which the key was last written; 0 if it is absent. */
  positionOf(key: Key): number;
  /** As `positionOf(key) === position`. A lock may be held at several positions. */
  isAt(key: Key, position: number): boolean;
  /** When the key, or a holder of it, is due. Undefined if `subject` is no longer there. See `ExpirySchedule`. */
  dueOf(key: Key, subject: object, clients: Clients): number | undefined;
  /** A copy that a transaction may change. It costs little, however large the collection is. */
  fork(): Collection;
  /** The current items, for a snapshot. Later changes do not show, and the result can be iterated repeatedly. */
  items(): Iterable<object>;
  writeItem(writer: ByteWriter, item: object): void;
  /**
   * Adds an item of a snapshot.
   *
   * @param onTimed - called with what may become due, once the item is there
   * @returns the item
   * @throws DecodeError
   */
  readItem(reader: ByteReader, onTimed: (key: Key, subject: object) => void): object;
  /** The memory of one of `items()`, as this version of the state machine counts it. */
  bytesOf(item: object, version: number): number;
  /** The items in order, for a reader without the definition, such as the CLI. */
  content(): Iterable<ContentItem>;
  contentAt(key: Key): ContentItem | undefined;
}
