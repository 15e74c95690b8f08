import { MosaikError, mosaikError } from "../../env/index.ts";
import type { OpenCall } from "../open-calls.ts";
import { isLockedOut, type LockLine } from "./lock-line.ts";
import { holderOf } from "./writer-lock.ts";

/**
 * Waiting writes are resent only while less than this is in flight, so that they overload neither the group nor the SQL
 * thread.
 */
const PORTION_MAX = { writes: 256, bytes: 4 * 1_024 * 1_024 } as const;

interface Write {
  readonly number: number;
  readonly call: OpenCall;
  readonly command: Uint8Array;
  readonly execute: (bytes: Uint8Array) => Promise<unknown>;
  readonly resolve: (result: never) => void;
  readonly reject: (cause: unknown) => void;
}

/**
 * Sends a process's *plain writes*, which are those that do not hold the writer lock. The group rejects them while a
 * transaction holds it, but callers expect them to wait, and to be applied in the order of their calls.
 *
 * After a rejection, no write is sent until all those in flight have settled, and the lock is free or this process has
 * lost its slot. The waiting writes are then resent in their original order. A write that a later one may have
 * overtaken fails as `not-applied` instead.
 *
 * For example, writes 1 and 2 are in flight when a transaction takes the lock. Both are rejected, which gives this
 * process a slot, and write 3 waits without being sent. After the commit, all three are sent with the slot's id,
 * followed by a `leave`, which removes the slot so that the next transaction can start.
 */
export class PlainWrites {
  readonly #line: LockLine;
  readonly #mayPass: () => boolean;
  #waiting = new Set<Write>();
  readonly #inFlight = { writes: 0, bytes: 0 };
  #lastNumber = 0;
  /** The numbers of the latest write that was applied, and of the latest whose outcome is unknown. */
  readonly #latest = { applied: 0, unknown: 0 };
  /** A write was rejected, so nothing may be sent until those in flight have ended, and the lock is free. */
  #isStopped = false;
  /**
   * The current turn: writes up to `lastNumber` are resent with this slot id. Later ones are not, so that the turn
   * ends.
   */
  #turn: { readonly id: number; readonly lastNumber: number } | undefined;
  #isLeaving = false;

  /** @param mayPass - whether this process holds the lock, and lets its waiting writes through */
  constructor(line: LockLine, mayPass: () => boolean) {
    this.#line = line;
    this.#mayPass = mayPass;
    line.users.push(() => this.#check());
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** @param execute - sends the bytes to the group. It is called again only after a rejection */
  send<T>(call: OpenCall, command: Uint8Array, execute: (bytes: Uint8Array) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const write = { number: ++this.#lastNumber, call, command, execute, resolve, reject };
      if (this.#isStopped || this.#waiting.size > 0) this.#hold(write);
      else this.#start(write, command);
    });
  }

  #hold(write: Write): void {
    this.#waiting.add(write);
    write.call.activity = this.#line.waitText;
    write.call.onEnd((cause) => this.#waiting.delete(write) && write.reject(cause));
    this.#line.checkSoon();
  }

  #start(write: Write, bytes: Uint8Array): void {
    const latest = this.#latest;
    const onEnd = (): void => {
      this.#inFlight.writes--;
      this.#inFlight.bytes -= bytes.length;
      if (this.#isStopped || this.#waiting.size > 0) this.#line.checkSoon();
    };
    this.#inFlight.writes++;
    this.#inFlight.bytes += bytes.length;
    write.execute(bytes).then(
      (result) => {
        onEnd();
        latest.applied = Math.max(latest.applied, write.number);
        write.resolve(result as never);
      },
      (cause: unknown) => {
        onEnd();
        if (MosaikError.is(cause, "outcome-unknown")) latest.unknown = Math.max(latest.unknown, write.number);
        if (!isLockedOut(cause)) return write.reject(cause);
        this.#isStopped = true;
        this.#hold(write);
      },
    );
  }

  #check(): boolean {
    const line = this.#line;
    const slot = line.ownSlots.find(({ isTransaction }) => !isTransaction);
    const kind = slot !== undefined && this.#mayPass() ? "pass" : "resend";
    if (this.#isStopped) {
      // A process without a slot resends even if the lock is held, because only a rejection gives it a new slot.
      // Otherwise transactions could pass the lock to each other forever.
      const mustWait = slot !== undefined && holderOf(line.state) !== undefined && kind !== "pass";
      if (this.#inFlight.writes > 0 || mustWait) return true;
      this.#resume(slot?.id);
    }
    for (const write of this.#waiting) {
      if (this.#inFlight.writes >= PORTION_MAX.writes || this.#inFlight.bytes >= PORTION_MAX.bytes) return true;
      if (this.#turn !== undefined && write.number > this.#turn.lastNumber) this.#leave(this.#turn.id);
      this.#waiting.delete(write);
      const { command } = write;
      this.#start(write, this.#turn ? line.encode({ kind, id: this.#turn.id, command }) : command);
    }
    if (this.#turn !== undefined) this.#leave(this.#turn.id);
    // The caller of the rejected write has given up, or the last `leave` was lost.
    else if (slot !== undefined && !this.#isLeaving && this.#inFlight.writes === 0) this.#leave(slot.id);
    return slot !== undefined;
  }

  /**
   * Puts the waiting writes back in order, and fails those that may have been overtaken.
   *
   * @param id - the id of this process's slot. Undefined if the slot was lost, in which case a later write with an
   * unknown outcome may have been applied
   */
  #resume(id: number | undefined): void {
    const { applied, unknown } = this.#latest;
    const overtakenBy = id === undefined ? Math.max(applied, unknown) : applied;
    const writes = [...this.#waiting].sort((one, other) => one.number - other.number);
    for (const write of writes) if (write.number < overtakenBy) write.reject(overtaken());
    this.#waiting = new Set(writes.filter(({ number }) => number > overtakenBy));
    this.#turn = id === undefined ? undefined : { id, lastNumber: this.#lastNumber };
    this.#isStopped = false;
  }

  #leave(id: number): void {
    this.#turn = undefined;
    this.#isLeaving = true;
    void this.#line.send({ kind: "leave", id }).then(() => {
      this.#isLeaving = false;
    });
  }
}

function overtaken(): MosaikError {
  const text =
    "the write lost its turn while this member was unreachable, and a later write of this process may have been applied";
  return mosaikError("group-offline", text, {
    outcome: "not-applied",
    details: { state: "online" },
    hidden: { rejected: [] },
  });
}
