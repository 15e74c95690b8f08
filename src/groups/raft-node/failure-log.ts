import type { Logger } from "../../env/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { FailedCommand } from "../replica/replica.ts";

const REST_TICKS = 60_000 / TICK_MS;

interface Told {
  readonly sinceTick: number;
  /** Failures since the last warning. */
  times: number;
  last: FailedCommand;
}

/**
 * Logs warnings for commands that throw. Each command name is logged immediately, then once per minute with a failure count, because a client may repeat a bad
 * request endlessly.
 */
export class FailureLog {
  readonly #logger: Logger;
  readonly #group: string;
  readonly #told = new Map<string, Told>();
  #tick = 0;

  constructor(logger: Logger, group: string) {
    this.#logger = logger;
    this.#group = group;
  }

  note(failure: FailedCommand): void {
    const told = this.#told.get(failure.command);
    if (told === undefined) return this.#tell(failure, 1);
    told.times++;
    told.last = failure;
  }

  tick(count: number): void {
    this.#tick += count;
    for (const [command, { sinceTick, times, last }] of this.#told) {
      if (this.#tick - sinceTick < REST_TICKS) continue;
      this.#told.delete(command);
      if (times > 0) this.#tell(last, times);
    }
  }

  #tell(last: FailedCommand, times: number): void {
    const { command, position, thrown } = last;
    this.#told.set(command, { sinceTick: this.#tick, times: 0, last });
    this.#logger.warn(
      { group: this.#group, command, times, position, cause: thrown?.cause },
      "a command threw, so it had no effect and its caller received the error. Other commands are not affected",
    );
  }
}
