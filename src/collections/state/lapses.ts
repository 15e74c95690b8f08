import { LIMITS } from "../../env/index.ts";
import { type ByteReader, ByteWriter } from "../../wire/index.ts";
import { type Key, keySize, readKey, writeKey } from "../keys.ts";
import { KeyMap } from "./key-map.ts";
import type { StoredEntry } from "./keyed.ts";
import type { Touch } from "./keyed-operations.ts";
import type { Operation } from "./operation.ts";

/** A leased key that expired because the group did not hear from its owner. */
interface Lapse {
  readonly collection: string;
  readonly key: Key;
  readonly client: number;
  readonly position: number;
  /** The position at which an application wrote the value that expired. */
  readonly written: number;
}

/** Beyond this memory the older half is forgotten. All members have to agree, so it never changes. */
const BYTES_MAX = 2 * 1_048_576;
/** The approximate memory of a lapse, besides its key. */
const LAPSE_BYTES = 160;

/** A touch changes no value, and finds none after a lapse. */
export const TOUCH: Touch["code"] = 5;

/**
 * The leased keys that expired and were not written or deleted since. From them an owner that catches up by a snapshot learns which of its missing keys
 * to write again. Only version 2 of the state machine records them.
 */
export class Lapses {
  /** Every lapse from this position on is recorded. Undefined before version 2. */
  completeFrom: number | undefined;
  /** The oldest one first. */
  readonly #all = new Set<Lapse>();
  readonly #byCollection = new Map<string, KeyMap<Lapse>>();
  #bytes = 0;

  get size(): number {
    return this.#all.size;
  }
  get all(): Iterable<Lapse> {
    return this.#all;
  }

  find(collection: string, key: Key): Lapse | undefined {
    return this.#byCollection.get(collection)?.get(key);
  }

  onExpired(collection: string, { key, lifetime, position: at }: StoredEntry, position: number): void {
    if (this.completeFrom === undefined || lifetime === undefined || !("client" in lifetime)) return;
    // If the last lapse is still recorded, the owner has only restored the same value since.
    const written = this.find(collection, key)?.written ?? at;
    this.add({ collection, key, client: lifetime.client, position, written });
  }

  add(lapse: Lapse): void {
    const { collection, key } = lapse;
    this.#remove(this.find(collection, key));
    const keys = this.#byCollection.get(collection) ?? new KeyMap<Lapse>();
    this.#byCollection.set(collection, keys);
    keys.set(key, lapse);
    this.#all.add(lapse);
    this.#bytes += LAPSE_BYTES + keySize(key);
    if (this.#bytes <= BYTES_MAX) return;
    for (const oldest of this.#all) {
      if (this.#bytes <= BYTES_MAX / 2) break;
      this.#remove(oldest);
      this.completeFrom = oldest.position + 1;
    }
  }

  /** Called before an operation of an application takes effect. @param key - undefined: it may change all */
  onWrite({ collection, code }: Operation, key: Key | undefined): void {
    const keys = code === TOUCH ? undefined : this.#byCollection.get(collection);
    if (keys === undefined) return;
    if (key !== undefined) this.#remove(keys.get(key));
    else for (const lapse of keys.values()) this.#remove(lapse);
  }

  #remove(lapse: Lapse | undefined): void {
    if (lapse === undefined) return;
    const { collection, key } = lapse;
    const keys = this.#byCollection.get(collection) as KeyMap<Lapse>;
    keys.delete(key);
    if (keys.size === 0) this.#byCollection.delete(collection);
    this.#all.delete(lapse);
    this.#bytes -= LAPSE_BYTES + keySize(key);
  }
}

/** Takes the lapses of this moment, and encodes them later as parts of a snapshot. Before version 2 there is no such part. */
export function captureLapses({ completeFrom, all }: Lapses, type: number, partBytes: number): Iterable<Uint8Array> {
  if (completeFrom === undefined) return [];
  const lapses = [...all];
  return (function* encode(): Generator<Uint8Array, void, void> {
    const writer = new ByteWriter().u8(type).varint(completeFrom);
    for (const { collection, key, client, position, written } of lapses) {
      writeKey(writer.text(collection), key);
      writer.varint(client).varint(position).varint(written);
      if (writer.length < partBytes) continue;
      yield writer.finish();
      writer.u8(type).varint(completeFrom);
    }
    yield writer.finish();
  })();
}

/** Adds one part of a snapshot to `lapses`. @throws DecodeError */
export function readLapses(reader: ByteReader, lapses: Lapses): void {
  lapses.completeFrom = reader.varint();
  while (reader.remaining > 0) {
    const [collection, key] = [reader.text(LIMITS.nameBytesMax), readKey(reader)];
    lapses.add({ collection, key, client: reader.varint(), position: reader.varint(), written: reader.varint() });
  }
}
