import type { Logger } from "../../env/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { FailedCommand } from "../replica/replica.ts";

const REST_TICKS = 60_000 / TICK_MS;

const TEXTS = {
  failed: "a command threw, so it had no effect and its caller received the error. Other commands are not affected",
  diverged:
    "a command threw on this member, but took effect on a different member or in an earlier build: compare their code " +
    "and settings, because a command must depend only on the state and its input",
} as const;

interface LoggedFailures {
  readonly sinceTick: number;
  /** Failures since the last warning. */
  times: number;
  last: FailedCommand;
}

/**
 * Logs warnings for commands that throw. Each command name is logged immediately, then once per minute with a failure
 * count, because a client may repeat a bad request endlessly.
 */
export class FailureLogger {
  readonly #logger: Logger;
  readonly #group: string;
  readonly #text: string;
  readonly #reported = new Map<string, LoggedFailures>();
  #tick = 0;

  constructor(logger: Logger, group: string, outcome: keyof typeof TEXTS) {
    this.#logger = logger;
    this.#group = group;
    this.#text = TEXTS[outcome];
  }

  record(failure: FailedCommand): void {
    const reported = this.#reported.get(failure.command);
    if (reported === undefined) return this.#logFailures(failure, 1);
    // Several members may report the effect of the same command.
    if (reported.last === failure) return;
    reported.times++;
    reported.last = failure;
  }

  tick(count: number): void {
    this.#tick += count;
    for (const [command, { sinceTick, times, last }] of this.#reported) {
      if (this.#tick - sinceTick < REST_TICKS) continue;
      this.#reported.delete(command);
      if (times > 0) this.#logFailures(last, times);
    }
  }

  #logFailures(last: FailedCommand, times: number): void {
    const { command, position, thrown } = last;
    this.#reported.set(command, { sinceTick: this.#tick, times: 0, last });
    this.#logger.warn({ group: this.#group, command, times, position, cause: thrown?.cause }, this.#text);
  }
}
