import type { Clock } from "../env.ts";
import { MosaikError } from "../errors.ts";
import { isRejection } from "../rejection.ts";

/** A deploy is expected to be over this long after a job was due. */
const AFTER_DUE_MS = 3_600_000;
/** A job that starts late, as from a backlog, still gets this long from its first refusal. */
const AFTER_REFUSAL_MS = 600_000;
const PAUSE_MS_MIN = 1_000;
/** Long, because each try repeats the job's side effects. */
const PAUSE_MS_MAX = 60_000;
/** A job's first refusal is forgotten after this time, so that a `retry` starts over. */
const KEEP_MS = 2 * AFTER_DUE_MS;
const JOBS_MAX = 16_384;
const CAUSES_MAX = 8;

interface RefusedJob {
  readonly idempotencyKey: string;
  readonly dueAtMs: number;
}

/**
 * Decides for one worker, on a member or a client, how long to postpone a job whose handler was refused because of a
 * deploy. Failing the job would use up its attempts within seconds, but postponing it forever would hide a real
 * mistake.
 *
 * For example, a handler charges a card, and its `execute` throws `machine-failed` until its process is upgraded. The
 * job waits half as long as it has waited so far, and uses no attempt. From an hour after it was due, each try is a
 * failure.
 *
 * A job with a limit is never postponed, because the application has capped how often its side effects repeat. See
 * `refusalBackoffMs`.
 */
export class DeployPauses {
  readonly #clock: Pick<Clock, "monotonicUs" | "wallMs">;
  readonly #warn: (message: string, cause: unknown) => void;
  /** When each job was first refused on this worker, oldest first. */
  readonly #sinceMs = new Map<string, number>();
  #lastPausedMs = Number.NEGATIVE_INFINITY;

  /** @param warn - is called once per deploy, which is over after ten minutes without a postponed job */
  constructor(clock: Pick<Clock, "monotonicUs" | "wallMs">, warn: (message: string, cause: unknown) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /**
   * How long to postpone the job whose handler has thrown this. Undefined if the attempt fails.
   *
   * @param statedAttempts - the `attempts` of the job, or else of its worker. Undefined if neither states any
   */
  nextDelayMs(thrown: unknown, job: RefusedJob, statedAttempts: number | undefined): number | undefined {
    if (isLimit(statedAttempts) || !isDeployRefusal(thrown)) return undefined;
    const nowMs = this.#clock.monotonicUs() / 1_000;
    const waitedMs = nowMs - this.#recordRefusal(job.idempotencyKey, nowMs);
    if (waitedMs >= AFTER_REFUSAL_MS && this.#clock.wallMs() - job.dueAtMs >= AFTER_DUE_MS) return undefined;
    if (nowMs - this.#lastPausedMs >= AFTER_REFUSAL_MS)
      this.#warn(
        "jobs are postponed for up to an hour, because a call in their handler needs a newer build: finish the deploy",
        thrown,
      );
    this.#lastPausedMs = nowMs;
    return Math.ceil(Math.min(Math.max(PAUSE_MS_MIN, waitedMs / 2), PAUSE_MS_MAX));
  }

  /**
   * @returns when the job was first refused. A job that does not fit is taken to have waited as long as the oldest one
   */
  #recordRefusal(key: string, nowMs: number): number {
    const jobs = this.#sinceMs;
    for (const [oldest, sinceMs] of jobs) {
      if (nowMs - sinceMs >= KEEP_MS) jobs.delete(oldest);
      else if (jobs.size >= JOBS_MAX) return jobs.get(key) ?? sinceMs;
      else break;
    }
    if (!jobs.has(key)) jobs.set(key, nowMs);
    return jobs.get(key) as number;
  }
}

/**
 * The default wait after a refused attempt of a job with a limit. Undefined for any other failure.
 *
 * The waits grow by the factor that makes them add up to an hour, so that the last attempt comes after the deploy. They
 * at least double, or a job with many attempts would fail sooner than after other errors. They depend only on the
 * attempt's number, because a deploy replaces the workers.
 *
 * For example, a job with `attempts: 3` runs again after a minute, and for the last time after an hour.
 */
export function refusalBackoffMs(
  thrown: unknown,
  attempt: number,
  statedAttempts: number | undefined,
): number | undefined {
  if (!isLimit(statedAttempts) || attempt >= statedAttempts || !isDeployRefusal(thrown)) return undefined;
  const factor = Math.max(2, (1 + AFTER_DUE_MS / PAUSE_MS_MIN) ** (1 / (statedAttempts - 1)));
  return Math.ceil(Math.min(PAUSE_MS_MIN * (factor - 1) * factor ** (attempt - 1), AFTER_DUE_MS));
}

/** A group stores `Infinity` as the largest safe integer. */
function isLimit(attempts: number | undefined): attempts is number {
  return attempts !== undefined && attempts < Number.MAX_SAFE_INTEGER;
}

/**
 * Also searches the causes, because ORMs and applications wrap errors. A `Rejection` is the handler's own decision,
 * whatever caused it.
 */
function isDeployRefusal(thrown: unknown): boolean {
  try {
    let error = thrown;
    for (let depth = 0; error && depth < CAUSES_MAX && !isRejection(error); depth++) {
      if (MosaikError.is(error, "machine-failed", "command-unsupported") || isFromHaltedGateway(error)) return true;
      error = (error as Error).cause;
    }
  } catch {
    // A revoked proxy, for example, cannot be examined.
  }
  return false;
}

/**
 * A gateway reports `machine-failed` with a code that makes a client try another gateway, and names it only in the
 * message.
 */
function isFromHaltedGateway(error: unknown): boolean {
  return MosaikError.is(error, "group-offline", "outcome-unknown") && error.message.includes("`machine-failed`");
}
