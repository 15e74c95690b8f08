import { type Clock, LIMITS, type Logger } from "../../env/index.ts";
import type { JobRecord, QueueCollection } from "../state/queue/index.ts";

const WARN_EVERY_MS = 10_000;
/** A job waits half as long as it has had no room, within these bounds, because each try repeats its side effects. */
const NO_ROOM_MS = { min: 1_000, max: 60_000 } as const;
/** After this time, room is unlikely to come by itself: the backlog may consist of jobs that all wait for it. */
const NO_ROOM_PATIENCE_MS = 600_000;

/** A job whose writes did not fit. */
interface Postponed {
  readonly id: string;
  readonly addedAtMs: number;
  /** Its first shortage, plus the time that it has run here since then, because there may have been room meanwhile. */
  sinceMs: number;
}

/** What a worker remembers about attempts that went wrong. */
export class WorkerTroubles {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** By message. */
  readonly #warnings = new Map<string, { readonly atMs: number; skipped: number }>();
  readonly #noRoom = new Map<string, Postponed>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Logs each message as a warning at most once in a while, and otherwise for debugging. */
  warn(fields: object, message: string): void {
    const last = this.#warnings.get(message);
    if (last !== undefined && this.#nowMs - last.atMs < WARN_EVERY_MS) {
      last.skipped++;
      return this.#logger.debug(fields, message);
    }
    this.#warnings.set(message, { atMs: this.#nowMs, skipped: 0 });
    this.#logger.warn(last?.skipped ? { ...fields, notLogged: last.skipped } : fields, message);
  }

  /** How long to postpone a job whose writes do not fit. Undefined once its attempts are to count. */
  noRoomDelayMs({ id, addedAtMs }: JobRecord, ranMs: number, queue: QueueCollection | undefined): number | undefined {
    this.#forgetEnded(queue);
    const [jobs, name, nowMs] = [this.#noRoom, `${addedAtMs} ${id}`, this.#nowMs];
    const known = jobs.get(name);
    if (known !== undefined) known.sinceMs += ranMs;
    else if (jobs.size < LIMITS.jobConcurrencyMax) jobs.set(name, { id, addedAtMs, sinceMs: nowMs });
    // Beyond that limit, a job is taken to have waited as long as another one.
    const waitedMs = nowMs - (jobs.get(name) ?? (jobs.values().next().value as Postponed)).sinceMs;
    if (waitedMs >= NO_ROOM_PATIENCE_MS) return undefined;
    return Math.ceil(Math.min(Math.max(NO_ROOM_MS.min, waitedMs / 2), NO_ROOM_MS.max));
  }

  /** Stops at the first job that is still open, and moves it to the back, so that no call scans them all. */
  #forgetEnded(queue: QueueCollection | undefined): void {
    for (const [name, postponed] of this.#noRoom) {
      const job = queue?.entries.get(postponed.id);
      this.#noRoom.delete(name);
      if (job?.addedAtMs === postponed.addedAtMs && !job.hasEnded) return void this.#noRoom.set(name, postponed);
    }
  }

  get #nowMs(): number {
    return this.#clock.monotonicUs() / 1_000;
  }
}
