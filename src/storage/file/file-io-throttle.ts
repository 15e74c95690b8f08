import type { Clock } from "../../env/index.ts";

/** A shorter delay is normal scheduling, not a busy event loop. */
const LATE_US_MIN = 20_000;
const SHARE = 0.25;
const SHARE_US_MAX = 40_000;
/** A disk that needs longer for one job is not worth waiting for. */
const WAIT_US_MAX = 10_000;

/**
 * Rations file operations by time while the application keeps the event loop busy.
 *
 * Normally each operation takes an event-loop tick, so with ticks of 500 ms a snapshot would advance by two chunks a
 * second. After a result has waited that long for the event loop, the following operations are therefore awaited
 * within the same tick, for a share of that delay. An event loop that is not busy never waits for the disk.
 */
export class FileIoThrottle {
  readonly #clock: Clock;
  /** When the event loop last took a result. */
  #takenAtUs = 0;
  #untilUs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the event loop may block now for the next result. */
  get waitMs(): number {
    if (this.#untilUs === 0) return 0;
    const leftUs = this.#untilUs - this.#clock.monotonicUs();
    if (leftUs <= 0) this.end();
    return Math.max(0, Math.min(WAIT_US_MAX, leftUs)) / 1_000;
  }

  /** Called when the event loop takes the result of a job that ran for `tookUs`. */
  onResult(queuedAtUs: number, tookUs: number): void {
    const nowUs = this.#clock.monotonicUs();
    // Time in the queue is not the application's: the result of the job in front was taken when that time ended.
    const lateUs = nowUs - Math.max(queuedAtUs, this.#takenAtUs) - tookUs;
    this.#takenAtUs = nowUs;
    if (lateUs >= LATE_US_MIN) this.#untilUs = nowUs + Math.min(SHARE_US_MAX, SHARE * lateUs);
  }

  /** Gives up the rest of this tick's share. */
  end(): void {
    this.#untilUs = 0;
  }
}
