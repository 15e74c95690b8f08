import type { PeerId } from "../identity/index.ts";
import type { ServerLink } from "./server-links.ts";

/** A call that has not ended. It is either in a `CallQueue` or with a server. */
export interface OutgoingCall {
  /** Grows with each call of a client. */
  readonly id: number;
  readonly request: Uint8Array;
  /** From `encodeMetadata`. */
  readonly metadata: Uint8Array;
  readonly to: PeerId | undefined;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  /**
   * Called exactly once.
   *
   * @param result - the reply, or the error
   */
  readonly end: (isReply: boolean, result: unknown) => void;
  server: ServerLink | undefined;
  /** Other servers that still have this idempotent call, because it was repeated while they were unresponsive. */
  others: readonly ServerLink[] | undefined;
  /** When the call was sent to `server`. */
  sentMs: number;
  /** How often a server lost the call: its link broke, it shut down, or it became unresponsive. */
  losses: number;
  /**
   * The last server that may have run the call without answering. From then on, every failure has an unknown outcome.
   */
  lostAt: PeerId | undefined;
  previous: OutgoingCall | undefined;
  next: OutgoingCall | undefined;
}

/**
 * Calls that wait for a server, oldest first. A linked list, because calls also expire in the middle and return to the
 * front.
 */
export class CallQueue {
  first: OutgoingCall | undefined;
  #last: OutgoingCall | undefined;
  /** The call that returned last. Calls return in order, so the next one usually belongs right behind it. */
  #returned: OutgoingCall | undefined;
  /** This call and all before it had too little time left. */
  #skipped: OutgoingCall | undefined;

  /**
   * The oldest call that has enough time left to finish, or else the oldest. Under steady overload, strict order would
   * start every call just before its deadline, so none would succeed.
   *
   * @param typicalMs - how long a server takes to answer
   */
  pick(nowMs: number, typicalMs: number): OutgoingCall | undefined {
    let call = this.#skipped === undefined ? this.first : this.#skipped.next;
    for (; call !== undefined; call = call.next) {
      const neededMs = Math.min(Math.max(1.25 * typicalMs, 0.1 * call.timeoutMs), 0.75 * call.timeoutMs);
      if (call.deadlineMs - nowMs >= neededMs) return call;
      this.#skipped = call;
    }
    return this.first;
  }

  add(call: OutgoingCall): void {
    let previous = this.#last;
    let next: OutgoingCall | undefined;
    if (previous !== undefined && previous.id > call.id) {
      previous = this.#returned !== undefined && this.#returned.id < call.id ? this.#returned : undefined;
      next = previous === undefined ? this.first : previous.next;
      for (; next !== undefined && next.id < call.id; next = next.next) previous = next;
      this.#returned = call;
    }
    if (this.#skipped !== undefined && this.#skipped.id > call.id) this.#skipped = previous;
    this.#linkNeighbours(previous, call);
    this.#linkNeighbours(call, next);
  }

  remove(call: OutgoingCall): void {
    if (this.#returned === call) this.#returned = undefined;
    if (this.#skipped === call) this.#skipped = call.previous;
    this.#linkNeighbours(call.previous, call.next);
    call.previous = undefined;
    call.next = undefined;
  }

  #linkNeighbours(previous: OutgoingCall | undefined, next: OutgoingCall | undefined): void {
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }
}
