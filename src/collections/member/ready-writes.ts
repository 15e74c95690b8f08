import { insertInOrder, type OrderedCall, type OrderedRequest, removeInOrder } from "./write-order.ts";

/**
 * Clients may send this much without waiting, even if the link is backlogged. That spares a small write a second round
 * trip, and delays a renewal by only 130 ms at 2 Mbit/s.
 */
const ADVANCE_BYTES = 32 * 1024;

interface ReadyCall extends OrderedCall {
  readonly request: OrderedRequest;
  readonly bytes: number;
}

export interface RoomChecks {
  /** Whether the window can take another write of any size. */
  readonly hasRoom: () => boolean;
  /** Whether a new command would wait for seconds behind those in flight. */
  readonly isBacklogged: () => boolean;
}

/**
 * The writes that wait only for room, in the order of their calls. Those of remote clients may pass the member's own,
 * byte for byte, so neither side waits for the other's whole import. Each side keeps its order.
 */
export class ReadyWrites<Call extends ReadyCall> {
  readonly #room: RoomChecks;
  readonly #isBlocked: (call: Call) => boolean;
  readonly #all: Call[] = [];
  /** Those of `#all` that may pass. */
  #remote: Call[] = [];
  /** What may still pass. It grows with each write that the member sends. */
  #creditBytes = ADVANCE_BYTES;
  /** What has passed since the link became backlogged. */
  #advancedBytes = 0;

  /** @param isBlocked - true for a write that has to follow an earlier one to its keys */
  constructor(room: RoomChecks, isBlocked: (call: Call) => boolean) {
    this.#room = room;
    this.#isBlocked = isBlocked;
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  add(call: Call): void {
    insertInOrder(this.#all, call);
    if (call.request.remoteRequest !== undefined) insertInOrder(this.#remote, call);
  }

  delete(call: Call): void {
    removeInOrder(this.#all, call);
    removeInOrder(this.#remote, call);
  }

  /** Removes the write to send next. Undefined if all have to wait. */
  take(): Call | undefined {
    if (this.isEmpty || !this.#room.hasRoom()) return undefined;
    const isBacklogged = this.#room.isBacklogged();
    if (!isBacklogged) this.#advancedBytes = 0;
    return this.#takePassing(isBacklogged) ?? (isBacklogged ? undefined : this.#takeFirst());
  }

  #takePassing(isBacklogged: boolean): Call | undefined {
    const call = this.#remote[0];
    if (call === undefined || call.bytes > this.#creditBytes) return undefined;
    if (isBacklogged && this.#advancedBytes + call.bytes > ADVANCE_BYTES) return undefined;
    if (this.#isBlocked(call)) {
      // The later writes of its request must not pass it.
      this.#remote = this.#remote.filter(({ request }) => request.remoteRequest !== call.request.remoteRequest);
      return undefined;
    }
    this.#creditBytes -= call.bytes;
    if (isBacklogged) this.#advancedBytes += call.bytes;
    this.delete(call);
    return call;
  }

  #takeFirst(): Call {
    const call = this.#all[0] as Call;
    this.delete(call);
    if (call.request.remoteRequest === undefined) this.#creditBytes += call.bytes;
    // Credit that was saved up would let clients stop the member's writes later.
    if (this.#remote.length === 0) this.#creditBytes = Math.min(this.#creditBytes, ADVANCE_BYTES);
    if (this.isEmpty) this.#creditBytes = ADVANCE_BYTES;
    return call;
  }
}
