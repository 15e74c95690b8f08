import { type Env, MosaikError, queueMicrotask, type Timer } from "../../env/index.ts";
import type { Group } from "../../groups/index.ts";
import { encodeLockStep, type LockStep, ownerOf } from "./lock-steps.ts";
import { FREE, LEASE_MS, LOCKED, type LockSlot, type LockState } from "./writer-lock.ts";

const CHECK_EVERY_MS = 250;

/** @returns true while it waits for something, and must be called again even if the lock does not change */
export type LockUser = () => boolean;

/**
 * A process's view of the writer lock's queue (the *line*), and its way to send lock commands (*steps*). Waiting for
 * the line to change is not enough, because a step can be lost, and a dead holder's lease expires only when a command
 * is applied.
 *
 * Every function in `users` is therefore called after each change, and every `CHECK_EVERY_MS` while any of them is
 * waiting. These calls never happen in the middle of applying a command, so the functions may send commands.
 *
 * For example, the holder freezes while a local write waits. After `LEASE_MS` without a renewal, this class sends a
 * `renew` for a slot that does not exist. Applying it expires the holder's slot, and `PlainWrites` resends the
 * write.
 */
export class LockLine {
  /** The lock as of the last command that this member has applied. */
  state: LockState = FREE;
  /** The open handles of the group. Any of them can send a step. */
  readonly groups = new Set<Group>();
  readonly users: LockUser[] = [];
  /** The `activity` of a call that waits for the lock. It names the holder. */
  readonly waitText: () => string;
  readonly #env: Env;
  readonly #caller: Uint8Array;
  readonly #owner: string;
  /** When `heardMs` last changed, by this process's clock. */
  #heardAtMs = 0;
  #isProbing = false;
  #isCheckDue = false;
  #timer: Timer | undefined;

  constructor(env: Env, caller: Uint8Array, waitText: () => string) {
    this.waitText = waitText;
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

  /** The unbroken run of this process's transaction slots at the front of the line. */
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

  /** Calls the users in a microtask, because they must not send commands while the member is applying one. */
  checkSoon(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    queueMicrotask(() => this.#check());
  }

  encode(step: LockStep): Uint8Array {
    return encodeLockStep(this.#caller, step);
  }

  /**
   * Sends a step, which is safe to repeat. Never rejects.
   *
   * @param owner - the process in whose name it is sent. Default: this one
   * @returns the error, if the step failed
   */
  async send(step: LockStep, owner?: string): Promise<unknown> {
    const [group] = this.groups;
    const caller = owner === undefined ? this.#caller : Buffer.from(owner, "hex");
    try {
      await group?.execute(encodeLockStep(caller, step) as never, { timeoutMs: LEASE_MS });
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

  /** Sends a step that only triggers the expiry of an overdue lease. No slot has the id 0, so it renews nothing. */
  #probeIfSilent(): void {
    if (this.#isProbing || this.state.tickets.length === 0 || this.nowMs - this.#heardAtMs < LEASE_MS) return;
    this.#isProbing = true;
    void this.send({ kind: "renew", id: 0 }).then(() => {
      this.#isProbing = false;
    });
  }
}

/**
 * Whether the lock may have rejected a write, which should then be resent. The reason is `unknown` if this member has
 * caught up from a snapshot. If the real reason was a missing upload, the resent write fails with that.
 */
export function isLockedOut(error: unknown): boolean {
  return MosaikError.is(error, "command-rejected") && [LOCKED, "unknown"].includes(error.details.reason);
}
