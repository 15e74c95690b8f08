import { type Clock, LIMITS } from "../../env/index.ts";
import type { JobRecord, QueueCollection } from "../state/queue/index.ts";

const DELAY_MS_MIN = 1_000;
/** After this time, the obstacle is unlikely to go away by itself. */
const GRACE_MS = 600_000;

interface Postponed {
  readonly id: string;
  readonly addedAtMs: number;
  /**
   * The time from each postponement to its next start here. Other time does not count, because the obstacle may have
   * been gone then.
   */
  waitedMs: number;
  /** Set while it waits. */
  sinceMs: number | undefined;
}

/**
 * Tracks the jobs that a worker postpones because of one kind of obstacle, such as a full group. Failing them would use
 * up their attempts on a temporary condition, but postponing them forever would hide a permanent one.
 *
 * A job uses no attempt until it has waited for ten minutes in total. The times are kept only in this process, for a
 * bounded number of jobs.
 *
 * For example, an old worker cannot decode a job that a newer process has added. It postpones the job for a few seconds
 * at a time, so that a new worker can take it. If none does in ten minutes, each further try is a failure.
 */
export class PostponedJobs {
  readonly #clock: Clock;
  readonly #delayMsMax: number;
  readonly #jobs = new Map<string, Postponed>();
  /** When `#jobs` became full. The jobs that it cannot hold are taken to have waited since then. */
  #fullSinceMs: number | undefined;
  readonly #isLocal: boolean;
  /** When one of these jobs was last found to be done. */
  #doneMs = Number.NEGATIVE_INFINITY;

  /**
   * @param delayMsMax - a job waits half as long as it has waited so far, up to this bound
   * @param isLocal - other workers may not have the obstacle, so the ten minutes start over whenever they complete one
   * of these jobs
   */
  constructor(clock: Clock, delayMsMax: number, isLocal = false) {
    this.#clock = clock;
    this.#isLocal = isLocal;
    this.#delayMsMax = delayMsMax;
  }

  /** Whether the job that a worker would take next is one of these. */
  hasNextOf(queue: QueueCollection, version: number): boolean {
    const next = this.#jobs.size === 0 ? undefined : queue.nextReady(version);
    const job = next?.type === "lane" ? queue.headOf(next.key) : next;
    return job !== undefined && this.#jobs.has(nameOf(job));
  }

  /** Ends a job's wait. */
  onStart(job: JobRecord): void {
    const postponed = this.#jobs.size === 0 ? undefined : this.#jobs.get(nameOf(job));
    if (postponed?.sinceMs === undefined) return;
    postponed.waitedMs += this.#nowMs - postponed.sinceMs;
    postponed.sinceMs = undefined;
  }

  /**
   * How long to postpone a job that has hit the obstacle. Undefined if the grace period is over, so the attempt fails.
   */
  nextDelayMs(job: JobRecord, queue: QueueCollection | undefined): number | undefined {
    this.#forgetEndedJobs(queue);
    const waitedMs = this.#recordPostponedJob(job);
    if (waitedMs >= GRACE_MS && !(this.#isLocal && this.#nowMs - this.#doneMs < GRACE_MS)) return undefined;
    return Math.ceil(Math.min(Math.max(DELAY_MS_MIN, waitedMs / 2), this.#delayMsMax));
  }

  /** @returns how long the job has waited so far */
  #recordPostponedJob(job: JobRecord): number {
    const [jobs, name, nowMs] = [this.#jobs, nameOf(job), this.#nowMs];
    const isFull = jobs.size >= LIMITS.jobConcurrencyMax;
    if (!isFull) this.#fullSinceMs = undefined;
    else if (!jobs.has(name)) return nowMs - (this.#fullSinceMs ??= nowMs);
    const waitedMs = jobs.get(name)?.waitedMs ?? 0;
    jobs.set(name, { id: job.id, addedAtMs: job.addedAtMs, waitedMs, sinceMs: nowMs });
    return waitedMs;
  }

  /** Stops at the first job that is still open, and moves it to the back, so that no call scans them all. */
  #forgetEndedJobs(queue: QueueCollection | undefined): void {
    for (const [name, postponed] of this.#jobs) {
      const job = queue?.entries.get(postponed.id);
      this.#jobs.delete(name);
      if (job?.addedAtMs === postponed.addedAtMs && !job.hasEnded) return void this.#jobs.set(name, postponed);
      if (job === undefined || job.state === "done") this.#doneMs = this.#nowMs;
    }
  }

  get #nowMs(): number {
    return this.#clock.monotonicMs();
  }
}

/** Distinguishes a job from an earlier one with the same id. */
function nameOf({ id, addedAtMs }: JobRecord): string {
  return `${addedAtMs} ${id}`;
}
