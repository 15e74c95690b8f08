import { LIMITS, type Scope, type Timer } from "../env/index.ts";
import { MESSAGE, type MessageOutbox } from "./messages.ts";

/** A client that has not used its reserved slots after this time loses them, because it may be frozen or dead. */
const RESERVED_MS = 1_000;

/** A client's link, as `Slots` sees it. */
export interface SlotUser {
  readonly outbox: MessageOutbox;
}

interface Waiter {
  reserved: number;
  /** Runs while `reserved` is above 0. */
  timer: Timer | undefined;
  /** Its reservation expired, so it gets no slots until it sends a call. */
  isStalled: boolean;
}

/**
 * The capacity of a server. While there is room, any client may take a slot. Once it is exhausted, clients queue, and
 * each free slot is reserved for the next of them in turn. So no client polls, and a busy one cannot starve the others.
 */
export class Slots {
  readonly #scope: Scope;
  /** Slots that are neither in use nor reserved. */
  #free: number;
  /** The size of the requests of all running calls. */
  #bytes = 0;
  /** In the order of their turns. */
  readonly #waiters = new Map<SlotUser, Waiter>();

  constructor(concurrency: number, scope: Scope) {
    this.#free = concurrency;
    this.#scope = scope;
  }

  /** Takes a slot for a request of this size. Returns false if the server is busy, or the client does not read its replies. */
  take(user: SlotUser, bytes: number): boolean {
    const waiter = this.#waiters.get(user);
    if (waiter !== undefined) {
      waiter.isStalled = false;
      this.#unreserve(waiter, Math.min(1, waiter.reserved));
    }
    if (this.#free === 0 || this.#bytes >= LIMITS.runningCallsBytesMax || user.outbox.isFull) {
      this.grant();
      return false;
    }
    this.#free--;
    this.#bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#free++;
    this.#bytes -= bytes;
    this.grant();
  }

  /** Adds a client to the queue. */
  join(user: SlotUser): void {
    if (!this.#waiters.has(user)) this.#waiters.set(user, { reserved: 0, timer: undefined, isStalled: false });
    this.grant();
  }

  /** Removes a client from the queue, and passes its reserved slots on. */
  leave(user: SlotUser): void {
    const waiter = this.#waiters.get(user);
    if (waiter === undefined) return;
    this.#waiters.delete(user);
    this.#unreserve(waiter, waiter.reserved);
    this.grant();
  }

  /** Shares the free slots among the queued clients. Each one that gets some moves to the end of the queue. */
  grant(): void {
    if (this.#waiters.size === 0 || this.#free === 0 || this.#bytes >= LIMITS.runningCallsBytesMax) return;
    const next: [SlotUser, Waiter][] = [];
    for (const [user, waiter] of this.#waiters) {
      if (next.length === this.#free) break;
      if (!waiter.isStalled && !user.outbox.isFull) next.push([user, waiter]);
    }
    for (const [index, [user, waiter]] of next.entries()) {
      const count = Math.ceil(this.#free / (next.length - index));
      this.#free -= count;
      waiter.reserved += count;
      waiter.timer ??= this.#scope.after(RESERVED_MS, () => this.#expire(waiter));
      this.#waiters.delete(user);
      this.#waiters.set(user, waiter);
      user.outbox.add(MESSAGE.grant, 0, count);
    }
  }

  #expire(waiter: Waiter): void {
    waiter.isStalled = true;
    this.#unreserve(waiter, waiter.reserved);
    this.grant();
  }

  #unreserve(waiter: Waiter, count: number): void {
    waiter.reserved -= count;
    this.#free += count;
    if (waiter.reserved > 0) return;
    waiter.timer?.cancel();
    waiter.timer = undefined;
  }
}
