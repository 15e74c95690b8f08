import type { Clock } from "../env.ts";

/** Limits how often a warning is logged. It remembers every message, so messages must not contain variable data. */
export class Throttle {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #messages = new Map<string, { readonly atMs: number; skipped: number }>();

  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  /**
   * Returns undefined if the message passed less than an interval ago. Otherwise it passes, with the number of times
   * that it was skipped since.
   */
  pass(message: string): { readonly skipped: number } | undefined {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#messages.get(message);
    if (last !== undefined && nowMs - last.atMs < this.#intervalMs) {
      last.skipped++;
      return undefined;
    }
    this.#messages.set(message, { atMs: nowMs, skipped: 0 });
    return { skipped: last?.skipped ?? 0 };
  }
}
