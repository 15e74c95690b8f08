/** A clock. All times are integers, except for `monotonicMs`. */
export interface Clock {
  /** Unix time in milliseconds, from the system clock, which may jump. For times that people or other hosts read. */
  wallMs(): number;
  /** Microseconds since an arbitrary start. Never goes back. For durations and deadlines. */
  monotonicUs(): number;
  /** `monotonicUs` in milliseconds, with a fraction. */
  monotonicMs(): number;
}

/** Builds a clock from its two sources of time. */
export function clockOf({ wallMs, monotonicUs }: Omit<Clock, "monotonicMs">): Clock {
  return {
    wallMs,
    monotonicUs,
    monotonicMs(): number {
      return this.monotonicUs() / 1_000;
    },
  };
}

/** A source of random numbers: the operating system in production, a seeded generator in the simulator. */
export interface Random {
  /** An integer in [0, 2^32). */
  uint32(): number;
  /** An integer in [0, bound). `bound` is in [1, 2^32]. */
  below(bound: number): number;
  bytes(length: number): Uint8Array;
}

/** A pending callback. `cancel` is idempotent, and has no effect once the callback ran. */
export interface Timer {
  cancel(): void;
}

/** The part of the JavaScript heap that holds long-lived objects. */
export interface HeapUsage {
  /** Measured after the last full garbage collection. */
  readonly usedBytes: number;
  readonly limitBytes: number;
  /** Increases with each new measurement. 0 until the first collection, so `usedBytes` may still include garbage. */
  readonly collections: number;
}

/**
 * The only access to time, timers, randomness and other threads: `realEnv` in production, `VirtualWorld` in the
 * simulator. A lint test rejects any other access.
 */
export interface Env {
  readonly clock: Clock;
  readonly random: Random;
  /** The simulated world that the node belongs to, the same object for all its nodes. Undefined in a real process. */
  readonly world?: object;
  /**
   * Calls `callback` once, in a separate event-loop tick, after at least `delayMs`, which may be months. `Infinity`
   * never fires, and 0 fires after pending I/O.
   */
  after(delayMs: number, callback: () => void): Timer;
  /**
   * Runs work that leaves the main thread (WebCrypto, async zlib, files). In the simulator virtual time stands still
   * until it is done.
   */
  compute<T>(job: () => Promise<T>): Promise<T>;
  /**
   * True if the process has too little memory left for optional copies of its data. Undefined in the simulator, where
   * memory is never short.
   */
  readonly isMemoryShort?: () => boolean;
  /**
   * Measures the heap after each full garbage collection until `signal` aborts, and returns a function that reads the
   * latest result. Undefined in the simulator, Bun and Deno.
   */
  readonly watchHeap?: ((signal: AbortSignal) => () => HeapUsage) | undefined;
  /** Grows by the time that the monotonic clock misses while the host sleeps. Only differences have a meaning. */
  readonly suspendedMs?: () => number;
}
