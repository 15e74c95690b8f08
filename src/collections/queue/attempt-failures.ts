import type { Clock } from "../../env/index.ts";
import type { JobRecord } from "../state/queue/index.ts";
import { PostponedJobs } from "./postponed-jobs.ts";

/** Long, because each try repeats the job's side effects. */
const NO_ROOM_DELAY_MS_MAX = 60_000;
/** Short, because no handler runs, and a newer worker may be ready at any time. */
const UNDECODABLE_DELAY_MS_MAX = 3_000;

/**
 * The jobs whose value a worker or gateway cannot decode. During a deploy, a newer process may have added them, and a
 * newer one can run them.
 */
export function undecodableJobs(clock: Clock): PostponedJobs {
  return new PostponedJobs(clock, UNDECODABLE_DELAY_MS_MAX, true);
}

/**
 * Tracks two obstacles for which a worker postpones a job instead of failing it. Each has its own delays and grace
 * period, and time spent waiting for one never counts toward the other.
 *
 * For example, a job that was undecodable for nine minutes still gets ten minutes if its writes then do not fit.
 */
export class AttemptFailures {
  /** Jobs whose writes did not fit. */
  readonly noRoom: PostponedJobs;
  /** Jobs whose value this worker cannot decode. */
  readonly undecodable: PostponedJobs;

  constructor(clock: Clock) {
    this.noRoom = new PostponedJobs(clock, NO_ROOM_DELAY_MS_MAX);
    this.undecodable = undecodableJobs(clock);
  }

  onStart(job: JobRecord): void {
    this.noRoom.onStart(job);
    this.undecodable.onStart(job);
  }
}
