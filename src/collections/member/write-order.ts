import { CallMap } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import { OPERATION_TYPES } from "../state/index.ts";
import type { Request } from "./access-types.ts";

export type OrderedRequest = Pick<
  Request<unknown>,
  "operations" | "preconditions" | "isComputed" | "failure" | "orderedAt" | "values" | "remoteRequest"
>;

/** A key that a call reads or writes. Undefined: the whole collection. */
interface KeyUse {
  readonly collection: string;
  readonly key: Key | undefined;
  readonly isWrite: boolean;
}

/** Two calls overlap if one writes a key that the other reads or writes. */
export type Footprint = readonly KeyUse[];

/** The keys of a call. */
export interface CallKeys {
  /** Everything that it reads or writes. */
  readonly footprint: Footprint;
  /** The reads that another write can make it repeat. */
  readonly reads: Footprint;
  /**
   * What later calls wait for. That leaves out the blind writes of a call that reads, because independent transactions
   * often share one, such as a log.
   */
  readonly claims: Footprint;
  /**
   * The call reads what it writes and writes what it reads, as `update` does. So its place in the line delays only
   * calls that compete with it.
   */
  readonly isRewrite: boolean;
}

const NONE: Footprint = [];

export function canConflict({ isComputed, preconditions }: OrderedRequest): boolean {
  return isComputed === true && preconditions?.some(({ type }) => type !== "lease") === true;
}

export function keysOf(request: OrderedRequest): CallKeys {
  const { operations, preconditions = [], failure, orderedAt } = request;
  const writes = operations.map((one) => useOf(one.collection, OPERATION_TYPES.of(one).keyOf(one), true));
  const reads = preconditions
    .filter(({ type }) => type !== "lease")
    .map((precondition) =>
      useOf(precondition.collection, precondition.type === "key" ? precondition.key : undefined, false),
    );
  // An update that fails on a stale replica will probably write its key. A refused increment keeps its order through
  // `orderedAt`.
  if (failure !== undefined && orderedAt === undefined && reads.length === 1)
    writes.push(...reads.map((read) => ({ ...read, isWrite: true })));
  const footprint = [...writes, ...reads];
  if (!canConflict(request)) return { footprint, reads: NONE, claims: footprint, isRewrite: false };
  const rewrites = writes.filter(overlapWith(reads));
  const isRewrite = rewrites.length === writes.length && reads.every(overlapWith(writes));
  return { footprint, reads, claims: [...rewrites, ...reads], isRewrite };
}

/**
 * The keys of the first run and of this one. A place in the line does not cover new keys, so a call that changes them
 * is no longer a rewrite.
 */
export function keysOfRerun(call: { keys: CallKeys; request: OrderedRequest }, rerun: OrderedRequest): CallKeys {
  const [first, now] = [keysOf(call.request), keysOf(rerun)];
  return {
    footprint: [...first.footprint, ...now.footprint],
    reads: now.reads,
    claims: [...first.claims, ...now.claims],
    isRewrite: call.keys.isRewrite && now.isRewrite && now.footprint.every(overlapWith(first.footprint)),
  };
}

function useOf(collection: string, key: Key | undefined, isWrite: boolean): KeyUse {
  return { collection, key, isWrite };
}

function overlapWith(uses: Footprint): (use: KeyUse) => boolean {
  const all = new Map<string, Set<Key | undefined>>();
  for (const { collection, key } of uses)
    all.set(collection, (all.get(collection) ?? new Set<Key | undefined>()).add(key));
  return ({ collection, key }) => {
    const keys = all.get(collection);
    return keys !== undefined && (key === undefined || keys.has(key) || keys.has(undefined));
  };
}

export interface OrderedCall {
  /** The number of its first attempt, which is the order of the calls. */
  readonly number: number;
  keys: CallKeys;
}

/** The calls that read one collection, or those that write it. Each list is sorted by number. */
interface CallLists<Call> {
  readonly any: Call[];
  readonly byKey: CallMap<Key | undefined, Call[]>;
}

/** A set of calls that finds the ones which overlap a given call, in logarithmic time for each key. */
export class CallIndex<Call extends OrderedCall> {
  readonly #readers = new CallMap<string, CallLists<Call>>();
  readonly #writers = new CallMap<string, CallLists<Call>>();
  readonly #part: "footprint" | "claims";

  /** @param part - the keys under which calls are listed */
  constructor(part: "footprint" | "claims") {
    this.#part = part;
  }

  /** Does nothing for the keys that already list the call. */
  add(call: Call): void {
    for (const { collection, key, isWrite } of call.keys[this.#part]) {
      const all = isWrite ? this.#writers : this.#readers;
      let lists = all.get(collection);
      if (lists === undefined) {
        lists = { any: [], byKey: new CallMap() };
        all.set(collection, lists);
      }
      insertInOrder(lists.any, call);
      const list = lists.byKey.get(key);
      if (list === undefined) lists.byKey.set(key, [call]);
      else insertInOrder(list, call);
    }
  }

  delete(call: Call): void {
    for (const { collection, key, isWrite } of call.keys[this.#part]) {
      const all = isWrite ? this.#writers : this.#readers;
      const lists = all.get(collection);
      const list = lists?.byKey.get(key);
      if (lists === undefined || list === undefined || !removeInOrder(list, call)) continue;
      removeInOrder(lists.any, call);
      if (lists.any.length === 0) all.delete(collection);
      else if (list.length === 0) lists.byKey.delete(key);
    }
  }

  /** The latest call before `number` that overlaps the footprint. */
  lastBefore(footprint: Footprint, number: number): Call | undefined {
    let last: Call | undefined;
    const visit = (list: readonly Call[]): void => {
      const count = countBefore(list, number);
      if (count > 0 && (list[count - 1] as Call).number > (last?.number ?? 0)) last = list[count - 1];
    };
    for (const { collection, key, isWrite } of footprint) {
      visitLists(this.#writers.get(collection), key, visit);
      if (isWrite) visitLists(this.#readers.get(collection), key, visit);
    }
    return last;
  }

  /** Visits the earlier calls that write a key which this one writes. */
  forEachOverwritten({ keys: { footprint }, number }: Call, onCall: (earlier: Call) => void): void {
    const visit = (list: readonly Call[]): void => {
      for (let at = countBefore(list, number) - 1; at >= 0; at--) onCall(list[at] as Call);
    };
    for (const { collection, key, isWrite } of footprint)
      if (isWrite) visitLists(this.#writers.get(collection), key, visit);
  }
}

function visitLists<Call>(
  lists: CallLists<Call> | undefined,
  key: Key | undefined,
  visit: (list: Call[]) => void,
): void {
  if (lists === undefined) return;
  const own = key === undefined ? lists.any : lists.byKey.get(key);
  const whole = key === undefined ? undefined : lists.byKey.get(undefined);
  if (own !== undefined) visit(own);
  if (whole !== undefined) visit(whole);
}

export function insertInOrder<Call extends OrderedCall>(calls: Call[], call: Call): void {
  const at = countBefore(calls, call.number);
  if (at === calls.length) calls.push(call);
  else if (calls[at] !== call) calls.splice(at, 0, call);
}

export function removeInOrder<Call extends OrderedCall>(calls: Call[], call: Call): boolean {
  const at = countBefore(calls, call.number);
  if (calls[at] !== call) return false;
  if (at === 0) calls.shift();
  else calls.splice(at, 1);
  return true;
}

function countBefore(calls: readonly OrderedCall[], number: number): number {
  let low = 0;
  let high = calls.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((calls[middle] as OrderedCall).number < number) low = middle + 1;
    else high = middle;
  }
  return low;
}
