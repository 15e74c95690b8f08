import { whenAborted } from "../env/index.ts";
import { FairQueue } from "./fair-queue.ts";

/** A semaphore for dials. Its owner decides how many slots there are, and may change that at any time. */
export class DialSlots {
  readonly #hasRoom: (taken: number) => boolean;
  readonly #waiting = new FairQueue<() => void>();
  #taken = 0;

  constructor(hasRoom: (taken: number) => boolean) {
    this.#hasRoom = hasRoom;
  }

  get taken(): number {
    return this.#taken;
  }

  /**
   * Waits for a slot. The caller must release it exactly once.
   *
   * @param key - waiting dials are served round-robin by key, and in order within a key
   * @throws the reason of `signal`
   */
  take(signal: AbortSignal, key = ""): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const leave = this.#waiting.add(key, () => {
        endListening();
        resolve();
      });
      const endListening = whenAborted(signal, (reason) => {
        leave();
        reject(reason);
      });
      this.serve();
    });
  }

  /** @param queues - all that compete for the free slot, in order of priority */
  release(queues: readonly DialSlots[] = [this]): void {
    this.#taken--;
    for (const queue of queues) queue.serve();
  }

  /** Starts as many waiting dials as there are free slots. */
  serve(): void {
    while (!this.#waiting.isEmpty && this.#hasRoom(this.#taken)) {
      this.#taken++;
      this.#waiting.take()?.();
    }
  }
}
