import { LIMITS, type Scope, type Timer } from "../env/index.ts";
import type { PeerLink } from "../matching/index.ts";
import { MESSAGE, type MessageOutbox } from "./messages.ts";

/** A client that has not used its reserved slots after this time loses them, because it may be frozen or dead. */
const RESERVED_MS = 1_000;

/** A client's link, as `ConcurrencySlots` sees it. */
export interface SlotUser {
  readonly link: Pick<PeerLink, "isMidFrame" | "isSilent">;
  readonly outbox: MessageOutbox;
  /** The memory of its last request, as an estimate for the next ones. */
  requestBytes: number;
}

interface Waiter {
  reserved: number;
  /** The memory that is set aside for the reserved slots. */
  reservedBytes: number;
  /** Runs while `reserved` is above 0. */
  timer: Timer | undefined;
  /** The waiter's reservation expired, so it gets no slots until it sends a call. */
  isStalled: boolean;
}

/**
 * The capacity of a server. While there is room, any client may take a slot. Once it is exhausted, clients queue, and
 * each free slot is reserved for the next of them in turn, together with memory for its request. So no client polls,
 * and a busy one cannot starve the others.
 *
 * Only the client changes whether it is queued, so crossing messages cannot leave it waiting unnoticed. A grant expires
 * after a second, so a frozen client delays the others only once.
 *
 * The memory of a request is an estimate, which counts each array, object, field and byte string (about 110 bytes for
 * `{ x: 1 }`), and is at least the encoded size. It leaves out what a schema or the handler allocates.
 */
export class ConcurrencySlots {
  readonly #scope: Scope;
  /** Slots that are neither in use nor reserved. */
  #free: number;
  /** The memory of the requests of all running calls, plus the reserved memory. */
  #bytes = 0;
  /** In the order of their turns. */
  readonly #waiters = new Map<SlotUser, Waiter>();

  constructor(concurrency: number, scope: Scope) {
    this.#free = concurrency;
    this.#scope = scope;
  }

  /**
   * Takes a slot for a request with this much memory. Returns false if the server is busy, or the client does not read
   * its replies.
   */
  take(user: SlotUser, bytes: number): boolean {
    const waiter = this.#waiters.get(user);
    let bytesMax: number = LIMITS.runningCallsBytesMax;
    user.requestBytes = bytes;
    if (waiter !== undefined) waiter.isStalled = false;
    if (waiter !== undefined && waiter.reserved > 0) {
      // The reservation holds even if other requests turned out larger than their estimates.
      bytesMax += LIMITS.reservedCallsExtraBytes;
      this.#unreserve(waiter, 1);
    }
    if (this.#free === 0 || this.#bytes >= bytesMax || user.outbox.isFull) {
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
    if (!this.#waiters.has(user))
      this.#waiters.set(user, { reserved: 0, reservedBytes: 0, timer: undefined, isStalled: false });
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
      const room = LIMITS.runningCallsBytesMax - this.#bytes;
      if (room <= 0) return;
      const each = Math.max(1, user.requestBytes);
      const count = Math.ceil(Math.min(this.#free, room / each) / (next.length - index));
      this.#free -= count;
      this.#bytes += count * each;
      waiter.reserved += count;
      waiter.reservedBytes += count * each;
      waiter.timer ??= this.#expireReservationLater(user, waiter);
      this.#waiters.delete(user);
      this.#waiters.set(user, waiter);
      user.outbox.add(MESSAGE.grant, 0, count);
    }
  }

  /** A client whose request is still arriving keeps one slot for it, until it becomes unresponsive. */
  #expireReservationLater(user: SlotUser, waiter: Waiter): Timer {
    return this.#scope.after(RESERVED_MS, () => {
      const kept = user.link.isMidFrame && !user.link.isSilent ? 1 : 0;
      waiter.isStalled = true;
      this.#unreserve(waiter, waiter.reserved - kept);
      if (kept > 0) waiter.timer = this.#expireReservationLater(user, waiter);
      this.grant();
    });
  }

  #unreserve(waiter: Waiter, count: number): void {
    if (count === 0) return;
    const bytes = Math.round(waiter.reservedBytes * (count / waiter.reserved));
    waiter.reservedBytes -= bytes;
    this.#bytes -= bytes;
    waiter.reserved -= count;
    this.#free += count;
    if (waiter.reserved > 0) return;
    waiter.timer?.cancel();
    waiter.timer = undefined;
  }
}
