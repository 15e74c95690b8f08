import type { PeerId } from "../identity/index.ts";
import type { GatewayNumbers, SessionNumbers } from "./gateway-monitoring.ts";
import { hiddenQueuesOf } from "./outbox/report-name.ts";
import {
  lacksWorker,
  oldestAttemptOf,
  type QueueNumbers,
  queueNumbers,
  type RunningAttempt,
  type StalledMsOf,
} from "./queue/queue-stats.ts";
import { type Collection, type CollectionsState, KINDS, LockCollection, type SeenLock } from "./state/index.ts";
import type { QueueCollection } from "./state/queue/index.ts";

/** Keeps a report with a thousand locks small. */
const KEY_LENGTH_MAX = 100;

/** Statistics about a group's collections, as plain JSON. It has no values. Its only keys are those of locks and of stalled jobs. */
export interface CollectionsOverview {
  /** The memory that all collections use, and their limit. */
  readonly bytes: number;
  readonly bytesMax: number;
  /** The total number of collections. */
  readonly count: number;
  /** The collections with the most entries. */
  readonly listed: readonly CollectionNumbers[];
  /** The total number of locks that are held. */
  readonly lockCount: number;
  /** The locks with the most waiters, then those held the longest. */
  readonly locks: readonly LockNumbers[];
  /** Calls that wait for any lock. */
  readonly waiting: number;
  /** The total number of job queues. Both fields are missing if there are none. */
  readonly queueCount?: number;
  /** The queues that lack a worker or are stalled, then those with the most jobs. */
  readonly queues?: readonly QueueOverview[];
  /** Both are missing unless this member has a gateway. */
  readonly gateway?: GatewayNumbers;
  readonly sessions?: SessionNumbers;
}

export interface CollectionNumbers {
  readonly name: string;
  /** The kind of collection, such as `map`, `priority-queue` or `locks`. */
  readonly kind: string;
  /** For locks, the number that are held. */
  readonly entries: number;
}

export interface QueueOverview extends QueueNumbers {
  /** Only while the queue is stalled. `job` is the oldest running one, with its id shortened if it is long. */
  readonly stall?: { readonly lengthMs: number; readonly job: RunningAttempt | undefined };
}

export interface LockNumbers {
  /** The name of the lock's collection. */
  readonly collection: string;
  /** As text, and shortened if it is long. */
  readonly key: string;
  /** The peer that holds it, or the first of several holders. */
  readonly holder: PeerId;
  readonly holders: number;
  /** The fencing token of the first holder's lease, and the position at which it was granted. */
  readonly token: number;
  readonly position: number;
  /** Calls that wait for it. */
  readonly waiting: number;
}

/** @param listedMax - the maximum number of collections to list, of locks, and of queues */
export function overviewOf(
  state: CollectionsState,
  bytesMax: number,
  listedMax: number,
  tokenBase = 0,
  wallMs = 0,
  stalledMsOf: StalledMsOf = () => undefined,
): CollectionsOverview {
  const largest = new Ranking<Collection>(listedMax, (a, b) => b.size - a.size);
  const locks: LockCollection[] = [];
  const hidden = hiddenQueuesOf(state);
  const queues = [...state.queues.values()].filter(({ name }) => !hidden.has(name));
  for (const collection of state.all) {
    if (hidden.has(collection.name)) continue;
    largest.add(collection);
    if (collection instanceof LockCollection) locks.push(collection);
  }
  return {
    bytes: state.bytes,
    bytesMax,
    count: state.count - hidden.size,
    listed: largest.first.map(({ name, kind, size }) => ({ name, kind: KINDS[kind].name, entries: size })),
    lockCount: locks.reduce((count, { size }) => count + size, 0),
    locks: firstLocks(locks, listedMax, tokenBase),
    waiting: state.lockWaiters,
    ...(queues.length > 0 && {
      queueCount: queues.length,
      queues: firstQueues(state, queues, listedMax, wallMs, stalledMsOf),
    }),
  };
}

function firstQueues(
  state: CollectionsState,
  queues: readonly QueueCollection[],
  max: number,
  wallMs: number,
  stalledMsOf: StalledMsOf,
): readonly QueueOverview[] {
  const isStuck = (queue: QueueCollection): boolean =>
    lacksWorker(state, queue) || stalledMsOf(queue.name) !== undefined;
  const ranking = new Ranking<QueueCollection>(
    max,
    (a, b) => Number(isStuck(b)) - Number(isStuck(a)) || b.size - a.size,
  );
  for (const queue of queues) ranking.add(queue);
  return ranking.first.map((queue) => {
    const numbers = queueNumbers(state, queue.name, wallMs);
    const lengthMs = stalledMsOf(queue.name);
    if (lengthMs === undefined) return numbers;
    const job = oldestAttemptOf(queue, wallMs);
    return { ...numbers, stall: { lengthMs, job: job && { ...job, id: shortened(job.id) } } };
  });
}

/** The locks are ranked first, because computing statistics for every lock would take far longer. */
function firstLocks(collections: readonly LockCollection[], max: number, tokenBase: number): readonly LockNumbers[] {
  const ranking = new Ranking<{ readonly collection: string; readonly lock: SeenLock }>(
    max,
    ({ lock: a }, { lock: b }) => b.waiters.size - a.waiters.size || a.changedAt - b.changedAt,
  );
  for (const { name: collection, all } of collections) for (const lock of all) ranking.add({ collection, lock });
  const locks = ranking.first.flatMap(({ collection, lock: { key, holders, waiters } }) => {
    const [first] = holders.values();
    if (first === undefined) return [];
    const { peer: holder, token: position } = first;
    return {
      collection,
      key: shortened(String(key)),
      holder,
      holders: holders.size,
      token: tokenBase + position,
      position,
      waiting: waiters.size,
    };
  });
  return locks.sort((a, b) => b.waiting - a.waiting || a.token - b.token);
}

function shortened(key: string): string {
  return key.length <= KEY_LENGTH_MAX ? key : `${key.slice(0, KEY_LENGTH_MAX - 1)}…`;
}

/** Selects the top items in one pass. It keeps twice as many as needed, so that it rarely sorts. */
class Ranking<T> {
  readonly #max: number;
  readonly #order: (a: T, b: T) => number;
  #items: T[] = [];
  /** Items behind this one are not among the first. */
  #last: T | undefined;

  constructor(max: number, order: (a: T, b: T) => number) {
    this.#max = max;
    this.#order = order;
  }

  add(item: T): void {
    if (this.#last !== undefined && this.#order(this.#last, item) <= 0) return;
    this.#items.push(item);
    if (this.#items.length < 2 * this.#max) return;
    this.#items = this.first;
    this.#last = this.#items.at(-1);
  }

  get first(): T[] {
    return this.#items.sort(this.#order).slice(0, this.#max);
  }
}
