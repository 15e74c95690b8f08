import type { Env, HeapUsage, ProblemReporter } from "../env/index.ts";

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
  readonly #env: Pick<Env, "clock" | "watchHeap">;
  readonly #problems: ProblemReporter;
  #readUsage: (() => HeapUsage) | undefined;
  #collections = 0;
  #shortSinceMs: number | undefined;
  #isReported = false;

  constructor(env: Pick<Env, "clock" | "watchHeap">, problems: ProblemReporter) {
    this.#env = env;
    this.#problems = problems;
  }

  /** Undefined before `start`, and if the runtime does not report its heap. */
  get usage(): HeapUsage | undefined {
    return this.#readUsage?.();
  }

  start(signal: AbortSignal): void {
    this.#readUsage = this.#env.watchHeap?.(signal);
  }

  /** Called once per second. */
  check(): void {
    const heap = this.usage;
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
    const text = `this process uses ${usage} after garbage collection, and can crash before the heap is full`;
    const fix =
      "delete data that you no longer need, or restart one node at a time with a higher `--max-old-space-size`, " +
      "or `--max-old-space-size-percentage` if you set that";
    this.#problems.begin("heap-full", "", `${text}: ${fix}`, { fields: { usedBytes, limitBytes }, isLoggedOnce: true });
  }
}
