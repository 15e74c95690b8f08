import type { MemberContext } from "../context/member-context.ts";

const LOG_EVERY_MS = 60_000;
/** One bad command can fail two batches, and is not yet a problem. */
const FAILURES_MIN = 5;
/** Failures are forgotten after this long without another one. */
const LASTS_MS = 300_000;

/** Reports an `applyBatch` that fails. Callers still get their results, so the only other symptom is a slow group. */
export class BatchFailures {
  readonly #context: MemberContext;
  #times = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  record(cause: unknown): void {
    const { env, logger, problems, name } = this.#context;
    const nowMs = env.clock.monotonicMs();
    this.#times = nowMs - this.#failedAtMs < LASTS_MS ? this.#times + 1 : 1;
    this.#failedAtMs = nowMs;
    if (nowMs - this.#loggedAtMs >= LOG_EVERY_MS) {
      this.#loggedAtMs = nowMs;
      const message = "`applyBatch` failed, so this member rebuilds its state and applies the commands separately";
      logger.warn({ group: name, times: this.#times, cause }, message);
    }
    if (this.#times < FAILURES_MIN) return;
    const text = `\`applyBatch\` keeps failing in group \`${name}\`, and each failure rebuilds the state`;
    const fix = "find its error in the log, and return one result or `Rejection` for each command";
    problems.begin("batch-failing", "", `${text}: ${fix}`, { lastsMs: LASTS_MS });
  }
}
