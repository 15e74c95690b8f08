import type { Env, Timer } from "../../env/index.ts";

/** A cron library can take a millisecond to find a schedule's next time. */
const STEPS_PER_TICK = 64;
/** A sixteenth of a member's window, in commands and in bytes. */
const IN_FLIGHT = { commandsMax: 256, bytesPerCommand: 4_096 } as const;

/**
 * Paces the schedules of one member, because thousands can be opened or become due together. They would otherwise block
 * the event loop, and fill the window of commands that the application's calls need.
 *
 * Schedules take their steps in the order in which they were woken. A schedule reads the state only in its turn, so it
 * sends nothing if a different node has claimed its time meanwhile.
 */
export class SchedulePacer<Schedule> {
  readonly #env: Env;
  readonly #requestPass: () => void;
  readonly #waiting = new Set<Schedule>();
  /** The steps since this pacer last yielded to the event loop. */
  #steps = 0;
  #opened = 0;
  #inFlight = 0;
  #timer: Timer | undefined;

  constructor(env: Env, requestPass: () => void) {
    this.#env = env;
    this.#requestPass = requestPass;
  }

  add(schedule: Schedule): void {
    this.#waiting.add(schedule);
  }

  delete(schedule: Schedule): void {
    this.#waiting.delete(schedule);
  }

  /** Whether a schedule that is being opened may call the application's code now, instead of in its turn. */
  admitOpening(): boolean {
    return ++this.#opened <= STEPS_PER_TICK;
  }

  /** Called in each pass. Yields the schedules that may take a step now. */
  *admit(): Generator<Schedule, void, void> {
    this.#opened = 0;
    for (const schedule of this.#waiting) {
      if (this.#inFlight >= IN_FLIGHT.commandsMax) return;
      if (this.#steps === STEPS_PER_TICK) return this.#continueNextTick();
      this.#steps++;
      this.#waiting.delete(schedule);
      yield schedule;
    }
  }

  /** Counts a command until it has ended. Its schedule must then ask for a pass. */
  track<T>(sending: Promise<T>, bytes: number): Promise<T> {
    const commands = Math.max(1, Math.ceil(bytes / IN_FLIGHT.bytesPerCommand));
    this.#inFlight += commands;
    return sending.finally(() => (this.#inFlight -= commands));
  }

  close(): void {
    this.#timer?.cancel();
  }

  #continueNextTick(): void {
    this.#timer ??= this.#env.after(0, () => {
      this.#timer = undefined;
      this.#steps = 0;
      this.#requestPass();
    });
  }
}
