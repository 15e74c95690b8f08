/**
 * The writer lock, as part of the state machine: a line of slots. While a transaction's slot is first, it holds the lock, and all other writes are
 * rejected before they reach the file. The lock only prevents conflicts. Commits are still validated, so safety does not depend on it.
 */
import { Rejection } from "../../env/index.ts";
import { decodeLockStep, type LockStep, ownerOf } from "./lock-steps.ts";

/** The first slot is dropped if its process has not renewed it for this long, by the group's time. */
export const LEASE_MS = 5_000;
export const LOCKED = "locked";
const SLOTS_MAX = 4_096;

export interface LockSlot {
  readonly owner: string;
  /** A transaction's process chooses it. For plain writes, it is the position of the last one that was rejected. */
  readonly id: number;
  /** False for the place of a process's plain writes, which keeps transactions from starving them. */
  readonly isTransaction: boolean;
}

export interface LockState {
  /** The slots. Snapshots store them under this name. */
  readonly tickets: readonly LockSlot[];
  /** When the first slot became first, or was last renewed. */
  readonly heardMs: number;
}

export const FREE: LockState = { tickets: [], heardMs: 0 };

export function holderOf({ tickets: [first] }: LockState): LockSlot | undefined {
  return first?.isTransaction === true ? first : undefined;
}

export class WriterLock {
  /** Immutable, so a snapshot or a listener can keep it. */
  state = FREE;
  #timeMs = 0;

  /** @returns the SQL command to run, if there is one @throws Rejection */
  admit(bytes: Uint8Array, position: number, timeMs: number): Uint8Array | undefined {
    const step = decodeLockStep(bytes);
    if (step === undefined && this.state.tickets.length === 0) return bytes;
    this.#timeMs = timeMs;
    const owner = ownerOf(bytes);
    const [first] = this.state.tickets;
    // Others in the line may have died too, and each would cost another lease. Those that are alive ask again.
    if (first !== undefined && first.owner !== owner && timeMs - this.state.heardMs >= LEASE_MS)
      this.#keep((ticket) => ticket.owner === owner);
    if (step === undefined) return this.#admitWrite(owner, 0, bytes, position);
    if (step.kind === "resend") return this.#admitWrite(owner, step.id, step.command, position);
    return this.#takeStep(owner, step);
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

  /** After one write of a process was rejected, so are those that it had sent behind it, until it names its slot. That keeps them in order. */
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
