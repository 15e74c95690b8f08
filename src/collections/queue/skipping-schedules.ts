import type { Clock } from "../../env/index.ts";
import type { CollectionsState } from "../state/index.ts";
import { type QueueCollection, scheduleMarks } from "../state/queue/index.ts";
import { QueueSchedule } from "./schedule.ts";
import type { QueueTaskHost } from "./task-host.ts";

const SEARCH_EVERY_MS = 10_000;
/** Nodes reject each other at a smaller difference, so a mark this far in the future was set by a wrong clock. */
const AHEAD_MS = 60_000;
/** The most schedules of a queue whose `next` one search calls, because a cron library may be slow. */
const PROBED_MAX = 16;

/** A schedule that adds no jobs up to `untilMs`. */
export type SkippingSchedule = Readonly<{ id: string; untilMs: number }>;

/**
 * Finds the schedules on this node that skip their times, because a clock that was ahead has claimed a later one. They
 * cannot resume automatically: the group stores only the last claimed time, so that one would then run twice.
 */
export class SkippingSchedules {
  readonly #clock: Clock;
  readonly #host: QueueTaskHost;
  #nextSearchAtMs = 0;
  #found = new Map<string, readonly SkippingSchedule[]>();

  constructor(clock: Clock, host: QueueTaskHost) {
    this.#clock = clock;
    this.#host = host;
  }

  /**
   * Called once per second while the member is online.
   *
   * @returns the schedules that are furthest ahead, by queue
   */
  check({ queues }: CollectionsState): ReadonlyMap<string, readonly SkippingSchedule[]> {
    if (this.#clock.monotonicMs() < this.#nextSearchAtMs) return this.#found;
    this.#nextSearchAtMs = this.#clock.monotonicMs() + SEARCH_EVERY_MS;
    this.#found = new Map();
    for (const [name, queue] of queues) {
      const schedules = this.#search(queue);
      if (schedules.length > 0) this.#found.set(name, schedules);
    }
    return this.#found;
  }

  #search(queue: QueueCollection): readonly SkippingSchedule[] {
    const nowMs = Math.floor(this.#clock.wallMs());
    const nextMsOf = (id: string) => QueueSchedule.openOn(this.#host, queue.name, id)[0]?.timeAfter(nowMs);
    return (
      scheduleMarks(queue)
        .filter(({ name, timeMs }) => timeMs > nowMs + AHEAD_MS && this.#host.hasSchedule(queue.name, name))
        .sort((a, b) => b.timeMs - a.timeMs)
        .slice(0, PROBED_MAX)
        // A schedule that has only claimed its next time early skips nothing.
        .filter(({ name, timeMs }) => (nextMsOf(name) ?? timeMs) < timeMs)
        .map(({ name, timeMs }) => ({ id: name, untilMs: timeMs }))
    );
  }
}
