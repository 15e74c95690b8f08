import { NO_STARTS, nextStartMs, type Rate, type RateWindow, withStarts } from "../state/queue/index.ts";
import type { QueueParts } from "./options.ts";

/** A job that starts within this time after it was taken is never late, however short the rate's period is. */
const LATE_MS_MIN = 500;

/**
 * Applies a queue's rate limits to the times at which one worker really starts its handlers. The group counts a start
 * when the job is taken, so a worker that gets its jobs late would otherwise start them together with the next ones.
 *
 * These limits only delay or hand back jobs that the group has granted, and never allow an extra start.
 *
 * For example, at one job per second, a job that was taken at 0 s starts at 0.9 s. The group grants the next one at 1
 * s, but this worker holds it until about 1.9 s.
 */
export class LocalRateLimits {
  readonly #rate: Rate | undefined;
  readonly #ratePerKey: Rate | undefined;
  #starts = NO_STARTS;
  /** The key whose window ends first comes first. */
  readonly #startsByKey = new Map<string, RateWindow>();
  /** The token of the jobs that were last found late, until another job starts. */
  #lateToken: number | undefined;

  /** Undefined if the queue has no rate. */
  static of({ limit, limitPerKey }: Pick<QueueParts, "limit" | "limitPerKey">): LocalRateLimits | undefined {
    return (limit.rate ?? limitPerKey.rate) && new LocalRateLimits(limit.rate, limitPerKey.rate);
  }

  private constructor(rate: Rate | undefined, ratePerKey: Rate | undefined) {
    this.#rate = rate;
    this.#ratePerKey = ratePerKey;
  }

  /**
   * Whether the group no longer counts this job's start, and may have given its share of the rate to another worker.
   * The job must then be taken again. That never happens twice in a row, or a worker that is always late would start
   * nothing.
   *
   * @param ageMs - the time since the job was taken
   */
  isLate(token: number, key: string | undefined, ageMs: number): boolean {
    const perMs = Math.max(this.#rate?.perMs ?? 0, key === undefined ? 0 : (this.#ratePerKey?.perMs ?? 0));
    if (perMs === 0 || ageMs < Math.max(perMs, LATE_MS_MIN)) return false;
    this.#lateToken ??= token;
    return this.#lateToken === token;
  }

  /** The earliest time at which a job with this key may start. */
  nextStartMs(key: string | undefined): number {
    const ofKey = key === undefined ? undefined : this.#startsByKey.get(key);
    return Math.max(nextStartMs(this.#starts, this.#rate), nextStartMs(ofKey ?? NO_STARTS, this.#ratePerKey));
  }

  onStart(key: string | undefined, nowMs: number): void {
    this.#lateToken = undefined;
    this.#starts = withStarts(this.#starts, this.#rate, nowMs, 1);
    if (key === undefined || this.#ratePerKey === undefined) return;
    const starts = withStarts(this.#startsByKey.get(key) ?? NO_STARTS, this.#ratePerKey, nowMs, 1);
    this.#startsByKey.delete(key);
    this.#startsByKey.set(key, starts);
    for (const [oldest, { endsMs }] of this.#startsByKey) {
      if (endsMs > nowMs) break;
      this.#startsByKey.delete(oldest);
    }
  }
}
