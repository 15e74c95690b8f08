import { MistakeCheck } from "./mistake-check.ts";

/**
 * Decides which commands a replica tries on an overlay before it runs them: those that threw before.
 *
 * A throw in the real state forces a rebuild, while a throw in a trial only costs a copy, so a client that repeats a
 * bad request slows others down less. The price is that the command runs twice for every caller, so trials stop when it
 * has not thrown for a while.
 */
export class Trials {
  readonly mistakes: MistakeCheck = new MistakeCheck();
  readonly #commands = new Map<string, ThrowingCommand>();
  #watched = 0;

  /** The next command is checked for what it leaves in the state, even if no command threw. */
  get areWatching(): boolean {
    return this.#watched < WATCHED_COMMANDS;
  }

  /** Counts a command. True if it is checked for what it leaves in the state. */
  watch(): boolean {
    return this.#watched++ < WATCHED_COMMANDS;
  }

  /** No command is tried now. */
  get isEmpty(): boolean {
    if (this.#commands.size === 0) return true;
    for (const { isTried } of this.#commands.values()) if (isTried) return false;
    return true;
  }

  /** Undefined if this command runs without a trial. */
  of(name: string): ThrowingCommand | undefined {
    const command = this.#commands.get(name);
    return command?.isTried === true ? command : undefined;
  }

  /** The command threw in the real state. */
  onThrow(name: string): void {
    let command = this.#commands.get(name);
    if (command === undefined) {
      command = new ThrowingCommand();
      this.#commands.set(name, command);
    }
    command.onThrow();
  }
}

/**
 * How many commands each leader process checks for values that a snapshot cannot hold. If a new build stores such a
 * value, its commands fail immediately, even in an old group, rather than once the log has grown. After that, only the
 * next snapshot detects it.
 */
const WATCHED_COMMANDS = 1_000;
/** How many values a command may read in trials after its last throw: a few tenths of a second of work. */
const STEPS_AT_FIRST = 1_000_000;
/**
 * If a command throws again after its trials have ended, the next ones last longer by this factor. So the number of
 * rebuilds grows with the logarithm of time.
 */
const STEPS_FACTOR = 4;
/** The cost of a trial besides the values that it reads. */
const STEPS_PER_TRIAL = 10;

/** A command that threw in the real state. */
export class ThrowingCommand {
  #steps = STEPS_AT_FIRST / STEPS_FACTOR;
  #left = 0;
  #hasGivenUp = false;

  get isTried(): boolean {
    return this.#left > 0 && !this.#hasGivenUp;
  }

  onTrial(steps: number): void {
    this.#left -= steps + STEPS_PER_TRIAL;
  }

  /** A trial saw the throw, but the state was too large to confirm it on a copy. More trials would only add to each rebuild. */
  giveUp(): void {
    this.#hasGivenUp = true;
  }

  /** The command threw, in a trial or in the real state. */
  onThrow(): void {
    if (!this.isTried) this.#steps *= STEPS_FACTOR;
    this.#left = this.#steps;
  }
}
