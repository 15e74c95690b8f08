/**
 * The methods of each kind of collection, with the number of arguments that each takes before its options. A property
 * has none.
 *
 * Read-only views, the gateway, the client and its types derive their lists from this table, and a test compares the
 * gateway reference with it. The portable client includes this file, so it imports nothing. What a client can call is a
 * wire format.
 */
export const METHODS = {
  map: {
    reads: { get: 1, has: 1, entry: 1, size: 0, scan: 1 },
    pages: { keys: 0, values: 0, entries: 0 },
    keyWrites: { set: 2, delete: 1, touch: 1, increment: 2 },
    writes: { clear: 0, deleteMany: 1 },
  },
  set: {
    reads: { has: 1, size: 0, scan: 1 },
    pages: { keys: 0 },
    keyWrites: { add: 1, delete: 1 },
    writes: { clear: 0, deleteMany: 1 },
  },
  cell: {
    reads: { get: 0, entry: 0 },
    writes: { set: 1, delete: 0 },
  },
  once: {
    reads: { get: 0 },
    writes: { set: 1 },
  },
  list: {
    reads: { length: 0, at: 1, changedAt: 0 },
    pages: { values: 0 },
    writes: { push: 1, pop: 0, shift: 0, splice: 3 },
  },
  "priority-queue": {
    reads: { get: 1, size: 0, min: 0, max: 0, rankOf: 2 },
    pages: { range: 0 },
    keyWrites: { update: 2, delete: 1, increment: 2 },
    writes: { set: 1, deleteRange: 1, takeMin: 0, takeMax: 0 },
  },
  locks: {
    reads: { holders: 1 },
  },
  queue: {
    reads: { get: 1, counts: 0, isPaused: 0 },
    pages: { jobs: 1 },
    keyWrites: { cancel: 1, retry: 1, delete: 1 },
    writes: { add: 1, pause: 0, resume: 0 },
  },
} satisfies Record<string, KindMethods>;

/**
 * The reads of a single key, which a client's transaction tracks and a gateway can preview. Add any new read of that
 * kind here, because a transaction would otherwise miss a concurrent write to its key.
 */
export const TRACKED_READS: readonly string[] = ["get", "has", "entry"];

/**
 * Writes that a gateway does not offer under this name and signature. A client builds some of them from other calls.
 * They are a separate table so that the portable client does not include them.
 */
const LOCAL_WRITES = {
  map: { setMany: 1, update: 2 },
  set: { addMany: 1 },
  cell: { update: 1 },
  list: { pushMany: 1 },
  locks: { acquire: 1, tryAcquire: 1, run: 2 },
  queue: { addMany: 1, run: 1, clear: 0, work: 1, schedule: 3, unschedule: 1, follow: 1 },
  once: {},
  "priority-queue": {},
} satisfies Record<keyof Table, Arities>;

type Arities = Readonly<Record<string, number>>;

export interface KindMethods {
  readonly reads: Arities;
  /** Reads of many items. The kind's definition has a `PageMethod` for each. */
  readonly pages?: Arities;
  /** Writes whose first argument is the only key that they change. */
  readonly keyWrites?: Arities;
  readonly writes?: Arities;
}

type Table = typeof METHODS;

/** The names in some groups of a kind's methods. */
export type MethodName<Kind extends keyof Table, Group extends keyof KindMethods> = Group extends keyof Table[Kind]
  ? keyof Table[Kind][Group]
  : never;

/** The reads and writes that a gateway passes to the kind's view. */
export function remoteCallsOf(kind: keyof Table): { readonly reads: Arities; readonly writes: Arities } {
  const { reads, keyWrites, writes }: KindMethods = METHODS[kind];
  return { reads, writes: { ...keyWrites, ...writes } };
}

export function allWritesOf<Kind extends keyof Table>(
  kind: Kind,
): Record<MethodName<Kind, "keyWrites" | "writes"> | keyof (typeof LOCAL_WRITES)[Kind], number> {
  return { ...remoteCallsOf(kind).writes, ...LOCAL_WRITES[kind] } as never;
}
