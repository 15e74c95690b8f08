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
  readonly deadlineMs: number;
  /** Called exactly once. @param result - the reply, or the error */
  readonly end: (isReply: boolean, result: unknown) => void;
  server: ServerLink | undefined;
  /** How often a server lost the call: its link broke, or it shut down. */
  losses: number;
  /** The last server that may have run the call without answering. From then on, every failure has an unknown outcome. */
  lostAt: PeerId | undefined;
  previous: OutgoingCall | undefined;
  next: OutgoingCall | undefined;
}

/** Calls that wait for a server, oldest first. A linked list, because calls also expire in the middle and return to the front. */
export class CallQueue {
  first: OutgoingCall | undefined;
  #last: OutgoingCall | undefined;
  /** The call that returned last. Calls return in order, so the next one usually belongs right behind it. */
  #returned: OutgoingCall | undefined;

  add(call: OutgoingCall): void {
    let previous = this.#last;
    let next: OutgoingCall | undefined;
    if (previous !== undefined && previous.id > call.id) {
      previous = this.#returned !== undefined && this.#returned.id < call.id ? this.#returned : undefined;
      next = previous === undefined ? this.first : previous.next;
      for (; next !== undefined && next.id < call.id; next = next.next) previous = next;
      this.#returned = call;
    }
    this.#join(previous, call);
    this.#join(call, next);
  }

  remove(call: OutgoingCall): void {
    if (this.#returned === call) this.#returned = undefined;
    this.#join(call.previous, call.next);
    call.previous = undefined;
    call.next = undefined;
  }

  #join(previous: OutgoingCall | undefined, next: OutgoingCall | undefined): void {
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }
}
