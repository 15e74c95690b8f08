import { type Env, LIMITS } from "../env/index.ts";
import type { ConsumerQueue } from "../streams/index.ts";

/** Publishers wait while this share of a link's queue is filled. */
const FILLED = 1 / 2;
/**
 * A link keeps up if it sends this share of its queue within `STEP_MS`. That is 8 MiB or 32,768 messages per second.
 */
const STEP = 1 / 8;
const STEP_MS = 500;

/**
 * Slows publishers to the speed of a link, as long as that link keeps up. One that does not costs them a single wait.
 * Its queue then drops the oldest messages, until the link keeps up again or the queue is empty.
 */
export class LinkPace {
  readonly #queue: ConsumerQueue;
  readonly #clock: Env["clock"];
  /** When the current step began, and what the link had sent by then. Undefined until the queue fills. */
  #step: { readonly atMs: number; readonly items: number; readonly bytes: number } | undefined;
  #wasLate = false;

  constructor(queue: ConsumerQueue, clock: Env["clock"]) {
    this.#queue = queue;
    this.#clock = clock;
  }

  /** The longest time that a message should still wait for room, or 0. */
  waitMs(): number {
    if (this.#wasLate || shareOf(this.#queue.queued, this.#queue.queuedBytes) < FILLED) return 0;
    this.#step ??= this.#newStep();
    return Math.max(0, Math.ceil(this.#step.atMs + STEP_MS - this.#clock.monotonicMs()));
  }

  onDrain(): void {
    const { queued, items, bytes } = this.#queue;
    if (queued === 0) {
      this.#step = undefined;
      this.#wasLate = false;
    } else if (this.#step !== undefined && shareOf(items - this.#step.items, bytes - this.#step.bytes) >= STEP) {
      this.#wasLate = this.#clock.monotonicMs() - this.#step.atMs > STEP_MS;
      this.#step = this.#newStep();
    }
  }

  #newStep() {
    return { atMs: this.#clock.monotonicMs(), items: this.#queue.items, bytes: this.#queue.bytes };
  }
}

function shareOf(items: number, bytes: number): number {
  return Math.max(items / LIMITS.topicQueuedMax, bytes / LIMITS.topicQueuedBytesMax);
}
