import { mosaikError } from "../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import type { Key } from "../keys.ts";
import type { Clients } from "./clients.ts";
import { KIND, type Kind } from "./kind-codes.ts";

/** For messages: what `define…` made. */
export const KIND_TEXT: Readonly<Record<Kind, string>> = {
  [KIND.map]: "a map",
  [KIND.set]: "a set",
  [KIND.cell]: "a cell",
  [KIND.once]: "a value that is set once",
  [KIND.list]: "a list",
  [KIND.ranking]: "a priority queue",
  [KIND.locks]: "a set of locks",
};

/** @throws `definition-conflict` for a collection of another kind */
export function assertKind(collection: Collection | undefined, kind: Kind): void {
  if (collection === undefined || collection.kind === kind) return;
  const { name } = collection;
  const text = `\`${name}\` is ${KIND_TEXT[collection.kind]} in this group, and no ${KIND_TEXT[kind].replace(/^an? /, "")}`;
  throw mosaikError("definition-conflict", text, { details: { name } });
}

/**
 * One collection of a group. Its items never change once they are made: a change replaces them. So a snapshot is a list of the items of one moment.
 */
export interface Collection {
  readonly kind: Kind;
  readonly name: string;
  /** The position of the last change of an item, or of the order. */
  changedAt: number;
  readonly size: number;
  /** The position at which the key was last written; 0 if it is absent. */
  positionOf(key: Key): number;
  /** As `positionOf(key) === position`. A lock may be held at several positions. */
  isAt(key: Key, position: number): boolean;
  /** When the key, or a holder of it, is due. Undefined if `subject` is no longer there. See `Schedule`. */
  dueOf(key: Key, subject: object, clients: Clients): number | undefined;
  /** A copy that a transaction may change. It costs little, however large the collection is. */
  fork(): Collection;
  /** The items of this moment, for a snapshot. */
  items(): readonly object[];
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
}
