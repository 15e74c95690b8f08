// Transactions that read and write the same entry conflict with each other, so those of one client take turns.
import { deferred } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { nowMs, within } from "./waits.ts";

/** A transaction that has had its turn for this long no longer delays the others. In workerd, it may have stopped. */
const TURN_MS_MAX = 1_000;

/** An entry at which a transaction has the turn. */
export interface EntryTurn {
  endMs: number;
  /** In order of arrival. Each is called with whether it gets the turn. */
  readonly waiting: Set<(isNext: boolean) => void>;
}

/** The turns of one transaction. They only save retries, because the group still checks every commit. */
export class HeldTurns {
  readonly #connection: ClientConnection;
  readonly #deadlineMs: number;
  readonly #signal: AbortSignal | undefined;
  readonly #held = new Map<string, EntryTurn>();

  constructor(connection: ClientConnection, deadlineMs: number, signal: AbortSignal | undefined) {
    this.#connection = connection;
    this.#deadlineMs = deadlineMs;
    this.#signal = signal;
  }

  /**
   * Takes the turns at these entries, and gives up any others.
   *
   * @returns whether it has waited for another transaction, which has probably changed one of the entries
   */
  async take(entries: ReadonlySet<string>): Promise<boolean> {
    const { env, entryTurns } = this.#connection;
    for (const entry of this.#held.keys()) if (!entries.has(entry)) this.#release(entry, false);
    let hasWaited = false;
    for (const entry of [...entries].sort()) {
      if (this.#held.has(entry)) continue;
      const turn = entryTurns.get(entry);
      if (turn && turn.endMs > nowMs(env)) {
        await this.#waitFor(entry, turn);
        hasWaited = true;
      } else {
        const own: EntryTurn = { endMs: nowMs(env) + TURN_MS_MAX, waiting: new Set() };
        entryTurns.set(entry, own);
        this.#held.set(entry, own);
      }
    }
    return hasWaited;
  }

  releaseAll(hasChanged: boolean): void {
    for (const entry of this.#held.keys()) this.#release(entry, hasChanged);
  }

  async #waitFor(entry: string, turn: EntryTurn): Promise<void> {
    const { env } = this.#connection;
    const { promise, resolve } = deferred();
    const wake = (isNext: boolean): void => {
      if (isNext) this.#held.set(entry, turn);
      turn.waiting.delete(wake);
      resolve();
    };
    turn.waiting.add(wake);
    while (turn.waiting.has(wake) && !this.#signal?.aborted) {
      const leftMs = Math.min(turn.endMs, this.#deadlineMs) - nowMs(env);
      if (leftMs <= 0) break;
      await within(env, leftMs, this.#signal, promise);
    }
    turn.waiting.delete(wake);
  }

  /** If the entry is unchanged, as when an item has sold out, all waiting transactions continue concurrently. */
  #release(entry: string, hasChanged: boolean): void {
    const { env, entryTurns } = this.#connection;
    const turn = this.#held.get(entry) as EntryTurn;
    this.#held.delete(entry);
    const [next] = turn.waiting;
    if (next && hasChanged) {
      turn.endMs = nowMs(env) + TURN_MS_MAX;
      return next(true);
    }
    if (entryTurns.get(entry) === turn) entryTurns.delete(entry);
    for (const wake of turn.waiting) wake(false);
  }
}
