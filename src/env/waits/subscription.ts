import { assert } from "../assert.ts";
import type { Env } from "../env.ts";
import { whenAborted } from "./abort.ts";

/**
 * A stream of events for one reader. It buffers events in a bounded queue from the moment it is created, not from the
 * first `next()`. It ends on `break`, on `close`, or when its source closes.
 */
export interface Subscription<Value> extends AsyncIterable<Value>, AsyncDisposable {
  /**
   * Ends the subscription and its loop without an error, and drops the events that you have not read yet. You can call
   * it more than once.
   */
  close(): Promise<void>;
}

/** Reading so many events takes about 10 ms. */
const EVENTS_PER_TICK = 2_048;

interface Waiter<T> {
  readonly resolve: (result: IteratorResult<T, void>) => void;
  readonly reject: (reason: unknown) => void;
}

/** Buffers a subscription's events for its reader. */
export interface EventBuffer<T> {
  /** The next event. Undefined if there is none. What it throws ends the subscription, and is passed to the reader. */
  take(): { readonly event: T } | undefined;
  clear(): void;
}

export interface SubscriptionEnds<T> {
  /** Ends the subscription when it aborts: the reader then gets `signal.reason`. */
  readonly signal?: AbortSignal | undefined;
  /** Called once when the subscription ends, for whatever reason, so that the source can forget it. */
  readonly onEnd?: ((ended: BufferedSubscription<T>) => void) | undefined;
  /**
   * For a buffer that can hold very many events. Its reader then yields to the event loop now and then, which
   * `for await` alone never does.
   */
  readonly timers?: Pick<Env, "after"> | undefined;
}

/**
 * The source's side of a `Subscription`, backed by a buffer that the source owns. The source never blocks.
 *
 * After a graceful end the reader still gets the buffered events, whereas an abort drops them. Multiple readers of one
 * subscription share its events.
 */
export class BufferedSubscription<T> implements Subscription<T> {
  readonly #buffer: EventBuffer<T>;
  readonly #onEnd: SubscriptionEnds<T>["onEnd"];
  readonly #signal: AbortSignal | undefined;
  #endListening: () => void = () => {};
  readonly #waiters: Waiter<T>[] = [];
  readonly #timers: SubscriptionEnds<T>["timers"];
  /** The events that the reader got since it last had to wait, less those that have arrived meanwhile. */
  #takenInARow = 0;
  #ended = false;
  #failure: { readonly reason: unknown } | undefined;

  constructor(buffer: EventBuffer<T>, { signal, onEnd, timers }: SubscriptionEnds<T>) {
    this.#timers = timers;
    this.#buffer = buffer;
    this.#onEnd = onEnd;
    this.#signal = signal;
    if (signal?.aborted === true) this.#onAbort();
    else this.#endListening = whenAborted(signal, this.#onAbort);
  }

  get isEnded(): boolean {
    return this.#ended;
  }

  /**
   * Called when the buffer got events.
   *
   * @param count - a reader never yields for these, because it would fall behind a steady source
   */
  wake(count = 0): void {
    this.#takenInARow -= count;
    while (this.#waiters.length > 0) {
      const next = this.#take();
      if (next === undefined) return;
      this.#waiters.shift()?.resolve({ done: false, value: next.event });
    }
  }

  /**
   * Ends the subscription. The reader still gets the waiting events, and then `failure`, if there is one. Idempotent.
   */
  end(failure?: { readonly reason: unknown }): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#failure = failure;
    this.#endListening();
    for (const waiter of this.#waiters.splice(0)) this.#reportEndToWaiter(waiter);
    this.#onEnd?.(this);
  }

  /** Called by the reader. Drops the waiting events. */
  close(): Promise<void> {
    this.#buffer.clear();
    this.end();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  [Symbol.asyncIterator](): AsyncIterator<T, void> {
    return {
      next: () => this.#next(),
      return: async () => {
        await this.close();
        return { done: true, value: undefined };
      },
    };
  }

  #next(): Promise<IteratorResult<T, void>> {
    if (this.#timers !== undefined && this.#takenInARow >= EVENTS_PER_TICK) return this.#nextAfterTick(this.#timers);
    const next = this.#take();
    this.#takenInARow = next === undefined ? 0 : this.#takenInARow + 1;
    if (next !== undefined) return Promise.resolve({ done: false, value: next.event });
    return new Promise((resolve, reject) => {
      if (this.#ended) this.#reportEndToWaiter({ resolve, reject });
      else this.#waiters.push({ resolve, reject });
    });
  }

  async #nextAfterTick(timers: Pick<Env, "after">): Promise<IteratorResult<T, void>> {
    await new Promise<void>((resolve) => timers.after(0, resolve));
    this.#takenInARow -= EVENTS_PER_TICK;
    return this.#next();
  }

  #take(): { readonly event: T } | undefined {
    try {
      return this.#buffer.take();
    } catch (reason) {
      this.#buffer.clear();
      if (this.#ended) this.#failure = { reason };
      else this.end({ reason });
      return undefined;
    }
  }

  #reportEndToWaiter(waiter: Waiter<T>): void {
    const failure = this.#failure;
    // The failure is thrown once. A reader that continues gets a normal end.
    this.#failure = undefined;
    if (failure === undefined) waiter.resolve({ done: true, value: undefined });
    else waiter.reject(failure.reason);
  }

  readonly #onAbort = (): void => {
    this.#buffer.clear();
    this.end({ reason: this.#signal?.reason });
  };
}

export interface SubscriptionInit<T> {
  /** Events that may wait for the reader. */
  readonly itemsMax: number;
  /** Makes the event that replaces all waiting events, and `last`, when the queue would overflow. */
  readonly reset: (last: T) => T;
  /** As in `SubscriptionEnds`. */
  readonly signal?: AbortSignal | undefined;
  readonly onEnd?: (queue: SubscriptionQueue<T>) => void;
}

/**
 * A subscription with a bounded queue. If the reader is too slow, its waiting events are replaced by one `reset`, which
 * tells it to read the whole state again.
 */
export class SubscriptionQueue<T> extends BufferedSubscription<T> {
  readonly #queue: ResettingQueue<T>;

  constructor({ signal, onEnd, ...init }: SubscriptionInit<T>) {
    const queue = new ResettingQueue(init);
    super(queue, { signal, onEnd: onEnd as SubscriptionEnds<T>["onEnd"] });
    this.#queue = queue;
  }

  /** Hands the event to a waiting reader, or queues it. Ignored once the subscription has ended. */
  push(item: T): void {
    if (this.isEnded) return;
    this.#queue.push(item);
    this.wake();
  }
}

class ResettingQueue<T> implements EventBuffer<T> {
  readonly #itemsMax: number;
  readonly #reset: (last: T) => T;
  #items: T[] = [];

  constructor({ itemsMax, reset }: Pick<SubscriptionInit<T>, "itemsMax" | "reset">) {
    assert(itemsMax >= 1, "a subscription holds at least one item");
    this.#itemsMax = itemsMax;
    this.#reset = reset;
  }

  push(item: T): void {
    if (this.#items.length < this.#itemsMax) this.#items.push(item);
    // The reset takes one place in the queue, and later events follow it.
    else this.#items = [this.#reset(item)];
  }

  take(): { readonly event: T } | undefined {
    return this.#items.length > 0 ? { event: this.#items.shift() as T } : undefined;
  }

  clear(): void {
    this.#items = [];
  }
}
