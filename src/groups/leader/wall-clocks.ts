import type { Clock } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberConnections } from "../peers/member-connections.ts";

/** A voter repeats its report this often, because the monotonic clocks of two hosts drift apart. */
export const REPORT_EVERY_MS = 10_000;
/** It reports earlier if its wall clock has stepped by more than this. */
export const STEP_MS = 100;

/**
 * Tracks the members' wall clocks for a state machine that follows them. A report advances on the local monotonic
 * clock until the next one replaces it, or until its connection closes.
 *
 * For example, three voters show 09:00, 12:00 and next year. Two of them have reached 12:00, so that is the majority's
 * time.
 */
export class WallClocks {
  readonly #clock: Clock;
  readonly #self: MemberId;
  readonly #connections: MemberConnections;
  /** Each member's wall clock minus the local monotonic clock. */
  readonly #offsetsMs = new WeakMap<MemberConnection, number>();
  #reported = { atMs: Number.NEGATIVE_INFINITY, offsetMs: 0 };

  constructor(clock: Clock, self: MemberId, connections: MemberConnections) {
    this.#clock = clock;
    this.#self = self;
    this.#connections = connections;
  }

  record(connection: MemberConnection, wallMs: number): void {
    this.#offsetsMs.set(connection, wallMs - this.#clock.monotonicMs());
  }

  /** The latest time that a majority of the voters has reached, or 0 without enough reports. */
  majorityMs(voters: readonly MemberId[]): number {
    const times = voters.map((voter) => this.#wallMsOf(voter)).sort((a, b) => b - a);
    return times[Math.floor(voters.length / 2)] ?? 0;
  }

  /** The members that are due a new report. One that has sent none has no use for it. */
  takeDue(): MemberConnection[] {
    const atMs = this.#clock.monotonicMs();
    const offsetMs = this.#clock.wallMs() - atMs;
    const hasStepped = Math.abs(offsetMs - this.#reported.offsetMs) > STEP_MS;
    if (!hasStepped && atMs - this.#reported.atMs < REPORT_EVERY_MS) return [];
    this.#reported = { atMs, offsetMs };
    return this.#connections.all.filter((connection) => this.#offsetsMs.has(connection));
  }

  #wallMsOf(voter: MemberId): number {
    if (voter === this.#self) return this.#clock.wallMs();
    const connection = this.#connections.ofMember(voter);
    const offsetMs = connection && this.#offsetsMs.get(connection);
    return offsetMs === undefined ? 0 : Math.floor(this.#clock.monotonicMs() + offsetMs);
  }
}
