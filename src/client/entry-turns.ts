// Transactions that read and write the same entry conflict with each other, so those of one client take turns.
import { deferred } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { nowMs, within } from "./waits.ts";

/** A transaction that has had its turn for this long no longer delays the others. In workerd, it may have stopped. */
const TURN_MS_MAX = 1_000;
/** A slower callback takes no turns, because all others would have to wait for it. */
const CALLBACK_MS_MAX = 50;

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
   * Takes the turns at these entries. If another transaction has one of them, waits for only that one. A transaction
   * that has a turn never waits.
   *
   * @param callbackMs - how long the callback took, apart from its reads
   * @returns whether it has waited for another transaction, which has probably changed one of the entries
   */
  async take(entries: readonly string[], callbackMs: number): Promise<boolean> {
    const { env, entryTurns } = this.#connection;
    const wanted = callbackMs > CALLBACK_MS_MAX ? [] : entries;
    for (const entry of this.#held.keys()) if (!wanted.includes(entry)) this.#release(entry, false);
    if (this.#held.size > 0) return false;
    for (const entry of wanted) {
      const turn = entryTurns.get(entry);
      if (!turn || turn.endMs <= nowMs(env)) continue;
      await this.#waitFor(entry, turn);
      return true;
    }
    for (const entry of wanted) {
      const own: EntryTurn = { endMs: nowMs(env) + TURN_MS_MAX, waiting: new Set() };
      entryTurns.set(entry, own);
      this.#held.set(entry, own);
    }
    return false;
  }

  /** @param passesOn - if not, as when an item has sold out, all waiting transactions continue concurrently */
  releaseAll(passesOn: boolean): void {
    for (const entry of this.#held.keys()) this.#release(entry, passesOn);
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

  #release(entry: string, passesOn: boolean): void {
    const { env, entryTurns } = this.#connection;
    const turn = this.#held.get(entry) as EntryTurn;
    this.#held.delete(entry);
    const [next] = turn.waiting;
    if (next && passesOn) {
      turn.endMs = nowMs(env) + TURN_MS_MAX;
      return next(true);
    }
    if (entryTurns.get(entry) === turn) entryTurns.delete(entry);
    for (const wake of turn.waiting) wake(false);
  }
}
