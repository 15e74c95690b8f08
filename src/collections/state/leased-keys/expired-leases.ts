import { LIMITS } from "../../../env/index.ts";
import { type ByteReader, ByteWriter, DecodeError } from "../../../wire/index.ts";
import { type Key, keySize, readKey, writeKey } from "../../keys.ts";
import type { Operation } from "../command-types.ts";
import type { KeyedCollection } from "../keyed/keyed-collection.ts";
import { supersededBy } from "../keyed/keyed-operations.ts";
import type { Kind } from "../kind-codes.ts";
import { type ExpiredLease, readLifetime, writeLifetime } from "../lifetime-codec.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { KeyMap } from "../structures/key-map.ts";

/** Beyond either amount of memory the older half is forgotten. All members have to agree, so they never change. */
const BYTES_MAX = 2 * 1_048_576;
const VALUE_BYTES_MAX = 8 * 1_048_576;
/** The approximate memory of a lapse, besides its key. */
const LAPSE_BYTES = 160;

/**
 * The leased keys that expired and were not restored, written or deleted since, so a key that exists has no record. An
 * owner that catches up by a snapshot writes exactly these again, whichever commands it missed. Only version 2 of the
 * state machine records them.
 *
 * A missing key without a record was deleted if the record is complete, or if its lease cannot have expired. Otherwise
 * the owner rewrites it from its old replica. A key that was written under a lock is rewritten only under the same
 * claim.
 */
export class ExpiredLeases {
  /** Every lapse from this position on is recorded. Undefined before version 2. */
  completeFrom: number | undefined;
  /** The oldest one first. */
  readonly #all = new Set<ExpiredLease>();
  readonly #byCollection = new Map<string, KeyMap<ExpiredLease>>();
  #bytes = 0;
  #valueBytes = 0;

  get size(): number {
    return this.#all.size;
  }
  get all(): Iterable<ExpiredLease> {
    return this.#all;
  }

  find(collection: string, key: Key): ExpiredLease | undefined {
    return this.#byCollection.get(collection)?.get(key);
  }

  onExpired({ name, kind }: KeyedCollection, { key, value, lifetime }: StoredEntry, position: number): void {
    if (this.completeFrom === undefined || lifetime === undefined || !("client" in lifetime)) return;
    this.add({ collection: name, kind, key, value, lease: lifetime, position });
  }

  forget(collection: string, key: Key): void {
    this.#removeRecord(this.find(collection, key));
  }

  add(lapse: ExpiredLease): void {
    const { collection, key } = lapse;
    this.forget(collection, key);
    const keys = this.#byCollection.get(collection) ?? new KeyMap<ExpiredLease>();
    this.#byCollection.set(collection, keys);
    keys.set(key, lapse);
    this.#all.add(lapse);
    this.#bytes += LAPSE_BYTES + keySize(key);
    this.#valueBytes += lapse.value.length;
    if (this.#bytes <= BYTES_MAX && this.#valueBytes <= VALUE_BYTES_MAX) return;
    for (const oldest of this.#all) {
      if (this.#bytes <= BYTES_MAX / 2 && this.#valueBytes <= VALUE_BYTES_MAX / 2) break;
      this.#removeRecord(oldest);
      this.completeFrom = oldest.position + 1;
    }
  }

  /**
   * Called before an operation of an application takes effect.
   *
   * @param key - undefined: it may change all
   */
  onWrite(operation: Operation, key: Key | undefined): void {
    const keys = this.#byCollection.get(operation.collection);
    if (keys === undefined) return;
    const isSuperseded = supersededBy(operation);
    for (const lapse of key === undefined ? keys.values() : [keys.get(key)])
      if (lapse !== undefined && isSuperseded(lapse.key)) this.#removeRecord(lapse);
  }

  #removeRecord(lapse: ExpiredLease | undefined): void {
    if (lapse === undefined) return;
    const { collection, key } = lapse;
    const keys = this.#byCollection.get(collection) as KeyMap<ExpiredLease>;
    keys.delete(key);
    if (keys.size === 0) this.#byCollection.delete(collection);
    this.#all.delete(lapse);
    this.#bytes -= LAPSE_BYTES + keySize(key);
    this.#valueBytes -= lapse.value.length;
  }
}

/**
 * Takes the lapses of this moment, and encodes them later as parts of a snapshot. Before version 2 there is no such
 * part.
 */
export function captureExpiredLeases(
  { completeFrom, all }: ExpiredLeases,
  type: number,
  partBytes: number,
): Iterable<Uint8Array> {
  if (completeFrom === undefined) return [];
  const lapses = [...all];
  const encode = function* (): Generator<Uint8Array, void, void> {
    const writer = new ByteWriter().u8(type).varint(completeFrom);
    for (const { collection, kind, key, value, lease, position } of lapses) {
      writeKey(writer.text(collection).u8(kind), key);
      writeLifetime(writer, lease);
      writer.varint(position).latin1(value);
      if (writer.length < partBytes) continue;
      yield writer.finish();
      writer.u8(type).varint(completeFrom);
    }
    yield writer.finish();
  };
  return { [Symbol.iterator]: encode };
}

/**
 * Adds one part of a snapshot to `lapses`.
 *
 * @throws DecodeError
 */
export function readExpiredLeases(reader: ByteReader, lapses: ExpiredLeases): void {
  lapses.completeFrom = reader.varint();
  while (reader.remaining > 0) {
    const [collection, kind, key] = [reader.text(LIMITS.nameBytesMax), reader.u8() as Kind, readKey(reader)];
    const lease = readLifetime(reader);
    if (lease === undefined || !("client" in lease)) throw new DecodeError("a lapsed key has no lease");
    lapses.add({
      collection,
      kind,
      key,
      lease,
      position: reader.varint(),
      value: reader.latin1(LIMITS.commandBytesMax),
    });
  }
}
