import { type Env, mosaikError, type Timer, type Wait, whenAborted } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import {
  type CollectionsState,
  type Needs,
  OPERATION_TYPES,
  type Operation,
  SILENT_MS,
  stayInLine,
  textOfKey,
} from "../state/index.ts";
import type { Request } from "./access-types.ts";
import { isCheckedAdd } from "./sum-guards.ts";
import { canConflict } from "./write-order.ts";

/** Queued calls send a keep-alive once per second. */
const KEEP_ALIVE_MS = 1_000;

export interface ContendedWritesOptions {
  readonly env: Env;
  readonly client: number;
  readonly state: () => CollectionsState;
  readonly live: () => CollectionsState | undefined;
  readonly until: <T>(probe: () => T | undefined, wait: Wait) => Promise<T>;
  readonly send: (operations: readonly Operation[], timeoutMs: number) => Promise<unknown>;
}

type Queued = Pick<Request<unknown>, "operations" | "preconditions" | "isComputed" | "values">;

export interface TurnWait {
  /** The number of the call's first attempt. */
  readonly first: number;
  readonly request: Queued;
  /** The call was not sent yet, because earlier writes of this process wait for the same key. */
  readonly isHeld: boolean;
  /** When the call gives up its place, and when it fails. */
  readonly waitEndUs: number;
  readonly lastUs: number;
  readonly signal: AbortSignal | undefined;
}

interface Waiter extends TurnWait {
  /** Sorts a queue: calls with a place in the order of the group's line, then held ones. */
  readonly order: number;
  readonly go: () => void;
  readonly fail: (error: unknown) => void;
}

/** The calls of this process that wait for one key. */
interface KeyQueue {
  readonly collection: string;
  readonly key: Key | undefined;
  readonly waiters: Waiter[];
  /**
   * Set once the held writes are the only plain ones: they wait for the places that existed at this position, but not
   * beyond `endUs`.
   */
  hold: { readonly position: number; readonly endUs: number } | undefined;
}

/**
 * The calls of this process that wait for their turn in the group's `KeyWaitQueue`.
 *
 * They are grouped by key, so each change of the state costs one check per key instead of one per call. While plain
 * writes wait, later ones to the same key are held here. If they took places too, and each place took a round trip, the
 * line of a busy key would never drain. `WaitingWrites` keeps the order of the calls.
 */
export class ContendedWrites {
  readonly #options: ContendedWritesOptions;
  readonly #queues = new Map<string, KeyQueue>();
  #size = 0;
  #keepAlive: Timer | undefined;
  #isWatching = false;
  #isScheduled = false;

  constructor(options: ContendedWritesOptions) {
    this.#options = options;
  }

  /** No call waits, so `holds` is false for any. */
  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** Whether a new call has to wait here behind earlier plain writes to its key. */
  holds(request: Queued): boolean {
    const { operations } = request;
    if (this.#size === 0 || !isPlain(request)) return false;
    // A queue is for one key, so it holds a request that needs several only if they compete for a counter.
    if (operations.length !== 1 && !operations.some(isCheckedAdd)) return false;
    if (OPERATION_TYPES.of(operations[0] as Operation).isDuty === true) return false;
    const last = this.#queues.get(keyQueueOf(request).id)?.waiters.at(-1);
    return last !== undefined && isPlain(last.request);
  }

  /**
   * Calls `attempt` once it is the call's turn. Consecutive calls are attempted in one step.
   *
   * @throws `overloaded` at `lastUs`; the reason of `signal`; `closed`
   */
  wait<T>(call: TurnWait, attempt: () => Promise<T>): Promise<T> {
    const { env, client, live } = this.#options;
    return new Promise((resolve, reject) => {
      const { id, collection, key } = keyQueueOf(call.request);
      const queue: KeyQueue = this.#queues.get(id) ?? { collection, key, waiters: [], hold: undefined };
      const stop = (): void => {
        this.#size--;
        timer.cancel();
        stopListening();
      };
      const fail = (error: unknown): void => {
        stop();
        queue.waiters.splice(queue.waiters.indexOf(waiter), 1);
        this.leave(call.first);
        this.#scheduleAttempt();
        reject(error);
      };
      const go = (): void => {
        stop();
        resolve(attempt());
      };
      const order = call.isHeld ? Number.POSITIVE_INFINITY : (live()?.line.orderOf(client, call.first) ?? 0);
      const waiter: Waiter = { ...call, order, go, fail };
      const leftMs = (call.lastUs - env.clock.monotonicUs()) / 1_000;
      if (leftMs <= 0 || call.signal?.aborted === true) {
        this.leave(call.first);
        return reject(call.signal?.aborted === true ? call.signal.reason : noTimeLeft(call.request));
      }
      const timer = env.after(leftMs, () => fail(noTimeLeft(call.request)));
      const stopListening = whenAborted(call.signal, fail);
      queue.waiters.splice(queue.waiters.findLastIndex((other) => other.order <= order) + 1, 0, waiter);
      this.#queues.set(id, queue);
      this.#size++;
      this.#startWatching();
    });
  }

  #startWatching(): void {
    this.#keepAlive ??= this.#options.env.after(KEEP_ALIVE_MS, () => this.#sendKeepAlive());
    this.#scheduleAttempt();
    if (this.#isWatching) return;
    this.#isWatching = true;
    const onChange = (): true | undefined => {
      if (this.#size === 0) {
        this.#isWatching = false;
        return true;
      }
      // Throws once the member is closed or halted.
      this.#options.state();
      this.#scheduleAttempt();
      return undefined;
    };
    this.#options.until(onChange, {}).catch((error: unknown) => {
      this.#isWatching = false;
      for (const { waiters } of this.#queues.values()) while (waiters.length > 0) waiters.at(-1)?.fail(error);
    });
  }

  /** Attempts run the application's functions, so they must not start while the member notifies its listeners. */
  #scheduleAttempt(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void Promise.resolve().then(() => {
      this.#isScheduled = false;
      const state = this.#stateIfReadable();
      for (const [id, queue] of this.#queues) {
        if (state !== undefined) {
          this.#runNextWaiter(queue, state);
          this.#sendHeldWrites(queue, state);
        }
        if (queue.waiters.length === 0) this.#queues.delete(id);
      }
      if (this.#size > 0) return;
      this.#keepAlive?.cancel();
      this.#keepAlive = undefined;
    });
  }

  #stateIfReadable(): CollectionsState | undefined {
    try {
      return this.#options.state();
    } catch {
      // The member is not online yet, or `#startWatching` reports the error.
      return undefined;
    }
  }

  /**
   * Sends the held writes once no earlier plain write waits. They do not wait for updates here, because new ones would
   * keep overtaking them.
   */
  #sendHeldWrites(queue: KeyQueue, { line, position }: CollectionsState): void {
    const { collection, key, waiters } = queue;
    if (waiters.at(-1)?.isHeld !== true) {
      queue.hold = undefined;
      return;
    }
    const at = waiters.findIndex(({ request }) => isPlain(request));
    if (waiters[at]?.isHeld !== true) return;
    const nowUs = this.#options.env.clock.monotonicUs();
    // Only a command makes the group drop a dead process's place, so the hold has a time limit.
    queue.hold ??= { position, endUs: nowUs + KEEP_ALIVE_MS * 1_000 };
    const needs: Needs = new Map([[collection, key === undefined ? "all" : new Set([key])]]);
    if (nowUs < queue.hold.endUs && line.isNeeded(needs, queue.hold.position)) return;
    sendHeld(queue);
  }

  #runNextWaiter({ collection, key, waiters }: KeyQueue, { line }: CollectionsState): void {
    const { client } = this.#options;
    while (waiters[0]?.isHeld === false && !line.has(client, waiters[0].first)) waiters.shift()?.go();
    const [head] = waiters;
    if (head === undefined || head.isHeld || !line.isFirst(client, head.first)) return;
    waiters.shift()?.go();
    if (!isPlain(head.request)) return;
    // Plain writes do not depend on each other's results, so those that are next in the line share the round trip.
    for (const place of line.placesAt(collection, key)) {
      if (place.client === client && place.number === head.first) continue;
      const [next] = waiters;
      if (place.client !== client || place.number !== next?.first || !isPlain(next.request)) return;
      waiters.shift()?.go();
    }
  }

  /** Frees the call's place, because others would otherwise wait until it expires. */
  leave(first: number): void {
    if (this.#options.live()?.line.has(this.#options.client, first) === true)
      this.#sendBestEffort([stayInLine(first, 0)]);
  }

  #sendKeepAlive(): void {
    this.#keepAlive = this.#options.env.after(KEEP_ALIVE_MS, () => this.#sendKeepAlive());
    const nowUs = this.#options.env.clock.monotonicUs();
    const operations: Operation[] = [];
    for (const { waiters } of this.#queues.values()) {
      for (const { first, isHeld, waitEndUs } of waiters) {
        // A call without a deadline waits for `Infinity`, which cannot be encoded.
        const waitMs = Math.min(SILENT_MS, Math.ceil((waitEndUs - nowUs) / 1_000));
        if (!isHeld && waitMs > 0) operations.push(stayInLine(first, waitMs));
      }
    }
    if (operations.length > 0) this.#sendBestEffort(operations);
    this.#scheduleAttempt();
  }

  /** If it fails, the next keep-alive or the place's expiry makes up for it. */
  #sendBestEffort(operations: readonly Operation[]): void {
    this.#options.send(operations, KEEP_ALIVE_MS).catch(() => {});
  }
}

/** A transaction that has read nothing competes only for its guarded sums, so it waits as an increment does. */
function isPlain(request: Queued): boolean {
  return request.isComputed !== true || (!canConflict(request) && request.operations.some(isCheckedAdd));
}

/**
 * A request waits in the queue of one key that it needs: its first guarded counter, the first key that it writes, or
 * else the first that it read.
 */
function keyQueueOf({
  operations,
  preconditions,
}: Queued): Pick<KeyQueue, "collection" | "key"> & { readonly id: string } {
  const operation = operations.find(isCheckedAdd) ?? operations[0];
  const precondition = preconditions?.find(({ type }) => type !== "lease");
  const collection = (operation ?? precondition)?.collection ?? "";
  const recorded = precondition?.type === "key" ? precondition.key : undefined;
  const key = operation === undefined ? recorded : OPERATION_TYPES.of(operation).keyOf(operation);
  return { id: idOf(collection, key), collection, key };
}

function idOf(collection: string, key: Key | undefined): string {
  return `${collection.length}/${collection}${key === undefined ? "" : `/${textOfKey(key)}`}`;
}

function sendHeld(queue: KeyQueue): void {
  const { waiters } = queue;
  queue.hold = undefined;
  for (const waiter of waiters.splice(waiters.findLastIndex(({ isHeld }) => !isHeld) + 1)) waiter.go();
}

function noTimeLeft({ values = [] }: Queued): Error {
  const text =
    "the call timed out because of contention on its keys, and had no effect: retry it, or raise `timeoutMs`";
  return mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: values } });
}
