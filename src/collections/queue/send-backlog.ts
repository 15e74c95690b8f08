import { type Env, LIMITS, LinkedList, type Timer, whenAborted } from "../../env/index.ts";

/** Half of what a node may have in flight, so that a busy worker leaves room for the application's other writes. */
const IN_FLIGHT_MAX = LIMITS.windowEntriesMax / 2;
/** Other writes free room too, but report that to no worker. */
const RETRY_MS = 20;

/** What a try returns if the node had no room to send it. */
export const NOT_SENT: unique symbol = Symbol.for("mosaik.not-sent");

/**
 * The calls of `save` and `finish` of one worker that wait for room to send. Each try runs the application's transaction, so they do not all
 * try at once: a write that has ended admits two more, and one that found no room admits none.
 */
export class SendBacklog {
  readonly #env: Env;
  readonly #waiting = new LinkedList<() => void>();
  #inFlight = 0;
  #timer: Timer | undefined;

  constructor(env: Env) {
    this.#env = env;
  }

  /** Calls `trySend` until it has found room. @throws what it throws; the reason of `signal` */
  async send<T>(trySend: () => Promise<T | typeof NOT_SENT>, signal: AbortSignal): Promise<T> {
    if (this.#waiting.size > 0 || this.#inFlight >= IN_FLIGHT_MAX) await this.#admitted(signal);
    else this.#inFlight++;
    for (;;) {
      let hadRoom = true;
      try {
        const result = await trySend();
        if (result !== NOT_SENT) return result;
        hadRoom = false;
      } finally {
        this.#inFlight--;
        if (hadRoom) this.#admit(2);
      }
      await this.#admitted(signal);
    }
  }

  /** Resolves once the caller counts as in flight. */
  #admitted(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const place = this.#waiting.push(() => {
        leave();
        this.#inFlight++;
        resolve();
      });
      const stopListening = whenAborted(signal, (reason) => {
        leave();
        reject(reason);
      });
      const leave = (): void => {
        stopListening();
        this.#waiting.remove(place);
        this.#updateTimer();
      };
      this.#updateTimer();
    });
  }

  #admit(count: number): void {
    for (let left = count; left > 0 && this.#inFlight < IN_FLIGHT_MAX; left--) this.#waiting.first?.();
  }

  #updateTimer(): void {
    if (this.#waiting.size === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
      return;
    }
    this.#timer ??= this.#env.after(RETRY_MS, () => {
      this.#timer = undefined;
      this.#admit(1);
      this.#updateTimer();
    });
  }
}
