import { LIMITS } from "../../env/index.ts";
import { type LaneRecord, nextStartMs, type QueueCollection, type StoredLimit } from "../state/queue/index.ts";

/** A review takes a step for each lane, so the pause between two grows with their number. */
const PAUSE = { minMs: 100, lanesPerMs: 100 } as const;
/** Keys of the maximum length still fit into one command. */
const KEYS_MAX = LIMITS.commandBytesMax / LIMITS.collectionKeyBytesMax / 2;
const NONE: readonly string[] = [];

/**
 * Finds the lanes (jobs that share a `key`) that are held back by an outdated `limitPerKey`. The group parks a lane
 * that reaches the limit of the worker that takes from it, and workers skip parked lanes, even if their limit is
 * higher.
 *
 * A review returns only the lanes that this worker's limit would let start sooner. It scans all lanes, so reviews are
 * throttled, and stop once one finds nothing, until the queue changes.
 *
 * For example, a deploy raises the limit from one running job per key to five. A new worker finds a lane that is marked
 * as full with one job, and wakes it instead of waiting for that job to end.
 */
export class LaneReview {
  readonly #limit: StoredLimit;
  readonly #wakeIn: (delayMs: number) => void;
  /** The `changedAt` of the queue when a review last found nothing. */
  #reviewedAt: number | undefined;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(limit: StoredLimit, wakeIn: (delayMs: number) => void) {
    this.#limit = limit;
    this.#wakeIn = wakeIn;
  }

  /** The keys that this worker's limit would let start sooner. None unless a review is due. */
  keysToWake({ changedAt, indexes: { lanes } }: QueueCollection, nowMs: number): readonly string[] {
    if (lanes.size === 0 || changedAt === this.#reviewedAt) return NONE;
    if (nowMs < this.#nextMs) {
      this.#wakeIn(this.#nextMs - nowMs);
      return NONE;
    }
    const keys: string[] = [];
    for (const lane of lanes.capture()) if (this.#isHeldTooLong(lane) && keys.push(lane.key) === KEYS_MAX) break;
    // Lanes that were found are looked for again, because the command that wakes them may fail.
    if (keys.length === 0) this.#reviewedAt = changedAt;
    if (keys.length < KEYS_MAX) this.#nextMs = nowMs + Math.max(PAUSE.minMs, lanes.size / PAUSE.lanesPerMs);
    return keys;
  }

  #isHeldTooLong({ isFull, running, restsUntilMs, starts }: LaneRecord): boolean {
    const { running: runningMax, rate } = this.#limit;
    if (isFull && running < (runningMax || Number.POSITIVE_INFINITY)) return true;
    return restsUntilMs > 0 && restsUntilMs > nextStartMs(starts, rate);
  }
}
