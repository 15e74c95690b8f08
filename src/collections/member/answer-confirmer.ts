import { type Env, type Logger, SHUTDOWN, type Timer, tryWithin, type Wait } from "../../env/index.ts";
import type { Client, CollectionsState } from "../state/index.ts";

/**
 * How long a process waits for its next command before it sends a confirmation instead. The delay grows with each
 * confirmation, so a steady caller soon sends none, and starts over after a pause that is longer than the maximum.
 */
const DELAY_MS = { min: 1_000, factor: 5, max: 25_000 } as const;
/** The time that a confirmation gets to commit and reach this member. */
const ARRIVAL_MS = 2_000;

export interface AnswerConfirmerOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly group: string;
  /** This process's client ID. */
  readonly client: number;
  /** The state of the replica. Undefined while it is being replaced. */
  readonly live: () => CollectionsState | undefined;
  /** The group's time. */
  readonly timeMs: () => number;
  /** False while this member is offline, or may not write. */
  readonly maySend: () => boolean;
  /** Sends a command without operations. */
  readonly send: (timeoutMs: number) => Promise<unknown>;
  readonly until: <T>(probe: () => T | undefined, wait: Wait) => Promise<T>;
}

/**
 * Removes taken items from the state once their caller has them, so that no later snapshot holds them.
 *
 * The state keeps a call's answer until the caller's next command confirms it (`Write.settled`). If none follows, this
 * class sends an empty one, which every version applies as a renewal. Its own answer holds no value, so it needs no
 * confirmation.
 */
export class AnswerConfirmer {
  readonly #options: AnswerConfirmerOptions;
  #timer: Timer | undefined;
  #isSending = false;
  #isClosed = false;
  #delayMs: number = DELAY_MS.min;
  /** The latest call after which the state held values for this process, and when that was. */
  #latest = { call: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(options: AnswerConfirmerOptions) {
    this.#options = options;
  }

  /** Called after each change of the state. */
  refresh(): void {
    const answers = this.#unconfirmed;
    if (answers === undefined || this.#isClosed) return;
    if (answers.last !== this.#latest.call) {
      const atMs = this.#nowMs;
      if (atMs - this.#latest.atMs > DELAY_MS.max) this.#delayMs = DELAY_MS.min;
      this.#latest = { call: answers.last, atMs };
    }
    if (this.#timer === undefined && !this.#isSending) this.#checkAfter(this.#delayMs);
  }

  /**
   * Prepares a compaction: confirms this process's answers, and waits until the other processes have confirmed those
   * that the state holds now. That wait ends when a running process would have done so, because the others may be dead.
   */
  async confirmAll(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { env, live, timeMs, until, logger, group } = this.#options;
    const state = live();
    if (state === undefined) return;
    const { position, clients } = state;
    const holders = [...clients.all].filter(({ id, answers }) => answers.bytes > 0 && !clients.sessions.get(id));
    if (holders.length === 0) return;
    const isUnconfirmed = ({ id }: Client): boolean => {
      const now = live();
      return now === undefined || now.clients.get(id)?.answers.hasValueUpTo(position) === true;
    };
    const heardMs = holders.reduce((latest, client) => Math.max(latest, client.heardMs), 0);
    const dueInMs = Math.min(DELAY_MS.max, Math.max(0, heardMs + DELAY_MS.max - timeMs()));
    void this.#confirm(timeoutMs);
    const probe = (): true | undefined => !holders.some(isUnconfirmed) || undefined;
    const limit = { timeoutMs: Math.min(timeoutMs, dueInMs + ARRIVAL_MS), signal };
    if (await tryWithin(env, limit, (either) => until(probe, { signal: either }))) return;
    logger.warn(
      { group, callers: holders.filter(isUnconfirmed).length },
      "the new snapshot keeps taken items, because their callers have not confirmed them: compact again in ten minutes",
    );
  }

  /** Sends the last confirmation, if one is needed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#confirm(SHUTDOWN.release.leasesMs);
  }

  #checkAfter(delayMs: number): void {
    this.#timer = this.#options.env.after(delayMs, () => {
      this.#timer = undefined;
      if (this.#unconfirmed === undefined) return;
      const leftMs = this.#latest.atMs + this.#delayMs - this.#nowMs;
      if (leftMs >= 1) return this.#checkAfter(leftMs);
      if (this.#options.maySend()) this.#delayMs = Math.min(DELAY_MS.max, DELAY_MS.factor * this.#delayMs);
      this.#isSending = true;
      void this.#confirm(DELAY_MS.max).then(() => {
        this.#isSending = false;
        this.refresh();
      });
    });
  }

  /** Never rejects. After a failure the state still holds the values, so `refresh` schedules another attempt. */
  async #confirm(timeoutMs: number): Promise<void> {
    if (this.#unconfirmed === undefined || !this.#options.maySend()) return;
    await this.#options.send(timeoutMs).catch(() => undefined);
  }

  /** This process's answers, if any of them holds a value. */
  get #unconfirmed(): Client["answers"] | undefined {
    const answers = this.#options.live()?.clients.get(this.#options.client)?.answers;
    return answers !== undefined && answers.bytes > 0 ? answers : undefined;
  }

  get #nowMs(): number {
    return this.#options.env.clock.monotonicMs();
  }
}
