/** The timers that are in flight at once. Other commands get their turn between two rounds. */
export const ROUND_MAX = 256;
/** After a throw, this many of the command's timers must succeed before two are sent together. */
const PROBATION = 16;

/**
 * Limits how many timers of each command a round may have. A command that throws can cost a rebuild, so few of its
 * timers should be in flight when the first one does. The limit starts at one, and each success raises it by one.
 */
export class CommandLimits {
  readonly #successes = new Map<string, number>();

  of(command: string): number {
    return Math.min(ROUND_MAX, Math.max(1, 1 + (this.#successes.get(command) ?? 0)));
  }

  onSuccess(command: string): void {
    this.#successes.set(command, (this.#successes.get(command) ?? 0) + 1);
  }

  onThrow(command: string): void {
    this.#successes.set(command, 1 - PROBATION);
  }

  reset(isKept: (command: string) => boolean): void {
    for (const command of this.#successes.keys()) if (!isKept(command)) this.#successes.delete(command);
  }
}
