import { TICK_MS } from "../driver/ticks.ts";

/**
 * A member keeps ticking for this long after a change, and its group counts as idle after this long without any event.
 */
const IDLE_TICKS = 1_000 / TICK_MS;
/** What an event started, such as a comparison of replicas, is over after this time. */
const SETTLED_TICKS = 5_000 / TICK_MS;
/** More traffic than this in each tick is heavy. A write counts about four times, so that is one write per tick. */
const TRAFFIC_PER_TICK = 4;
/** A sleeping member may count its ticks only once a second. */
const TRAFFIC_MAX = TRAFFIC_PER_TICK * IDLE_TICKS;

/**
 * Tracks how long ago a member's last events were. *Traffic* is what commands and reads cause, and every other event is
 * a *change*. Heavy traffic counts as a change too: ticks then cost little per command, and the duties must keep up
 * with a log that grows quickly.
 */
export class RecentEvents {
  #sinceEvent = 0;
  #sinceChange = 0;
  /** A leaky bucket, which each tick drains by `TRAFFIC_PER_TICK`. */
  #traffic = 0;

  /** Ticks since the last event of either kind. */
  get quietTicks(): number {
    return this.#sinceEvent;
  }

  /** The last second had no change. */
  get isCalm(): boolean {
    return this.#sinceChange >= IDLE_TICKS;
  }

  /** The last second had no event. */
  get isQuiet(): boolean {
    return this.#sinceEvent >= IDLE_TICKS;
  }

  get isSettled(): boolean {
    return this.#sinceEvent >= SETTLED_TICKS;
  }

  get isTrafficHeavy(): boolean {
    return this.#traffic >= TRAFFIC_MAX;
  }

  tick(count: number): void {
    this.#sinceEvent += count;
    this.#sinceChange += count;
    this.#traffic = Math.max(0, this.#traffic - count * TRAFFIC_PER_TICK);
  }

  onChange(): void {
    this.#sinceEvent = 0;
    this.#sinceChange = 0;
  }

  onTraffic(): void {
    this.#sinceEvent = 0;
    if (!this.isTrafficHeavy) this.#traffic++;
  }
}
