import { LIMITS } from "../../../env/index.ts";
import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Operation } from "../command-types.ts";
import { KeyedCollection } from "../keyed/keyed-collection.ts";
import { type Put, putEntry, removeEntry } from "../keyed/keyed-operations.ts";
import { KEYED_KINDS, KIND, type Kind } from "../kind-codes.ts";
import { LIFETIME_MS_MAX } from "../lifetime-codec.ts";
import { entryBytes } from "../memory-costs.ts";
import { operationType } from "../operation-type.ts";

// Operations that a process sends to maintain its leased keys. The application's writes are in `keyed-operations.ts`.

/** Deletes a key if this client still leases it. */
export interface EndKey extends Operation {
  readonly code: 32;
  readonly key: Key;
}
/**
 * Restores a lapsed key unless it exists again. Code 34, since version 2, also requires that the lapse is still on
 * record.
 */
export interface PutAgain extends Operation {
  readonly code: 33 | 34;
  readonly key: Key;
  readonly leaseMs: number;
  readonly value: string;
}

export function endKey(kind: Kind, collection: string, key: Key): EndKey {
  return { code: 32, kind, collection, key };
}

/** A write-once value can be neither deleted nor written again. */
const KINDS = KEYED_KINDS.filter((kind) => kind !== KIND.once);

/** Whether the operation gives its key a lease. */
export function givesLease(operation: Operation): operation is Operation & { readonly key: Key } {
  const { kind, lifetime } = operation as Operation & Pick<Put, "lifetime">;
  if (typeof lifetime !== "object" || !("leaseMs" in lifetime)) return false;
  return KINDS.some((one) => one === kind);
}

const end = operationType<EndKey>({
  code: 32,
  changes: "other",
  urgency: "urgent",
  command: "write",
  kinds: KINDS,
  isDuty: true,
  isEnding: true,
  keyOf: ({ key }) => key,
  write: (writer, { key }) => writeKey(writer, key),
  read: (reader, { kind, collection }) => ({ code: 32, kind, collection, key: readKey(reader) }),
  apply(store, { collection: name, key }) {
    const collection = store.find(name);
    if (!(collection instanceof KeyedCollection)) return false;
    const entry = collection.entries.get(key);
    if (entry?.lifetime === undefined || !("client" in entry.lifetime)) return false;
    if (entry.lifetime.client !== store.client.id) return false;
    removeEntry(store, collection, entry, false);
    return true;
  },
});

const again = operationType<PutAgain>({
  code: 33,
  changes: "other",
  urgency: "urgent",
  command: "write",
  kinds: KINDS,
  isDuty: true,
  keyOf: ({ key }) => key,
  write(writer, { key, leaseMs, value }) {
    writeKey(writer, key);
    writer.varint(leaseMs).latin1(value);
  },
  read: (reader, { code, kind, collection }) => ({
    code: code as PutAgain["code"],
    kind,
    collection,
    key: readKey(reader),
    leaseMs: reader.varint(LIFETIME_MS_MAX),
    value: reader.latin1(LIMITS.commandBytesMax),
  }),
  growthOf: ({ version }, operation) => entryBytes({ ...operation, lifetime: operation }, version),
  apply(store, { collection: name, kind, key, leaseMs, value }) {
    const collection = store.open(name, kind) as KeyedCollection;
    if (collection.entries.get(key) !== undefined) return false;
    const lifetime = store.lifetimeOf({ leaseMs }, undefined);
    putEntry(store, collection, undefined, { key, value, position: store.position, lifetime });
    return true;
  },
});

/**
 * A write or a delete clears the record, so this cannot bring back a key or a value that was replaced while it was in
 * flight.
 */
const againIfLapsed = operationType<PutAgain>({
  ...again,
  code: 34,
  read: (reader, common) => again.read(reader, common) as PutAgain,
  apply(store, operation) {
    const lapse = store.lapseOf(operation.collection, operation.key);
    const isRecorded = lapse?.lease.client === store.client.id && lapse.lease.claim === store.claim;
    return isRecorded && lapse.value === operation.value && again.apply(store, operation);
  },
});

export const LEASED_KEY_OPERATIONS = [end, again, againIfLapsed];
