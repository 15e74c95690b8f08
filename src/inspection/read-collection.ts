import { DecodeError, decodeMessagePack } from "../wire/index.ts";
import { Fields } from "./node-report.ts";

/** What a collection holds, as one member told it. */
export interface ReadCollection {
  /** `map`, `set`, `cell`, `once`, `list`, `priority-queue` or `locks`. Undefined: there is no such collection, or it is empty. */
  readonly kind: string | undefined;
  /** Of one key: where it was last written. Otherwise the position of the last change. 0: there is none. */
  readonly position: number;
  /** The incarnation of the group. Positions can be compared only within one. Undefined if the member runs 0.2.0. */
  readonly history?: string | undefined;
  /** The number of all items. There are fewer `items` if they did not fit in one answer. */
  readonly size: number;
  readonly items: readonly ReadItem[];
}

export interface ReadItem {
  /** Undefined for items of a list, and for single values. */
  readonly key: string | number | bigint | undefined;
  readonly position: number;
  /** The encoded value. Undefined for sets and locks. */
  readonly value: Uint8Array | undefined;
  readonly priority: number | undefined;
  /** Of a lock: the ids of the peers that hold it, and the calls that wait. */
  readonly holders: readonly string[] | undefined;
  readonly waiting: number | undefined;
}

/** Checks an answer that came from a node. @throws DecodeError */
export function readCollection(document: unknown): ReadCollection {
  const fields = new Fields(document);
  return {
    kind: fields.optional("kind", "text"),
    position: fields.number("position"),
    history: fields.optional("history", "text"),
    size: fields.number("size"),
    items: fields.list("items").map((item) => ({
      key: keyOf(item.optional("key", "text"), item.optional("type", "text")),
      position: item.number("position"),
      value: item.bytes("value"),
      priority: item.finite("priority"),
      holders: item.optional("holders", "texts"),
      waiting: item.optional("waiting", "number"),
    })),
  };
}

/** Decodes a value as `mosaik` stores it by default. Undefined if the collection has a codec of its own. */
export function storedValue(bytes: Uint8Array): { readonly value: unknown } | undefined {
  try {
    return { value: decodeMessagePack(bytes, 2) };
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function keyOf(text: string | undefined, type: string | undefined): ReadItem["key"] {
  if (text === undefined || type === undefined) return text;
  if (type === "number" && Number.isFinite(Number(text))) return Number(text);
  if (type === "bigint" && /^-?\d+$/.test(text)) return BigInt(text);
  throw new DecodeError("a key that is not of its type");
}
