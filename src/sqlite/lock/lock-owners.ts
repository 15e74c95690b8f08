import type { Clock } from "../../env/index.ts";
import type { StateFileEvents, WriterLockStats } from "../../groups/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { FREE, holderOf, type LockSlot, type LockState } from "./writer-lock.ts";

/** Keeps a report small. The line can have thousands of slots. */
const WAITERS_MAX = 256;

/**
 * Knows which nodes hold and await the writer lock, for error messages, the status and `freeCrashedSlots`. A slot has
 * only the random id of its process, so this remembers the node that sent the process's lock commands.
 *
 * None of this is replicated. After a snapshot, a member learns the holder from its next renewal, within a second.
 */
export class LockOwners {
  readonly #clock: Clock;
  readonly #events: () => Pick<StateFileEvents, "sender" | "describe"> | undefined;
  readonly #peers = new Map<string, PeerId>();
  #state = FREE;
  /** When this member saw the holder get the lock. */
  #heldSinceMs = 0;

  constructor(clock: Clock, events: () => Pick<StateFileEvents, "sender" | "describe"> | undefined) {
    this.#clock = clock;
    this.#events = events;
  }

  /** @param owner - the process whose command is being applied, if that process has sent it */
  onChange(state: LockState, owner?: string): void {
    const holder = holderOf(state);
    if (holder !== holderOf(this.#state)) this.#heldSinceMs = this.#clock.monotonicMs();
    this.#state = state;
    const sender = owner === undefined || this.#peers.has(owner) ? undefined : this.#events()?.sender();
    if (owner === undefined || sender === undefined) return;
    const owners = new Set(state.tickets.map((slot) => slot.owner));
    for (const known of this.#peers.keys()) if (!owners.has(known)) this.#peers.delete(known);
    this.#peers.set(owner, sender);
  }

  peerOf({ owner }: LockSlot): PeerId | undefined {
    return this.#peers.get(owner);
  }

  /** Undefined unless a transaction holds the lock. */
  get stats(): Omit<WriterLockStats, "waiting"> | undefined {
    const holder = holderOf(this.#state);
    if (holder === undefined) return undefined;
    return {
      holder: this.#peers.get(holder.owner),
      heldMs: Math.floor(this.#clock.monotonicMs() - this.#heldSinceMs),
      waiters: this.#state.tickets.slice(1, 1 + WAITERS_MAX).flatMap(({ owner }) => this.#peers.get(owner) ?? []),
    };
  }

  /** Completes "the deadline passed while". */
  get waitText(): string {
    const text = "the call waited for another transaction's writer lock";
    const slot = holderOf(this.#state);
    if (slot === undefined) return "the call waited for the group to grant it the writer lock";
    const holder = this.#peers.get(slot.owner);
    if (holder === undefined) return text;
    const seconds = ((this.#clock.monotonicMs() - this.#heldSinceMs) / 1_000).toFixed(1);
    return `${text}, which ${this.#events()?.describe(holder)} has held for ${seconds} s`;
  }
}
