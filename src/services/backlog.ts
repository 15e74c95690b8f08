import { atEndOfTurn, CallMap, type Scope } from "../env/index.ts";
import type { DeadlineTimer } from "./deadline-timer.ts";

/** Handlers may block the event loop for this long, plus the time of one of them. */
const SLICE_MS = 4;
/**
 * The work that a handler does after an `await` cannot be timed immediately, so it is timed after this many such
 * handlers.
 */
const UNTIMED_MAX = 16;

/**
 * The calls that a server has accepted and not started yet, oldest first. They normally start right after their frame
 * was read. Once they have used up a slice of time, the rest wait until the node has sent the finished replies, read
 * cancellations, and run its timers.
 */
export class Backlog<Call, Entry> {
  readonly #entries = new CallMap<Call, Entry>();
  readonly #scope: Scope;
  readonly #alarm: DeadlineTimer;
  readonly #start: (call: Call, entry: Entry, nowMs: number) => void;
  /** Adds up across frames, because many of them may arrive in one tick. */
  #spentMs = 0;
  #untimed = 0;

  constructor(scope: Scope, alarm: DeadlineTimer, start: (call: Call, entry: Entry, nowMs: number) => void) {
    this.#scope = scope;
    this.#alarm = alarm;
    this.#start = start;
  }

  add(call: Call, entry: Entry): void {
    this.#entries.set(call, entry);
  }

  delete(call: Call): void {
    this.#entries.delete(call);
  }

  /** Call it when a handler has returned a promise. */
  countAsync(): void {
    this.#untimed++;
  }

  /** Starts calls until none is left, or the slice is used up. */
  run(nowMs: number): void {
    if (this.#spentMs >= SLICE_MS || this.#untimed >= UNTIMED_MAX) return;
    let lastMs = nowMs;
    for (const [call, entry] of this.#entries) {
      this.#entries.delete(call);
      this.#start(call, entry, lastMs);
      const endMs = this.#alarm.nowMs;
      this.#spentMs += endMs - lastMs;
      lastMs = endMs;
      if (this.#spentMs >= SLICE_MS) return this.#yieldToEventLoop();
      if (this.#untimed >= UNTIMED_MAX) return this.#resumeOrYieldAfterMicrotasks(endMs);
    }
  }

  #resumeOrYieldAfterMicrotasks(startMs: number): void {
    atEndOfTurn(() => {
      const { nowMs } = this.#alarm;
      this.#spentMs += nowMs - startMs;
      this.#untimed = 0;
      if (this.#spentMs >= SLICE_MS) this.#yieldToEventLoop();
      else this.run(nowMs);
    });
  }

  /** Takes two ticks, because the first may come before Node has polled its sockets again. */
  #yieldToEventLoop(): void {
    this.#scope.after(0, () =>
      this.#scope.after(0, () => {
        this.#spentMs = 0;
        this.#untimed = 0;
        this.run(this.#alarm.nowMs);
      }),
    );
  }
}
