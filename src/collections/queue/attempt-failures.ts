import { type Clock, LIMITS, type Logger, Throttle } from "../../env/index.ts";
import type { JobRecord, QueueCollection } from "../state/queue/index.ts";

const WARN_EVERY_MS = 10_000;
/** A job waits half as long as it has had no room, within these bounds, because each try repeats its side effects. */
const NO_ROOM_MS = { min: 1_000, max: 60_000 } as const;
/** After this time, room is unlikely to come by itself: the backlog may consist of jobs that all wait for it. */
const NO_ROOM_GRACE_MS = 600_000;

/** A job whose writes did not fit. */
interface Postponed {
  readonly id: string;
  readonly addedAtMs: number;
  /** The time from each shortage to its next start here. Other time does not count, because there may have been room then. */
  waitedMs: number;
  /** Set while it waits. */
  sinceMs: number | undefined;
}

/** What a worker remembers about attempts that went wrong. */
export class AttemptFailures {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #warnings: Throttle;
  readonly #noRoom = new Map<string, Postponed>();
  /** When `#noRoom` became full. The jobs that it cannot hold are taken to have waited since then. */
  #fullSinceMs: number | undefined;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#warnings = new Throttle(clock, WARN_EVERY_MS);
  }

  /** Logs each message as a warning at most once in a while, and otherwise for debugging. */
  warn(fields: object, message: string): void {
    const passed = this.#warnings.pass(message);
    if (passed === undefined) return this.#logger.debug(fields, message);
    this.#logger.warn(passed.skipped > 0 ? { ...fields, notLogged: passed.skipped } : fields, message);
  }

  /** Ends a job's wait for room. */
  onStart(job: JobRecord): void {
    const postponed = this.#noRoom.size === 0 ? undefined : this.#noRoom.get(nameOf(job));
    if (postponed?.sinceMs === undefined) return;
    postponed.waitedMs += this.#nowMs - postponed.sinceMs;
    postponed.sinceMs = undefined;
  }

  /** How long to postpone a job whose writes do not fit. Undefined once its attempts are to count. */
  noRoomDelayMs(job: JobRecord, queue: QueueCollection | undefined): number | undefined {
    this.#forgetEndedJobs(queue);
    const waitedMs = this.#recordPostponedJob(job);
    if (waitedMs >= NO_ROOM_GRACE_MS) return undefined;
    return Math.ceil(Math.min(Math.max(NO_ROOM_MS.min, waitedMs / 2), NO_ROOM_MS.max));
  }

  /** @returns how long the job has waited so far */
  #recordPostponedJob(job: JobRecord): number {
    const [jobs, name, nowMs] = [this.#noRoom, nameOf(job), this.#nowMs];
    const isFull = jobs.size >= LIMITS.jobConcurrencyMax;
    if (!isFull) this.#fullSinceMs = undefined;
    else if (!jobs.has(name)) return nowMs - (this.#fullSinceMs ??= nowMs);
    const waitedMs = jobs.get(name)?.waitedMs ?? 0;
    jobs.set(name, { id: job.id, addedAtMs: job.addedAtMs, waitedMs, sinceMs: nowMs });
    return waitedMs;
  }

  /** Stops at the first job that is still open, and moves it to the back, so that no call scans them all. */
  #forgetEndedJobs(queue: QueueCollection | undefined): void {
    for (const [name, postponed] of this.#noRoom) {
      const job = queue?.entries.get(postponed.id);
      this.#noRoom.delete(name);
      if (job?.addedAtMs === postponed.addedAtMs && !job.hasEnded) return void this.#noRoom.set(name, postponed);
    }
  }

  get #nowMs(): number {
    return this.#clock.monotonicMs();
  }
}

/** Tells a job from an earlier one with the same id. */
function nameOf({ id, addedAtMs }: JobRecord): string {
  return `${addedAtMs} ${id}`;
}
