import { LIMITS } from "../../../env/index.ts";
import type { PeerId } from "../../../identity/index.ts";
import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Operation } from "../command-types.ts";
import { KIND } from "../kind-codes.ts";
import { LIFETIME_MS_MAX } from "../lifetime-codec.ts";
import { claimBytes, collectionBytes, lockBytes } from "../memory-costs.ts";
import { operationType } from "../operation-type.ts";
import type { Store } from "../store.ts";
import { LockCollection } from "./lock-collection.ts";

// Lock operations. Locks have separate queues, so these operations are duties, which a queued transaction cannot block.
// Unresponsive holders are left to the leader's `expire`, because searching for them in each command would take time
// linear in the queue's length.

/** Asks for a lock. The answer is the token, or 0 if the claim waits, or `false` if it may not wait or too many do. */
export interface Acquire extends Operation {
  readonly code: 30;
  readonly key: Key;
  /** Names the claim, together with the client. */
  readonly number: number;
  readonly peer: PeerId;
  readonly leaseMs: number;
  readonly permits: number;
  readonly mayWait: boolean;
}
/** Ends a claim of the client, whether it holds the lock or waits. The answer is whether it existed. */
export interface Release extends Operation {
  readonly code: 31;
  readonly key: Key;
  readonly number: number;
}

export function acquireLock(
  { collection, key, leaseMs, permits }: Pick<Acquire, "collection" | "key" | "leaseMs" | "permits">,
  number: number,
  peer: PeerId,
  mayWait: boolean,
): Acquire {
  return { code: 30, kind: KIND.locks, collection, key, number, peer, leaseMs, permits, mayWait };
}
export function releaseLock(collection: string, key: Key, number: number): Release {
  return { code: 31, kind: KIND.locks, collection, key, number };
}

const KINDS = [KIND.locks];

export function isLockOperation({ code }: Operation): boolean {
  return code === acquire.code || code === release.code;
}

export function isAcquire(operation: Operation): operation is Acquire {
  return operation.code === acquire.code;
}

export function isRelease(operation: Operation): operation is Release {
  return operation.code === release.code;
}

const acquire = operationType<Acquire>({
  code: 30,
  changes: "other",
  urgency: "normal",
  command: "write",
  kinds: KINDS,
  isDuty: true,
  keyOf: () => undefined,
  write(writer, { key, number, peer, leaseMs, permits, mayWait }) {
    writeKey(writer, key);
    writer.varint(number).id(peer).varint(leaseMs).varint(permits).bool(mayWait);
  },
  read: (reader, { kind, collection }) => ({
    code: 30,
    kind,
    collection,
    key: readKey(reader),
    number: reader.varint(),
    peer: reader.id() as PeerId,
    leaseMs: reader.varint(LIFETIME_MS_MAX),
    permits: reader.varint(LIMITS.lockPermitsMax),
    mayWait: reader.bool(),
  }),
  growthOf(store, { collection, kind, key }) {
    const { version } = store;
    const locks = locksIn(store, collection);
    const ofLock = locks?.get(key) === undefined ? lockBytes(version) : 0;
    const ofCollection = locks === undefined ? collectionBytes(collection, store.kinds[kind], version) : 0;
    return claimBytes(key, version) + ofLock + ofCollection;
  },
  apply(store, { collection: name, kind, key, number, mayWait, peer, leaseMs, permits }) {
    const { client } = store;
    const locks = locksIn(store, name);
    const known = locks?.find(key, client.id, number);
    if (known !== undefined) return known.token;
    // Remote clients leave half of the waiters to members.
    const share = store.clients.sessions.get(client.id) === undefined ? 1 : 1 / 2;
    const hasRoom = mayWait && store.lockWaiters < share * LIMITS.lockWaitersMax;
    if (!hasRoom && locks?.isFree(store, key, permits) === false) return false;
    client.leaseMsMax = Math.max(client.leaseMsMax, leaseMs);
    const opened = store.open(name, kind) as LockCollection;
    const { position: askedAt, timeMs: askedMs } = store;
    opened.add(store, key, { client: client.id, number, peer, leaseMs, permits, token: 0, askedAt, askedMs });
    return opened.find(key, client.id, number)?.token ?? 0;
  },
});

const release = operationType<Release>({
  code: 31,
  changes: "other",
  urgency: "urgent",
  command: "write",
  kinds: KINDS,
  isDuty: true,
  isEnding: true,
  keyOf: () => undefined,
  write(writer, { key, number }) {
    writeKey(writer, key);
    writer.varint(number);
  },
  read: (reader, { kind, collection }) => ({
    code: 31,
    kind,
    collection,
    key: readKey(reader),
    number: reader.varint(),
  }),
  apply: (store, { collection, key, number }) =>
    locksIn(store, collection)?.remove(store, key, store.client.id, number) ?? false,
});

export const LOCK_OPERATIONS = [acquire, release];

function locksIn(store: Store, name: string): LockCollection | undefined {
  const found = store.find(name);
  return found instanceof LockCollection ? found : undefined;
}
