import { type MachineOutbox, TIMER_SHARE } from "../machine/outbox.ts";

/** Timers may always take this part, or commands that keep a queue backed up would starve them. */
const ASSURED_SHARE = 1 / 8;

/** What one round of timers may emit. They wait once a queue's messages take their share of `maxOutboxBytes`. */
export class TimerRoom {
  readonly #emitters: MachineOutbox["emitters"];
  readonly #queues: { readonly queue: string; freeBytes: number }[];

  constructor({ emitters, backlogs, bytesMax }: MachineOutbox) {
    this.#emitters = emitters;
    this.#queues = backlogs.map(({ queue, bytes, timerBytes }) => ({
      queue,
      freeBytes: Math.max(TIMER_SHARE * bytesMax - bytes, ASSURED_SHARE * bytesMax - timerBytes),
    }));
  }

  /** The queue for which this command's timers have to wait, if any. */
  blockerOf(command: string): string | undefined {
    return this.#queues.find(({ queue, freeBytes }) => freeBytes <= 0 && this.#emitters.get(command)?.has(queue))
      ?.queue;
  }

  /** Reserves room for one timer. False if it has to wait. */
  take(command: string): boolean {
    if (this.blockerOf(command) !== undefined) return false;
    for (const one of this.#queues) one.freeBytes -= this.#emitters.get(command)?.get(one.queue) ?? 0;
    return true;
  }
}
