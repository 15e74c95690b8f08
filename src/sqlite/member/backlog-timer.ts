import type { Clock } from "../../env/index.ts";

/** No write is rejected until the oldest command has waited this long. */
const BURST_MS = 250;
/** The database counts as overloaded once a command has waited this long, and for this long after a rejection. */
const LASTING_MS = 5_000;

/**
 * Estimates how long a new write would wait for the SQL thread, so that it can be rejected if that is too long. A limit
 * on the number or size of waiting commands would not be enough, because a short statement can run for a long time.
 *
 * The estimate is the number of waiting commands times the recent time per command. A write is rejected only if the
 * thread's last two reports were both slow, and the oldest command has waited for `BURST_MS`. Neither a single slow
 * statement nor a short burst therefore causes a rejection.
 *
 * For example, 200 commands are waiting, the oldest for a second, and the last two reports took 50 and 80 ms per
 * command. The estimate is 10 seconds, so a write that can wait for only 5 fails with `overloaded` before it is sent.
 */
export class BacklogTimer {
  readonly #clock: Clock;
  /** When each waiting command arrived. */
  readonly #arrivalsMs: number[] = [];
  #progressMs = Number.NEGATIVE_INFINITY;
  #rejectedMs = Number.NEGATIVE_INFINITY;
  /**
   * The time per command in the thread's last two reports. The estimate uses the smaller one, to ignore a single slow
   * statement.
   */
  #costsMs: readonly [number, number] = [0, 0];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOverloaded(): boolean {
    return this.#ageMs >= LASTING_MS || this.#clock.monotonicMs() - this.#rejectedMs < LASTING_MS;
  }

  /** Returns false, and records a rejection, if a new command would probably wait longer than `waitMsMax`. */
  admits(waitMsMax: number): boolean {
    if (this.#arrivalsMs.length * Math.min(...this.#costsMs) <= waitMsMax || this.#ageMs < BURST_MS) return true;
    this.#rejectedMs = this.#clock.monotonicMs();
    return false;
  }

  onCommand(): void {
    this.#arrivalsMs.push(this.#clock.monotonicMs());
  }

  onDone(count: number): void {
    const [firstMs] = this.#arrivalsMs.splice(0, count);
    if (firstMs === undefined) return;
    const nowMs = this.#clock.monotonicMs();
    this.#costsMs = [this.#costsMs[1], (nowMs - Math.max(firstMs, this.#progressMs)) / count];
    this.#progressMs = nowMs;
    // The measured times include waiting behind reads, so they do not predict the next backlog.
    if (this.#arrivalsMs.length === 0) this.#costsMs = [0, 0];
  }

  get #ageMs(): number {
    const [oldestMs] = this.#arrivalsMs;
    return oldestMs === undefined ? 0 : this.#clock.monotonicMs() - oldestMs;
  }
}
