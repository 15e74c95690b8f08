/** Tracks the minimum of many durations that have few distinct values. */
export class ShortestTime {
  readonly #counts = new Map<number, number>();
  readonly #onShorter: () => void;
  /** Infinity if there is none. */
  ms = Number.POSITIVE_INFINITY;

  constructor(onShorter: () => void = () => {}) {
    this.#onShorter = onShorter;
  }

  add(ms: number): void {
    this.#counts.set(ms, (this.#counts.get(ms) ?? 0) + 1);
    if (ms >= this.ms) return;
    this.ms = ms;
    this.#onShorter();
  }

  remove(ms: number): void {
    const count = this.#counts.get(ms) ?? 0;
    if (count > 1) return void this.#counts.set(ms, count - 1);
    this.#counts.delete(ms);
    if (ms !== this.ms) return;
    this.ms = Number.POSITIVE_INFINITY;
    for (const other of this.#counts.keys()) this.ms = Math.min(this.ms, other);
  }
}
