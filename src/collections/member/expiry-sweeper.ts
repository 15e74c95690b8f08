import type { Env, Timer } from "../../env/index.ts";
import {
  type CollectionsState,
  EXPIRED_KEYS_MAX,
  type ExpirySchedule,
  expire,
  forgetClient,
  KIND,
  type Operation,
} from "../state/index.ts";
import { piecesOf } from "./command-batches.ts";
import { TurnYield } from "./turn-yield.ts";

/** A failed removal, for example after a loss of leadership, is retried after this time. */
const AGAIN_AFTER_MS = 2_000;

/**
 * After a period without a leader, all leases look expired. Live processes renew within this time, so no lease expires
 * before then. Must not exceed `AGAIN_AFTER_MS`.
 */
const HEAR_CLIENTS_MS = 2_000;
/** A timer this late means that this process was paused, and received no renewals meanwhile. */
const STALL_MS = 1_000;

/**
 * A round removes `EXPIRED_KEYS_MAX` keys for each `ms` that the previous one took, because a busy leader would
 * otherwise fall ever further behind.
 */
const ROUND = { ms: 50, factorMax: 16 } as const;

/** Timers cannot wait for months. */
const CHECK_EVERY_MS = 60_000;

export interface ExpirySweeperOptions {
  readonly env: Env;
  /** Undefined while this member does not lead. */
  readonly led: () => CollectionsState | undefined;
  readonly scheduleOf: (state: CollectionsState) => ExpirySchedule;
  /** The clock of that schedule. */
  readonly timeMs: () => number;
  readonly send: (operations: readonly Operation[]) => Promise<void>;
}

/**
 * Removes expired entries while this member leads. That takes a command, because members must agree on what is gone.
 */
export class ExpirySweeper {
  readonly #options: ExpirySweeperOptions;
  #timer: Timer | undefined;
  #atMs = Number.POSITIVE_INFINITY;
  /** When the timer should run. */
  #timerMs = 0;
  #isSending = false;
  #keysMax = EXPIRED_KEYS_MAX;
  /** Since when this member has been leading and receiving renewals, by the schedule's clock. */
  #hearsSinceMs: number | undefined;
  /**
   * By collection, the removals that wait for a queued call. The schedule offers them again if this member loses its
   * leadership meanwhile.
   */
  readonly #held = new Map<string, { readonly turn: TurnYield; readonly operations: Operation[] }>();
  #heldTimer: Timer | undefined;

  constructor(options: ExpirySweeperOptions) {
    this.#options = options;
  }

  /** Called after each change of the state, and when this member gains or loses leadership. */
  refresh(): void {
    const state = this.#options.led();
    this.#hearsSinceMs = state && (this.#hearsSinceMs ?? this.#options.timeMs());
    if (this.#held.size > 0) this.#sendHeld(state);
    const nextMs = state && this.#options.scheduleOf(state).nextMs;
    if (nextMs === undefined || this.#isSending) return;
    if (this.#timer !== undefined && this.#atMs <= nextMs) return;
    this.#timer?.cancel();
    this.#atMs = nextMs;
    const nowMs = this.#options.timeMs();
    const delayMs = Math.min(Math.max(1, nextMs - nowMs), CHECK_EVERY_MS);
    this.#timerMs = nowMs + delayMs;
    this.#timer = this.#options.env.after(delayMs, () => this.#removeDueEntries());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#heldTimer?.cancel();
    this.#held.clear();
    this.#isSending = true;
  }

  /** @returns false if the removal can be sent now. That of a lock's holder is a release, which never waits */
  #hold({ line }: CollectionsState, operation: Operation): boolean {
    const { collection, kind } = operation;
    if (!this.#held.has(collection)) {
      if (kind === KIND.locks || line.turnIn(collection) === undefined) return false;
      this.#held.set(collection, { turn: new TurnYield(), operations: [] });
    }
    this.#held.get(collection)?.operations.push(operation);
    return true;
  }

  #sendHeld(state: CollectionsState | undefined): void {
    const { env, led, send } = this.#options;
    if (state === undefined) return this.#held.clear();
    for (const [collection, { turn, operations }] of this.#held) {
      const waitMs = turn.waitMs(state.line, [collection], env.clock.monotonicMs());
      if (waitMs > 0) {
        this.#heldTimer ??= env.after(waitMs, () => {
          this.#heldTimer = undefined;
          this.#sendHeld(led());
        });
        continue;
      }
      this.#held.delete(collection);
      void Promise.allSettled(Array.from(piecesOf<Operation>(operations), (piece) => send(piece)));
    }
  }

  #removeDueEntries(): void {
    this.#timer = undefined;
    const state = this.#options.led();
    if (state === undefined) return;
    const nowMs = this.#options.timeMs();
    if (nowMs - this.#timerMs > STALL_MS) this.#hearsSinceMs = nowMs;
    const isEarly = nowMs - (this.#hearsSinceMs ?? nowMs) < HEAR_CLIENTS_MS;
    const due = this.#options
      .scheduleOf(state)
      .take(nowMs, nowMs + AGAIN_AFTER_MS, this.#keysMax)
      .filter(({ subject }) => !isEarly || !("leaseMs" in subject || "leaseMsMax" in subject));
    if (due.length === 0) return this.refresh();
    this.#isSending = true;
    const removals = due.map(({ collection, key }) => {
      const kind = state.find(collection)?.kind;
      return kind === undefined ? forgetClient(key as number) : expire(collection, kind, key);
    });
    const operations = removals.filter((operation) => !this.#hold(state, operation));
    const proceed = (): void => {
      const factor = Math.floor((this.#options.timeMs() - nowMs) / ROUND.ms);
      this.#keysMax = EXPIRED_KEYS_MAX * Math.max(1, Math.min(ROUND.factorMax, factor));
      this.#isSending = false;
      this.refresh();
    };
    // Another leader may have taken over, which has the same duty.
    void Promise.allSettled(Array.from(piecesOf<Operation>(operations), (piece) => this.#options.send(piece))).then(
      proceed,
    );
  }
}
