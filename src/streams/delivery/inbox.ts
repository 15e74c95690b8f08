import { LIMITS, whenAborted } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Message } from "../types.ts";
import type { Arrival } from "./stream-decoder.ts";

interface Reader {
  /**
   * Groups reads that can be ended together, such as those of one iterator. Undefined: the read lasts until the inbox
   * ends.
   */
  readonly owner: object | undefined;
  resolve(message: Message<unknown> | undefined): void;
}

/**
 * Values that arrived at a consumer and were not read yet, in order of arrival, from all producers. Before a push the
 * caller checks `hasFreeSlot`, which bounds the count and the bytes.
 */
export class Inbox {
  readonly #maxQueued: number;
  readonly #onRoom: () => void;
  #arrivals: Arrival[] = [];
  /** The index of the oldest unread value in `#arrivals`. */
  #head = 0;
  #bytes = 0;
  #isFilled = false;
  #isEnded = false;
  readonly #readers = new Set<Reader>();
  /** The values that the application has read. */
  readCount = 0;

  /** @param onRoom - called when the inbox was full and is half empty again */
  constructor(maxQueued: number, onRoom: () => void) {
    this.#maxQueued = maxQueued;
    this.#onRoom = onRoom;
  }

  get size(): number {
    return this.#arrivals.length - this.#head;
  }
  get hasRoom(): boolean {
    return this.size < this.#maxQueued && this.#bytes < LIMITS.streamQueuedBytesMax;
  }

  /** True from when it is full until it is half empty. */
  get isFilled(): boolean {
    return this.#isFilled;
  }

  /** The number of unread values from one producer. */
  countOf(from: PeerId): number {
    let count = 0;
    for (let i = this.#head; i < this.#arrivals.length; i++) if (this.#arrivals[i]?.message.from === from) count++;
    return count;
  }

  push(arrival: Arrival): void {
    if (this.#isEnded) return;
    for (const reader of this.#readers) {
      this.#readers.delete(reader);
      this.readCount++;
      return reader.resolve(arrival.message);
    }
    this.#arrivals.push(arrival);
    this.#bytes += arrival.bytes;
    if (!this.hasRoom) this.#isFilled = true;
  }

  /** Removes and returns the oldest value. Undefined if there is none. */
  take(): Message<unknown> | undefined {
    const arrival = this.#arrivals[this.#head];
    if (arrival === undefined) return undefined;
    this.#arrivals[this.#head++] = undefined as unknown as Arrival;
    this.#bytes -= arrival.bytes;
    this.readCount++;
    if (this.#head === this.#arrivals.length || this.#head > 4 * this.#maxQueued) {
      this.#arrivals = this.#arrivals.slice(this.#head);
      this.#head = 0;
    }
    if (this.#isFilled && this.size * 2 <= this.#maxQueued && this.#bytes * 2 <= LIMITS.streamQueuedBytesMax) {
      this.#isFilled = false;
      this.#onRoom();
    }
    return arrival.message;
  }

  /**
   * Returns the oldest value, or waits for the next one. Undefined if the inbox ended, or `endReads` was called for
   * this owner.
   * @throws the reason of `signal`; no value is lost then
   */
  read(signal: AbortSignal | undefined, owner?: object): Promise<Message<unknown> | undefined> {
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    const message = this.take();
    if (message !== undefined || this.#isEnded) return Promise.resolve(message);
    return new Promise((resolve, reject) => {
      const reader: Reader = {
        owner,
        resolve: (next) => {
          endListening();
          resolve(next);
        },
      };
      const endListening = whenAborted(signal, (reason) => {
        this.#readers.delete(reader);
        reject(reason);
      });
      this.#readers.add(reader);
    });
  }

  /** Ends the waiting reads of this owner. They take no value. */
  endReads(owner: object): void {
    for (const reader of this.#readers) {
      if (reader.owner !== owner) continue;
      this.#readers.delete(reader);
      reader.resolve(undefined);
    }
  }

  /** Drops the unread values, and ends all reads. */
  end(): void {
    this.#isEnded = true;
    this.#arrivals = [];
    this.#head = 0;
    this.#bytes = 0;
    const readers = [...this.#readers];
    this.#readers.clear();
    for (const reader of readers) reader.resolve(undefined);
  }
}
