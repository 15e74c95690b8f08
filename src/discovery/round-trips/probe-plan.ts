import { assert, backoffMs, jitterMs, LIMITS, type Random } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";

const RETRY_MS = { firstMs: 1_000, maxMs: 30_000 };
/** The time from a success to the next probe, give or take half. */
const REFRESH_MS = 30_000;
/** With many peers the time is at least this long for each of them. So a node sends at most 40 probes a second. */
const REFRESH_MS_PER_PEER = 25;
/**
 * First probes are spread over this time, so that nodes that start together do not probe the same peer simultaneously.
 */
const SPREAD_MS = 50;

/** When a peer is probed next. */
interface Due {
  readonly id: PeerId;
  readonly dueMs: number;
}

interface Planned {
  failures: number;
  /** Undefined while the peer is being probed. */
  due: Due | undefined;
}

/**
 * Whether users are notified of a measurement: the first one, and each that differs from the last reported one by more
 * than a fifth and a millisecond.
 */
export function isNewRoundTrip(reportedMs: number | undefined, measuredMs: number): boolean {
  if (reportedMs === undefined) return true;
  const differenceMs = Math.abs(measuredMs - reportedMs);
  return differenceMs > 1 && differenceMs > reportedMs / 5;
}

/**
 * Decides which peer to probe, and when. Each peer has one probe at a time, and at most `LIMITS.probesMax` are in
 * flight.
 *
 * Pure: callers pass time and randomness in.
 */
export class ProbePlan {
  readonly #random: Random;
  readonly #planned = new Map<PeerId, Planned>();
  /** Sorted by time. The next probe comes last, so that taking it is cheap. */
  readonly #queue: Due[] = [];
  /** The peers that are being probed, including those that were dropped meanwhile. */
  readonly #inFlight = new Set<PeerId>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** The number of peers that are measured. */
  get size(): number {
    return this.#planned.size;
  }

  get underWay(): number {
    return this.#inFlight.size;
  }

  /** Measures a peer from now on. */
  want(id: PeerId, nowMs: number): void {
    if (this.#planned.has(id)) return;
    this.#planned.set(id, { failures: 0, due: undefined });
    if (!this.#inFlight.has(id)) this.#scheduleProbe(id, nowMs + this.#random.below(SPREAD_MS));
  }

  /** Stops measuring a peer. A probe in flight continues. */
  drop(id: PeerId): void {
    this.#unscheduleProbe(id);
    this.#planned.delete(id);
  }

  /** Returns a peer to probe now, if one is due. The caller must end its probe with `succeeded` or `failed`. */
  take(nowMs: number): PeerId | undefined {
    const next = this.#queue.at(-1);
    if (next === undefined || next.dueMs > nowMs || this.#inFlight.size >= LIMITS.probesMax) return undefined;
    this.#unscheduleProbe(next.id);
    this.#inFlight.add(next.id);
    return next.id;
  }

  /** The time until `take` may return a peer. Undefined if it cannot before a probe ends or `want` is called. */
  waitMs(nowMs: number): number | undefined {
    const next = this.#queue.at(-1);
    if (next === undefined || this.#inFlight.size >= LIMITS.probesMax) return undefined;
    return Math.max(0, next.dueMs - nowMs);
  }

  /** @param againMs - the time to the next probe, if the result needs to be confirmed */
  succeeded(id: PeerId, nowMs: number, againMs?: number): void {
    const refreshMs = Math.max(REFRESH_MS, this.#planned.size * REFRESH_MS_PER_PEER);
    this.#onProbeEnded(id, () => ({ failures: 0, dueMs: nowMs + (againMs ?? jitterMs(this.#random, refreshMs)) }));
  }

  failed(id: PeerId, nowMs: number): void {
    this.#onProbeEnded(id, ({ failures }) => ({
      failures: failures + 1,
      dueMs: nowMs + backoffMs(failures + 1, RETRY_MS, this.#random),
    }));
  }

  #onProbeEnded(id: PeerId, next: (planned: Planned) => { readonly failures: number; readonly dueMs: number }): void {
    assert(this.#inFlight.delete(id), "a finished probe must have been in flight");
    const planned = this.#planned.get(id);
    if (planned === undefined) return;
    const { failures, dueMs } = next(planned);
    planned.failures = failures;
    this.#scheduleProbe(id, dueMs);
  }

  #scheduleProbe(id: PeerId, dueMs: number): void {
    const planned = this.#planned.get(id);
    assert(planned !== undefined, "a scheduled probe must be in the plan");
    this.#unscheduleProbe(id);
    planned.due = { id, dueMs };
    this.#queue.splice(this.#queueIndexOf(planned.due), 0, planned.due);
  }

  #unscheduleProbe(id: PeerId): void {
    const planned = this.#planned.get(id);
    if (planned?.due === undefined) return;
    this.#queue.splice(this.#queueIndexOf(planned.due), 1);
    planned.due = undefined;
  }

  /** The place in the queue where this item is, or belongs. */
  #queueIndexOf(due: Due): number {
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isLater(this.#queue[middle] as Due, due)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isLater(a: Due, b: Due): boolean {
  return a.dueMs > b.dueMs || (a.dueMs === b.dueMs && a.id > b.id);
}
