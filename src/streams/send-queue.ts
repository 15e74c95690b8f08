import { LIMITS, whenAborted } from "../env/index.ts";

/** The encoded bytes of waiting values. The last one that is accepted may exceed this. */
const SENDS_BYTES_MAX = 128 * 1024 * 1024;

interface Waiting<In> {
  readonly value: In;
  settle(error?: { readonly cause: unknown }): void;
}

/**
 * Calls of `send` that wait until their value is queued, first come, first served. Before `wait` the caller checks
 * `hasFreeSlot`, which bounds the count and the bytes.
 */
export class SendQueue<In extends { readonly bytes: number }> {
  readonly #waiting = new Set<Waiting<In>>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }
  get size(): number {
    return this.#waiting.size;
  }
  get bytes(): number {
    return this.#bytes;
  }
  get hasRoom(): boolean {
    return this.#waiting.size < LIMITS.streamSendsMax && this.#bytes < SENDS_BYTES_MAX;
  }

  /**
   * Resolves when `serve` has found a taker for the value. Otherwise the value is not queued.
   * @throws the reason of `signal` or of `end`, or what `offer` throws
   */
  wait(value: In, signal: AbortSignal | undefined): Promise<void> {
    // The `abort` event is not repeated, so nothing would end this wait.
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    return new Promise((resolve, reject) => {
      const waiting: Waiting<In> = {
        value,
        settle: (error) => {
          if (this.#waiting.delete(waiting)) this.#bytes -= value.bytes;
          endListening();
          if (error === undefined) resolve();
          else reject(error.cause);
        },
      };
      const endListening = whenAborted(signal, (cause) => waiting.settle({ cause }));
      this.#waiting.add(waiting);
      this.#bytes += value.bytes;
    });
  }

  /** Offers the waiting values in order, until one is not taken. */
  serve(offer: (value: In) => boolean): void {
    for (const waiting of this.#waiting) {
      try {
        if (!offer(waiting.value)) return;
        waiting.settle();
      } catch (cause) {
        waiting.settle({ cause });
      }
    }
  }

  end(cause: unknown): void {
    for (const waiting of [...this.#waiting]) waiting.settle({ cause });
  }
}
