import type { MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";

/** An operator's node repeats its request more often than this. */
const REQUEST_TICKS = 2_000 / TICK_MS;

/**
 * Voters that an operator asked to remove.
 * A request expires unless it is repeated, so that an interrupted command cannot remove a voter later. It is also
 * dropped when the voter answers, and when the leader's term ends.
 */
export class RemovalRequests {
  readonly #ticksLeft = new Map<MemberId, number>();

  /** The caller has checked that this is a voter, so the map never outgrows the set of voters. */
  note(voter: MemberId): void {
    this.#ticksLeft.set(voter, REQUEST_TICKS);
  }

  has(voter: MemberId): boolean {
    return this.#ticksLeft.has(voter);
  }

  forget(voter: MemberId): void {
    this.#ticksLeft.delete(voter);
  }

  /**
   * Counts ticks.
   *
   * @returns the voters whose requests are in force
   */
  tick(count: number): readonly MemberId[] {
    for (const [voter, ticks] of [...this.#ticksLeft]) {
      if (ticks > count) this.#ticksLeft.set(voter, ticks - count);
      else this.#ticksLeft.delete(voter);
    }
    return [...this.#ticksLeft.keys()];
  }
}
