/** A process's view of the writer lock. It sends the lock's steps, and tells its users when to look again. */
import { type Env, MosaikError, queueMicrotask, type Timer } from "../../env/index.ts";
import type { Group } from "../../groups/index.ts";
import { encodeLockStep, type LockStep, ownerOf } from "./lock-steps.ts";
import { FREE, LEASE_MS, LOCKED, type LockSlot, type LockState } from "./writer-lock.ts";

const CHECK_EVERY_MS = 250;

/** @returns true while it waits for something, and must be called again even if the lock does not change */
export type LockUser = () => boolean;

export class LockLine {
  /** As of the last command that this member has applied. */
  state: LockState = FREE;
  /** The open handles of the group. Any of them can send a step. */
  readonly groups = new Set<Group>();
  readonly users: LockUser[] = [];
  readonly #env: Env;
  readonly #caller: Uint8Array;
  readonly #owner: string;
  /** When `heardMs` last changed, by this process's clock. */
  #heardAtMs = 0;
  #isProbing = false;
  #isCheckDue = false;
  #timer: Timer | undefined;

  constructor(env: Env, caller: Uint8Array) {
    this.#env = env;
    this.#caller = caller;
    this.#owner = ownerOf(caller);
  }

  get nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  get ownSlots(): readonly LockSlot[] {
    return this.state.tickets.filter(({ owner }) => owner === this.#owner);
  }

  /** The slots of this process's transactions that no other slot precedes. */
  get frontSlots(): readonly LockSlot[] {
    const slots = this.state.tickets;
    const end = slots.findIndex(({ owner, isTransaction }) => owner !== this.#owner || !isTransaction);
    return end < 0 ? slots : slots.slice(0, end);
  }

  onChange(state: LockState): void {
    if (state.heardMs !== this.state.heardMs) this.#heardAtMs = this.nowMs;
    this.state = state;
    this.checkSoon();
  }

  /** Its users send commands, which they must not do while the member applies one. */
  checkSoon(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    queueMicrotask(() => this.#check());
  }

  encode(step: LockStep): Uint8Array {
    return encodeLockStep(this.#caller, step);
  }

  /** Never rejects. Every step can be repeated. @returns its error, if it failed */
  async send(step: LockStep): Promise<unknown> {
    const [group] = this.groups;
    try {
      await group?.execute(this.encode(step) as never, { timeoutMs: LEASE_MS });
      return undefined;
    } catch (cause) {
      return cause;
    }
  }

  #check(): void {
    this.#isCheckDue = false;
    const isWaiting = this.users.map((check) => check()).includes(true) && this.groups.size > 0;
    if (!isWaiting) {
      this.#timer?.cancel();
      this.#timer = undefined;
      return;
    }
    this.#timer ??= this.#env.after(CHECK_EVERY_MS, () => {
      this.#timer = undefined;
      this.#probeIfSilent();
      this.#check();
    });
  }

  /** A slot expires only at a log entry, and the waiting calls send none. */
  #probeIfSilent(): void {
    if (this.#isProbing || this.state.tickets.length === 0 || this.nowMs - this.#heardAtMs < LEASE_MS) return;
    this.#isProbing = true;
    void this.send({ kind: "renew", id: 0 }).then(() => {
      this.#isProbing = false;
    });
  }
}

/** A member that has copied its state no longer knows the reason. If it was a missing upload, sending the write again shows that. */
export function isLockedOut(error: unknown): boolean {
  return MosaikError.is(error, "command-rejected") && [LOCKED, "unknown"].includes(error.details.reason);
}
