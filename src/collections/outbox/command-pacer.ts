import { type Env, MosaikError, onceAborted, type Timer } from "../../env/index.ts";
import { isReasonLost, restAfterThrowMs } from "../../groups/index.ts";

/** The reports that one process runs concurrently. */
export const REPORTS_MAX = 100;
/** The reports that may wait behind throws. The worker's other slots stay free for the ends that succeed. */
const SLOWED_MAX = REPORTS_MAX / 2;
/** A lane that was unused for this long starts with one command again. */
const IDLE_MS = 1_000;
const FORGET_MS = 60_000;

/** The command for the end of a job. */
export interface PacedCommand {
  readonly name: string;
  /** The position at which the job ended. */
  readonly position: number;
  readonly isRetry: boolean;
  /** True if the command must no longer be sent. */
  readonly isStale: () => boolean;
  readonly execute: () => Promise<unknown>;
}

/** `crowded-out`: too many commands are waiting behind throws. */
export type PacingResult = "executed" | "crowded-out" | "aborted";

/** Commands that share one limit. */
class Lane {
  inFlight = 0;
  limit = 1;
  /** A command has had to wait for `limit`, so a success may raise it. */
  isLimited = false;
  /** No command has succeeded since the last throw. */
  isSlowed = false;
  restsUntilMs = Number.NEGATIVE_INFINITY;

  slowDown(untilMs: number): void {
    this.limit = 1;
    this.isSlowed = true;
    this.restsUntilMs = Math.max(this.restsUntilMs, untilMs);
  }
}

/** The lanes of the commands with one name. */
class Lanes {
  readonly fresh = new Lane();
  /** For the jobs that had already ended when a command in `fresh` threw, because they probably share its bug. */
  readonly suspect = new Lane();
  readonly retries = new Lane();
  suspectUpTo = -1;
  /** The commands that are waiting or in flight. */
  users = 0;
  usedAtMs = 0;

  of({ isRetry, position }: PacedCommand): Lane {
    return isRetry ? this.retries : position <= this.suspectUpTo ? this.suspect : this.fresh;
  }
}

type Turn = Lane | Exclude<PacingResult, "executed">;

interface Waiter {
  readonly command: PacedCommand;
  readonly lanes: Lanes;
  readonly resolve: (turn: Turn) => void;
}

/**
 * Limits how many commands of `onEnd` are in flight, because one that throws can cost a rebuild of the state, during
 * which all commands wait. A lane starts with one command, and doubles that in each round trip while they succeed.
 * After a throw it rests, and starts with one again.
 *
 * For example, 150 jobs end together, and the first command throws. The others follow one at a time, and so do their
 * retries. A job that ends later waits for at most one rest, or for none if its command has a different name.
 */
export class CommandPacer {
  readonly #env: Env;
  readonly #position: () => number;
  readonly #lanes = new Map<string, Lanes>();
  #waiters: Waiter[] = [];
  #timer: Timer | undefined;

  /** @param position - the current position of the jobs' group */
  constructor(env: Env, position: () => number) {
    this.#env = env;
    this.#position = position;
  }

  /**
   * Executes the command once its lane allows that.
   *
   * @param signal - ends only the wait
   * @throws the error of `execute`
   */
  async run(command: PacedCommand, signal: AbortSignal): Promise<PacingResult> {
    const lanes = this.#lanesOf(command.name);
    lanes.users++;
    try {
      const turn = await this.#waitForTurn(command, lanes, signal);
      return typeof turn === "string" ? turn : await this.#execute(command, lanes, turn);
    } finally {
      lanes.users--;
      lanes.usedAtMs = this.#nowMs;
      this.#startWaiters();
    }
  }

  #lanesOf(name: string): Lanes {
    const nowMs = this.#nowMs;
    for (const [known, { users, usedAtMs, fresh, suspect, retries }] of this.#lanes) {
      if (users > 0 || nowMs - usedAtMs < IDLE_MS) continue;
      fresh.limit = suspect.limit = retries.limit = 1;
      if (nowMs - usedAtMs >= FORGET_MS) this.#lanes.delete(known);
    }
    const lanes = this.#lanes.get(name) ?? new Lanes();
    this.#lanes.set(name, lanes);
    return lanes;
  }

  #waitForTurn(command: PacedCommand, lanes: Lanes, signal: AbortSignal): Promise<Turn> {
    if (signal.aborted) return Promise.resolve("aborted");
    return new Promise((resolve) => {
      const stopListening = onceAborted(signal, () => {
        this.#waiters = this.#waiters.filter((waiter) => waiter.command !== command);
        resolve("aborted");
      });
      this.#waiters.push({
        command,
        lanes,
        resolve: (turn) => {
          stopListening();
          resolve(turn);
        },
      });
      this.#startWaiters();
    });
  }

  async #execute(command: PacedCommand, lanes: Lanes, lane: Lane): Promise<PacingResult> {
    const [startMs, position] = [this.#nowMs, this.#position()];
    const speedUp = (): void => {
      // A command that was in flight next to a throw does not prove that the bug is gone.
      if (startMs < lane.restsUntilMs) return;
      lane.isSlowed = false;
      if (lane.isLimited) lane.limit++;
    };
    try {
      if (command.isStale()) return "aborted";
      await command.execute();
      speedUp();
      return "executed";
    } catch (cause) {
      if (MosaikError.is(cause, "command-rejected") && !isReasonLost(cause)) speedUp();
      if (!MosaikError.is(cause, "command-failed")) throw cause;
      const nowMs = this.#nowMs;
      const untilMs = nowMs + restAfterThrowMs(nowMs - startMs);
      lane.slowDown(untilMs);
      if (lane === lanes.fresh) {
        lanes.suspectUpTo = position;
        lanes.suspect.slowDown(untilMs);
      }
      throw cause;
    } finally {
      lane.inFlight--;
    }
  }

  #startWaiters(): void {
    const [waiters, nowMs] = [this.#waiters, this.#nowMs];
    let [slowed, wakeAtMs] = [0, Number.POSITIVE_INFINITY];
    if (waiters.some(({ command, lanes }) => lanes.of(command).isSlowed)) waiters.sort(byLatestEnd);
    this.#waiters = [];
    for (const waiter of waiters) {
      const lane = waiter.lanes.of(waiter.command);
      const isResting = nowMs < lane.restsUntilMs;
      lane.isLimited = lane.inFlight >= lane.limit;
      if (isResting) wakeAtMs = Math.min(wakeAtMs, lane.restsUntilMs);
      if (!isResting && !lane.isLimited) {
        lane.inFlight++;
        waiter.resolve(lane);
      } else if (lane.isSlowed && ++slowed > SLOWED_MAX) waiter.resolve("crowded-out");
      else this.#waiters.push(waiter);
    }
    this.#timer?.cancel();
    this.#timer = Number.isFinite(wakeAtMs)
      ? this.#env.after(Math.ceil(wakeAtMs - nowMs), () => this.#startWaiters())
      : undefined;
  }

  get #nowMs(): number {
    return this.#env.clock.monotonicMs();
  }
}

/** Retries go last. Of the others, the latest end is the least likely to belong to a batch that throws. */
function byLatestEnd({ command: a }: Waiter, { command: b }: Waiter): number {
  return Number(a.isRetry) - Number(b.isRetry) || (a.isRetry ? 0 : b.position - a.position);
}
