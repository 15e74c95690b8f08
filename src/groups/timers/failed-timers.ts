import type { GroupProblems } from "../../env/index.ts";
import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import { SkippedTimers } from "./skipped-timers.ts";

interface Failure {
  readonly timer: PendingTimer;
  readonly cause: unknown;
}

/**
 * The timers whose command has failed in this process. They stay set, and the next process that leads tries them again,
 * because it may have the fix.
 */
export class FailedTimers {
  readonly #group: string;
  readonly #problems: GroupProblems;
  readonly #skipped = new SkippedTimers<Failure>();
  #reported: Failure | undefined;

  constructor(group: string, problems: GroupProblems) {
    this.#group = group;
    this.#problems = problems;
  }

  add(timer: PendingTimer, cause: unknown): void {
    this.#skipped.add({ timer, cause });
  }

  /** Called after each change of the state. Forgets the timers that are gone, and reports the oldest of the others. */
  follow(timers: MachineTimers | undefined): void {
    if (timers !== undefined) this.#report(this.#skipped.follow(timers));
  }

  /** The message omits the error's text, which may contain the application's data. */
  #report(failure: Failure | undefined): void {
    if (failure === this.#reported) return;
    this.#reported = failure;
    if (failure === undefined) return this.#problems.end("timer-failed", "");
    const subject = `the command of timer ${JSON.stringify(failure.timer.id)} in group \`${this.#group}\``;
    const text = `${subject} has failed, and this node's log has the error. The timer stays set, so deploying a fix fires it`;
    this.#problems.begin("timer-failed", "", text, { fields: { cause: failure.cause } });
  }
}
