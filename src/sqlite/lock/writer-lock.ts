import { Rejection } from "../../env/index.ts";
import type { ApplyContext } from "../../groups/index.ts";
import { decodeLockStep, FIRST_VERSION_WITH_PASS, type LockStep, ownerOf } from "./lock-steps.ts";

/** The first slot is dropped if its process has not renewed it for this long, by the group's time. */
export const LEASE_MS = 5_000;
export const LOCKED = "locked";
const SLOTS_MAX = 4_096;

export interface LockSlot {
  readonly owner: string;
  /** For a transaction, an id that its process chooses. For plain writes, the log position of the last rejected one. */
  readonly id: number;
  /** False if the slot reserves a turn for a process's plain writes, so that transactions cannot starve them. */
  readonly isTransaction: boolean;
}

export interface LockState {
  /** The slots. Snapshots store them under this name. */
  readonly tickets: readonly LockSlot[];
  /** When the first slot became first, or was last renewed. */
  readonly heardMs: number;
}

type LockContext = Pick<ApplyContext, "position" | "timeMs" | "version">;

export const FREE: LockState = { tickets: [], heardMs: 0 };

export function holderOf({ tickets: [first] }: LockState): LockSlot | undefined {
  return first?.isTransaction === true ? first : undefined;
}

/**
 * The writer lock, as part of the replicated state machine. A transaction that cannot be retried, or that keeps
 * conflicting, needs other writes to wait until it commits. The lock is a queue (the *line*) of *slots*, each for one
 * transaction or for all plain writes of one process.
 *
 * A transaction holds the lock while its slot is first, and all other writes are then rejected before they reach the
 * file. The state depends only on the log and the group's time, so all members reject the same writes. Commits are
 * still validated, so losing the lock can cause a conflict, but never a wrong result. The holder's process can
 * let a write `pass`, which leaves the line as it is.
 *
 * For example, a transaction of process A holds the lock. B's `INSERT` is rejected, which gives B a slot, and then C
 * asks for the lock. After A's commit, B resends its write and removes its slot, and only then does C hold the lock.
 */
export class WriterLock {
  /** Immutable, so a snapshot or a listener can keep it. */
  state = FREE;
  #timeMs = 0;

  /**
   * Applies a log entry to the lock.
   *
   * @returns the SQL command to run, if the entry has one
   * @throws Rejection if that command must wait for its turn
   */
  admit(bytes: Uint8Array, { position, timeMs, version }: LockContext): Uint8Array | undefined {
    const decoded = decodeLockStep(bytes);
    const step = decoded?.kind === "pass" && version < FIRST_VERSION_WITH_PASS ? undefined : decoded;
    if (step === undefined && this.state.tickets.length === 0) return bytes;
    this.#timeMs = timeMs;
    const owner = ownerOf(bytes);
    const [first] = this.state.tickets;
    // The first slot has expired. Only the sender's slots stay, because other waiters may have died too, and each would
    // block the line for another lease. Those that are alive ask again.
    if (first !== undefined && first.owner !== owner && timeMs - this.state.heardMs >= LEASE_MS)
      this.#keep((ticket) => ticket.owner === owner);
    if (step === undefined) return this.#admitWrite(owner, 0, bytes, position);
    if (step.kind === "resend") return this.#admitWrite(owner, step.id, step.command, position);
    if (step.kind !== "pass") return this.#takeStep(owner, step);
    if (holderOf(this.state)?.owner !== owner) throw new Rejection(LOCKED);
    return step.command;
  }

  #takeStep(owner: string, { kind, id, command }: Required<LockStep>): Uint8Array | undefined {
    const isTransaction = kind !== "leave";
    const { tickets } = this.state;
    const own = tickets.find((one) => one.owner === owner && one.id === id && one.isTransaction === isTransaction);
    const holder = holderOf(this.state);
    if (kind === "acquire") {
      if (own === undefined) this.#add({ owner, id, isTransaction });
    } else if (kind === "renew") {
      if (own !== undefined && own === holder) this.state = { tickets, heardMs: this.#timeMs };
    } else if (own !== undefined) this.#keep((ticket) => ticket !== own);
    if (kind !== "commit") return undefined;
    if (holder !== undefined && holder !== own) throw new Rejection(LOCKED);
    return command;
  }

  /**
   * Admits a plain write. Once one is rejected, the later writes of its process are rejected too, even if the lock is
   * free by then, so that they cannot overtake it. They pass when the process resends them with the id of its slot.
   */
  #admitWrite(owner: string, id: number, command: Uint8Array, position: number): Uint8Array {
    const { tickets, heardMs } = this.state;
    const own = tickets.find((one) => one.owner === owner && !one.isTransaction);
    if (holderOf(this.state) === undefined && (own === undefined || own.id === id)) return command;
    const ticket = { owner, id: position, isTransaction: false };
    if (own === undefined) this.#add(ticket);
    else this.state = { tickets: tickets.map((one) => (one === own ? ticket : one)), heardMs };
    throw new Rejection(LOCKED);
  }

  #add(ticket: LockSlot): void {
    const { tickets, heardMs } = this.state;
    if (tickets.length >= SLOTS_MAX) return;
    this.state = { tickets: [...tickets, ticket], heardMs: tickets.length === 0 ? this.#timeMs : heardMs };
  }

  #keep(isKept: (ticket: LockSlot) => boolean): void {
    const { tickets: before, heardMs } = this.state;
    const tickets = before.filter(isKept);
    this.state = tickets.length === 0 ? FREE : { tickets, heardMs: tickets[0] === before[0] ? heardMs : this.#timeMs };
  }
}
