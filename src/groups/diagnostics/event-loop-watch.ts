import type { Clock, Env, Timer } from "../../env/index.ts";

/** A period in which a timer was overdue, on the monotonic clock. */
export interface EventLoopBlock {
  readonly startMs: number;
  readonly durationMs: number;
}

/** Shorter delays are normal on a busy host. */
const BLOCK_MS_MIN = 50;
const BLOCKS_MAX = 8;

/**
 * Passes on the timers of a node's groups, and records how late they are. A leader always has a timer for its next
 * heartbeat, even while it hibernates, so this detects a blocked event loop without waking an idle node.
 */
export class EventLoopWatch implements Pick<Env, "after"> {
  readonly #clock: Clock;
  readonly #timers: Pick<Env, "after">;
  readonly #blocks: EventLoopBlock[] = [];

  constructor(clock: Clock, timers: Pick<Env, "after">) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** The latest blocks, oldest first. */
  get blocks(): readonly EventLoopBlock[] {
    return this.#blocks;
  }

  after(delayMs: number, callback: () => void): Timer {
    const dueMs = this.#clock.monotonicMs() + delayMs;
    let isPending = true;
    const settle = (): void => {
      if (isPending) this.#recordDelay(dueMs);
      isPending = false;
    };
    const timer = this.#timers.after(delayMs, () => {
      settle();
      callback();
    });
    return {
      // After a block, the messages that waited may cancel an overdue timer before it fires.
      cancel: () => {
        settle();
        timer.cancel();
      },
    };
  }

  #recordDelay(dueMs: number): void {
    const durationMs = this.#clock.monotonicMs() - dueMs;
    if (durationMs < BLOCK_MS_MIN) return;
    const last = this.#blocks.at(-1);
    // One block delays many timers, and the longest delay is closest to its duration.
    if (last !== undefined && dueMs < last.startMs + last.durationMs) {
      if (durationMs <= last.durationMs) return;
      this.#blocks.pop();
    }
    if (this.#blocks.push({ startMs: dueMs, durationMs }) > BLOCKS_MAX) this.#blocks.shift();
  }
}
