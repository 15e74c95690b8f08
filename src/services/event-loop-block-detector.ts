import type { Scope } from "../env/index.ts";
import type { DeadlineTimer } from "./deadline-timer.ts";

const CHECK_MS = 1_000;
/**
 * A gap between two checks that counts as a block. It is below `closeTimeoutMs`, after which a closing server is gone.
 */
const BLOCKED_MS = 1_500;
/** A connection's last bytes and its end may take separate event-loop ticks. */
const READ_MS = 5;

/**
 * Detects that this process was blocked, and has not read its sockets since. A server may have closed or died
 * meanwhile. A call that is written to its link would fail with an unknown outcome, whereas one that waits can go to
 * another server.
 */
export class StallDetector {
  readonly #scope: Scope;
  readonly #alarm: DeadlineTimer;
  readonly #onCaughtUp: () => void;
  #checkedMs: number;
  #isBehind = false;

  constructor(scope: Scope, alarm: DeadlineTimer, onCaughtUp: () => void) {
    this.#scope = scope;
    this.#alarm = alarm;
    this.#onCaughtUp = onCaughtUp;
    this.#checkedMs = alarm.nowMs;
    scope.everyAligned(CHECK_MS, () => {
      const { nowMs } = alarm;
      if (!this.isBehind(nowMs)) this.#checkedMs = nowMs;
    });
  }

  /** If true, `onCaughtUp` follows. */
  isBehind(nowMs: number): boolean {
    if (!this.#isBehind && nowMs - this.#checkedMs > BLOCKED_MS) this.#waitForSocketReads();
    return this.#isBehind;
  }

  /** Waits for `READ_MS` and for two ticks at the same time, because the application may block again in every tick. */
  #waitForSocketReads(): void {
    this.#isBehind = true;
    let waitsLeft = 2;
    const onWaited = (): void => {
      if (--waitsLeft > 0) return;
      this.#isBehind = false;
      this.#checkedMs = this.#alarm.nowMs;
      this.#onCaughtUp();
    };
    this.#scope.after(READ_MS, onWaited);
    this.#scope.after(0, () => this.#scope.after(0, onWaited));
  }
}
