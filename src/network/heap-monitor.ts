import type { Env, ProblemReporter } from "../env/index.ts";

/**
 * The problem starts at the share `from`, and lasts down to `until`. It starts early because V8 may let the heap grow
 * halfway to its limit before the next collection.
 */
const FULL = { from: 0.7, until: 0.6 } as const;
/** A shorter peak, such as a snapshot, is not reported. */
const CONFIRM_AFTER_MS = 5_000;
const MIB = 1024 * 1024;

/**
 * Reports `heap-full` once all full garbage collections over several seconds have left the heap short. One collection
 * is not enough, because what it kept may have become garbage since.
 */
export class HeapMonitor {
  readonly #env: Pick<Env, "clock" | "heapUsage">;
  readonly #problems: ProblemReporter;
  #collections = 0;
  #shortSinceMs: number | undefined;
  #isReported = false;

  constructor(env: Pick<Env, "clock" | "heapUsage">, problems: ProblemReporter) {
    this.#env = env;
    this.#problems = problems;
  }

  /** Called once per second. */
  check(): void {
    const heap = this.#env.heapUsage?.();
    if (heap === undefined || heap.collections === this.#collections) return;
    const { usedBytes, limitBytes, collections } = heap;
    this.#collections = collections;
    if (usedBytes < limitBytes * (this.#isReported ? FULL.until : FULL.from)) {
      if (this.#isReported) this.#problems.end("heap-full", "");
      this.#isReported = false;
      this.#shortSinceMs = undefined;
      return;
    }
    const nowMs = this.#env.clock.monotonicMs();
    this.#shortSinceMs ??= nowMs;
    if (nowMs - this.#shortSinceMs < CONFIRM_AFTER_MS) return;
    this.#isReported = true;
    const usage = `${Math.round(usedBytes / MIB)} of its ${Math.round(limitBytes / MIB)} MiB of heap`;
    const text = `this process uses ${usage} after garbage collection, and crashes when the heap is full`;
    const fix =
      "delete data that you no longer need, or restart one node at a time with a higher `--max-old-space-size`";
    this.#problems.begin("heap-full", "", `${text}: ${fix}`, { fields: { usedBytes, limitBytes }, isLoggedOnce: true });
  }
}
