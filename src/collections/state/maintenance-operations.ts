import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type Key, readKey, writeKey } from "../keys.ts";
import type { Operation } from "./command-types.ts";
import { KIND, type Kind } from "./kind-codes.ts";
import { operationType } from "./operation-type.ts";

// Housekeeping operations that members send for the group itself. They are never queued.

/** Removes what is due at this key. The leader found it in its schedule, and the group's time decides. */
export interface Expire extends Operation {
  readonly code: 60;
  readonly key: Key;
}
/** Forgets a client that has been idle for a long time. */
export interface ForgetClient extends Operation {
  readonly code: 61;
  readonly id: number;
}
/** Reports a voter's memory limit for all collections. Undefined if it is no longer a voter. */
export interface SetBound extends Operation {
  readonly code: 62;
  readonly peer: PeerId;
  readonly bytesMax: number | undefined;
}
/** Reports whether a call of this client is still waiting for its turn. See `KeyWaitQueue`. */
export interface Stay extends Operation {
  readonly code: 63;
  /** The call's first attempt. */
  readonly number: number;
  /** 0: it has given up. */
  readonly waitMs: number;
}

const ALL_KINDS = Object.values(KIND);
const COMMON = { collection: "", kind: KIND.map } as const;

export const expire = (collection: string, kind: Kind, key: Key): Expire => ({ code: 60, collection, kind, key });
export const forgetClient = (id: number): ForgetClient => ({ ...COMMON, code: 61, id });
export const setBound = (peer: PeerId, bytesMax: number | undefined): SetBound => ({
  ...COMMON,
  code: 62,
  peer,
  bytesMax,
});
export const stayInLine = (number: number, waitMs: number): Stay => ({ ...COMMON, code: 63, number, waitMs });

const expireType = operationType<Expire>({
  code: 60,
  changes: "other",
  urgency: "upkeep",
  command: "write",
  kinds: ALL_KINDS,
  isDuty: true,
  keyOf: ({ key }) => key,
  write: (writer, { key }) => writeKey(writer, key),
  read: (reader, { kind, collection }) => ({ code: 60, kind, collection, key: readKey(reader) }),
  apply(store, { collection, key }) {
    store.removeDue(collection, key);
    return true;
  },
});

const forget = operationType<ForgetClient>({
  code: 61,
  changes: "other",
  urgency: "upkeep",
  command: "write",
  kinds: ALL_KINDS,
  isDuty: true,
  keyOf: () => undefined,
  write: (writer, { id }) => void writer.varint(id),
  read: (reader, { kind, collection }) => ({ code: 61, kind, collection, id: reader.varint() }),
  apply(store, { id }) {
    store.forget(id);
    return true;
  },
});

const bound = operationType<SetBound>({
  code: 62,
  changes: "other",
  urgency: "upkeep",
  command: "write",
  kinds: ALL_KINDS,
  isDuty: true,
  keyOf: () => undefined,
  write: (writer, { peer, bytesMax = 0 }) => void writer.id(peer).varint(bytesMax),
  read: (reader, { kind, collection }) => ({
    code: 62,
    kind,
    collection,
    peer: reader.id() as PeerId,
    bytesMax: reader.varint() || undefined,
  }),
  apply(store, { peer, bytesMax }) {
    store.setMemoryLimit(peer, bytesMax);
    return true;
  },
});

const stay = operationType<Stay>({
  code: 63,
  changes: "other",
  urgency: "normal",
  command: "write",
  kinds: ALL_KINDS,
  isDuty: true,
  keyOf: () => undefined,
  write: (writer, { number, waitMs }) => void writer.varint(number).varint(waitMs),
  read: (reader, { kind, collection }) => ({
    code: 63,
    kind,
    collection,
    number: reader.varint(),
    waitMs: reader.varint(),
  }),
  apply(store, { number, waitMs }) {
    store.stay(number, waitMs);
    return true;
  },
});

/** Keys that the leader expires in one round. */
export const EXPIRED_KEYS_MAX = Math.min(1_024, LIMITS.transactionStepsMax);
export const DUTIES = [expireType, forget, bound, stay];
