import { type Env, LIMITS, LinkedList, type Timer, whenAborted } from "../../env/index.ts";

/** Half of what a node may have in flight, so that a busy worker leaves room for the application's other writes. */
const IN_FLIGHT_MAX = LIMITS.windowEntriesMax / 2;
/**
 * How often a waiting call retries, because the worker is not notified when the application's other writes complete.
 */
const RETRY_MS = 20;

/** What `trySend` returns if the node was too overloaded to send the write. */
export const NOT_SENT: unique symbol = Symbol.for("mosaik.not-sent");

/**
 * Applies backpressure to the `save` and `finish` calls of one worker, so that an overloaded node delays jobs instead
 * of failing them. Each try runs the application's transaction again, so waiting calls must not all retry together.
 *
 * At most `IN_FLIGHT_MAX` calls are in flight, and a new call queues behind those that wait. A write that has ended
 * admits two more, one that was not sent admits none, and a timer admits one every `RETRY_MS`.
 *
 * For example, 1,000 calls wait while the node is overloaded, and only one retries every 20 ms. Once one succeeds, two
 * follow, then four, and so on.
 */
export class SendBacklog {
  readonly #env: Env;
  readonly #waiting = new LinkedList<() => void>();
  #inFlight = 0;
  #timer: Timer | undefined;

  constructor(env: Env) {
    this.#env = env;
  }

  /**
   * Calls `trySend` until it has found room.
   *
   * @throws what it throws; the reason of `signal`
   */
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
