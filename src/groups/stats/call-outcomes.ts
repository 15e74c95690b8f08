import { type ErrorCode, MosaikError } from "../../env/index.ts";

/**
 * The errors that count as failures of a group. The others are a `Rejection`, a close, the timeout of a call that is
 * meant to wait, or caused by the caller's input, rights or conditions.
 */
const FAILURES = [
  "group-offline",
  "outcome-unknown",
  "result-unavailable",
  "overloaded",
  "group-full",
  "storage-full",
  "storage-failed",
  "machine-failed",
  "command-failed",
  "command-unsupported",
  "query-failed",
] as const satisfies readonly ErrorCode[];

export type FailureCode = (typeof FAILURES)[number];

const WINDOW_US = 60_000_000;
const SLOT_US = 5_000_000;
const TIMED_QUERIES_MAX = 10_000;

export interface RecentCalls {
  readonly count: number;
  readonly slowestMs: number;
  readonly failures: ReadonlyMap<FailureCode, number>;
}

/** The calls that ended within `SLOT_US` of `startUs`. */
interface Slot {
  readonly startUs: number;
  count: number;
  slowestUs: number;
  failures: Map<FailureCode, number> | undefined;
}

/**
 * Counts the application's calls to one group where their callers see the result, so a call that is retried counts
 * once, and one that never reaches the log counts too. Only the public handles and the gateway count. The library's own
 * work uses `internalCallsOf`, `internalHandleOf`, `Access.internal` or a `CallScope` of its own, which never do.
 *
 * The calls themselves start new slots, and readers skip the old ones, so this needs no timer.
 */
export class CallOutcomes {
  /** All calls so far. */
  count = 0;
  /** The sum of `failures`. */
  failedCount = 0;
  /** The common codes start at 0, because Prometheus sees no increase in a counter that starts at 1. */
  readonly failures = new Map<FailureCode, number>([
    ["group-offline", 0],
    ["outcome-unknown", 0],
  ]);
  readonly #nowUs: () => number;
  readonly #excused = new WeakSet<MosaikError>();
  #slots: Slot[] = [];

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  /** The calls that ended in the last minute. */
  get recent(): RecentCalls {
    const failures = new Map<FailureCode, number>();
    let [count, slowestUs] = [0, 0];
    for (const slot of this.#slotsAt(this.#nowUs())) {
      count += slot.count;
      slowestUs = Math.max(slowestUs, slot.slowestUs);
      for (const [code, failed] of slot.failures ?? []) addTo(failures, code, failed);
    }
    return { count, slowestMs: slowestUs / 1_000, failures };
  }

  /**
   * Records calls that the group has served.
   *
   * @param beginUs - when the first of them started, on the monotonic clock. Undefined if their duration does not count,
   * as for a call that is meant to wait
   */
  onSuccess(beginUs: number | undefined, count = 1): void {
    this.#addCalls(beginUs, count);
  }

  /**
   * Like `onSuccess`. A weak query is so fast that reading the clock would slow it, so only the first ones of a slot
   * are timed.
   */
  onWeakQuery(beginUs: number): void {
    const slot = this.#slots.at(-1);
    if (slot === undefined || slot.count < TIMED_QUERIES_MAX || beginUs - slot.startUs >= SLOT_US)
      return this.onSuccess(beginUs);
    slot.count++;
    this.count++;
  }

  /** Records a call that threw. It has failed only if the group is to blame. */
  onError(beginUs: number | undefined, error: unknown, signal?: AbortSignal): void {
    const mayBlame = MosaikError.is(error) && !this.#excused.has(error);
    this.#addError(beginUs, mayBlame ? FAILURES.find((one) => one === error.code) : undefined, signal);
  }

  /** Marks an error that this group is not to blame for, whatever its code. */
  excuse<E>(error: E): E {
    if (MosaikError.is(error)) this.#excused.add(error);
    return error;
  }

  #addError(beginUs: number | undefined, code: FailureCode | undefined, signal: AbortSignal | undefined): void {
    const slot = this.#addCalls(beginUs, 1);
    if (code === undefined || signal?.aborted === true) return;
    slot.failures ??= new Map();
    addTo(slot.failures, code, 1);
    addTo(this.failures, code, 1);
    this.failedCount++;
  }

  #addCalls(beginUs: number | undefined, count: number): Slot {
    const nowUs = this.#nowUs();
    let slot = this.#slots.at(-1);
    if (slot === undefined || nowUs - slot.startUs >= SLOT_US) {
      slot = { startUs: nowUs, count: 0, slowestUs: 0, failures: undefined };
      this.#slots = [...this.#slotsAt(nowUs), slot];
    }
    this.count += count;
    slot.count += count;
    if (beginUs !== undefined && nowUs - beginUs > slot.slowestUs) slot.slowestUs = nowUs - beginUs;
    return slot;
  }

  #slotsAt(nowUs: number): readonly Slot[] {
    return this.#slots.filter(({ startUs }) => nowUs - startUs < WINDOW_US);
  }
}

function addTo(counts: Map<FailureCode, number>, code: FailureCode, count: number): void {
  counts.set(code, (counts.get(code) ?? 0) + count);
}
