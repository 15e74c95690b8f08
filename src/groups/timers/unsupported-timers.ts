import type { GroupProblems } from "../../env/index.ts";
import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import { SkippedTimers } from "./skipped-timers.ts";
import { DELAYED_AFTER_MS } from "./timer-delays.ts";

type Waiting = SkippedTimers<{ readonly timer: PendingTimer; readonly sinceMs: number }>;

/**
 * The due timers whose command some member lacks, as during a paused deploy or after a late rollback. They wait for
 * that member without holding up the timers of other commands.
 */
export class UnsupportedTimers {
  readonly #group: string;
  readonly #problems: GroupProblems;
  readonly #byCommand = new Map<string, Waiting>();

  constructor(group: string, problems: GroupProblems) {
    this.#group = group;
    this.#problems = problems;
  }

  get isEmpty(): boolean {
    return this.#byCommand.size === 0;
  }

  has(command: string): boolean {
    return this.#byCommand.has(command);
  }

  add(command: string, timer: PendingTimer, nowMs: number): void {
    const waiting: Waiting = this.#byCommand.get(command) ?? new SkippedTimers();
    this.#byCommand.set(command, waiting);
    waiting.add({ timer, sinceMs: nowMs });
  }

  /** Resumes the timers of the commands that need not wait any longer, and reports the others. */
  check(timers: MachineTimers, nowMs: number, mustWait: (command: string) => boolean): void {
    for (const [command, waiting] of this.#byCommand) {
      const oldest = waiting.follow(timers);
      if (oldest === undefined || !mustWait(command)) {
        waiting.resume();
        this.#byCommand.delete(command);
        this.#problems.end("timers-delayed", command);
      } else if (nowMs - oldest.sinceMs >= DELAYED_AFTER_MS) {
        const subject = `group \`${this.#group}\` cannot fire timer ${JSON.stringify(oldest.timer.id)}`;
        const text = `${subject} until all members have command \`${command}\` with all fields of its input: upgrade them, and check that they are reachable`;
        this.#problems.begin("timers-delayed", command, text, { isLoggedOnce: true });
      }
    }
  }
}
