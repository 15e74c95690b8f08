import { type Clock, type Logger, Throttle } from "../../env/index.ts";

const WARN_EVERY_MS = 10_000;

/**
 * Throttles the warnings of one worker, schedule, follower or set of locks, which could otherwise flood the log with a
 * line per job or call. Each message is a warning at most once per `WARN_EVERY_MS`.
 *
 * For example, 500 jobs fail within a second. The first logs a warning, and the next warning has `notLogged: 499`.
 */
export class Warnings {
  readonly #logger: Logger;
  readonly #throttle: Throttle;

  constructor(clock: Clock, logger: Logger) {
    this.#logger = logger;
    this.#throttle = new Throttle(clock, WARN_EVERY_MS);
  }

  /** Logs a warning, or a debug line if this message is being throttled. */
  warn(fields: object, message: string): void {
    const passed = this.#throttle.pass(message);
    if (passed === undefined) return this.#logger.debug(fields, message);
    this.#logger.warn(passed.skipped > 0 ? { ...fields, notLogged: passed.skipped } : fields, message);
  }
}
