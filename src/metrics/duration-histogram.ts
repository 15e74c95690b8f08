/** Upper bounds in microseconds. They are round decimal numbers, so that a query can ask for "within 10 ms". */
const BOUNDS_US = [
  500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000,
  10_000_000,
] as const;
const BUCKETS = [...BOUNDS_US, Number.POSITIVE_INFINITY];

/** A Prometheus histogram of durations. */
export class DurationHistogram {
  readonly #nowUs: () => number;
  /** One count for each bucket. A duration is in the first bucket whose bound it does not exceed. */
  readonly #counts = new Float64Array(BUCKETS.length);
  #sumUs = 0;

  /** @param nowUs - a monotonic clock, in microseconds */
  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  /** Returns the argument for `end`. */
  begin(): number {
    return this.#nowUs();
  }

  end(beginUs: number): void {
    this.add(this.#nowUs() - beginUs);
  }

  /** Adds one duration, in microseconds. It takes a few nanoseconds, so it may be called for each command. */
  add(us: number): void {
    let at = 0;
    while (us > (BUCKETS[at] as number)) at++;
    this.#counts[at] = (this.#counts[at] as number) + 1;
    this.#sumUs += us;
  }

  get sumSeconds(): number {
    return this.#sumUs / 1_000_000;
  }

  /** Each bound in seconds, with the cumulative count up to it. The last bound is infinite. */
  get buckets(): readonly (readonly [boundSeconds: number, count: number])[] {
    let count = 0;
    return BUCKETS.map((boundUs, at) => {
      count += this.#counts[at] as number;
      return [boundUs / 1_000_000, count];
    });
  }
}
