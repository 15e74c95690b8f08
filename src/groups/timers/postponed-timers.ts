import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import { restAfterThrowMs } from "./rest-after-throw.ts";
import { SkippedTimers } from "./skipped-timers.ts";

interface Line {
  readonly timers: SkippedTimers<{ readonly timer: PendingTimer }>;
  restsUntilMs: number;
}

/** The due timers whose command has just thrown for a different timer. They go last, and keep their order. */
export class PostponedTimers {
  /** The command whose turn is next comes first. */
  readonly #byCommand = new Map<string, Line>();

  get isEmpty(): boolean {
    return this.#byCommand.size === 0;
  }

  /** The timer that has been due the longest. */
  oldest(timers: MachineTimers): PendingTimer | undefined {
    const firsts = [...this.#byCommand.values()].flatMap((line) => line.timers.follow(timers)?.timer ?? []);
    return firsts.sort((a, b) => a.atMs - b.atMs)[0];
  }

  /** The time until a command that has room in the outbox has finished its rest. */
  dueInMs(nowMs: number, hasRoom: (command: string) => boolean): number {
    const lines = [...this.#byCommand].filter(([command]) => hasRoom(command));
    return Math.min(...lines.map(([, { restsUntilMs }]) => restsUntilMs - nowMs));
  }

  onThrow(command: string, nowMs: number, tookMs: number): void {
    const line = this.#byCommand.get(command) ?? { timers: new SkippedTimers(), restsUntilMs: 0 };
    line.restsUntilMs = nowMs + restAfterThrowMs(tookMs);
    this.#byCommand.set(command, line);
  }

  /** @returns false if this command's timers need not go last */
  add(command: string, timer: PendingTimer): boolean {
    this.#byCommand.get(command)?.timers.add({ timer });
    return this.#byCommand.has(command);
  }

  /** Called after each change of the state. Forgets the commands that have rested, and have no timers left. */
  follow(timers: MachineTimers, nowMs: number): void {
    for (const [command, line] of this.#byCommand)
      if (line.timers.follow(timers) === undefined && line.restsUntilMs <= nowMs) this.#byCommand.delete(command);
  }

  /** The first timers of a command that has rested, and whose limit is not 0. The commands take turns. */
  next(nowMs: number, limitOf: (command: string) => number): readonly PendingTimer[] {
    for (const [command, line] of this.#byCommand) {
      if (line.restsUntilMs > nowMs || limitOf(command) === 0) continue;
      this.#byCommand.delete(command);
      this.#byCommand.set(command, line);
      return line.timers.first(limitOf(command));
    }
    return [];
  }

  /** Called for a timer that now waits for something else. */
  delete(timer: PendingTimer): void {
    for (const line of this.#byCommand.values()) line.timers.delete(timer);
  }
}
