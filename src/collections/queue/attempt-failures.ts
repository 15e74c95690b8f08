import { type Clock, type Logger, Throttle } from "../../env/index.ts";
import type { JobRecord } from "../state/queue/index.ts";
import { PostponedJobs } from "./postponed-jobs.ts";

const WARN_EVERY_MS = 10_000;
/** Long, because each try repeats the job's side effects. */
const NO_ROOM_DELAY_MS_MAX = 60_000;
/** Short, because no handler runs, and a newer worker may be ready at any time. */
const UNDECODABLE_DELAY_MS_MAX = 3_000;

/** What a worker remembers about attempts that went wrong. */
export class AttemptFailures {
  /** Jobs whose writes did not fit. */
  readonly noRoom: PostponedJobs;
  /** Jobs whose value this worker cannot decode. */
  readonly undecodable: PostponedJobs;
  readonly #logger: Logger;
  readonly #warnings: Throttle;

  constructor(clock: Clock, logger: Logger) {
    this.noRoom = new PostponedJobs(clock, NO_ROOM_DELAY_MS_MAX);
    this.undecodable = new PostponedJobs(clock, UNDECODABLE_DELAY_MS_MAX);
    this.#logger = logger;
    this.#warnings = new Throttle(clock, WARN_EVERY_MS);
  }

  /** Logs each message as a warning at most once in a while, and otherwise for debugging. */
  warn(fields: object, message: string): void {
    const passed = this.#warnings.pass(message);
    if (passed === undefined) return this.#logger.debug(fields, message);
    this.#logger.warn(passed.skipped > 0 ? { ...fields, notLogged: passed.skipped } : fields, message);
  }

  onStart(job: JobRecord): void {
    this.noRoom.onStart(job);
    this.undecodable.onStart(job);
  }
}
