import type { Clock } from "../../env/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { START_MAX, startOf } from "../log/start-positions.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/** A wall clock may be this far behind the group's time without counting as wrong. */
const CLOCK_SLACK_MS = 1_000;

type Own = Pick<RaftNode, "incarnation" | "timeMs">;

/**
 * Tracks the ages of incarnations, so that `Seniority` can find the older of two. Comparing their creation times would
 * not work, because those come from the wall clocks of different hosts. Members report ages instead, and this class
 * advances them on the local monotonic clock.
 *
 * Every source is a lower bound, because reports arrive late and group time stops while all voters are down. The
 * highest one therefore counts, and a late report never makes an incarnation younger. An age is *exact* if members have
 * passed it on ever since the group formed.
 *
 * With the wall clock, group time overstates the age if that clock was behind at formation, so an exact age overrides
 * it.
 *
 * For example, a group runs for a minute, and then all members are down for a day. Afterwards no member has the exact
 * age: `minMs` is the minute of group time, and `maxMs` is about a day, according to the wall clock.
 */
export class GroupAges {
  readonly #clock: Pick<Clock, "monotonicUs" | "wallMs">;
  readonly #mayJump: boolean;
  readonly #known = new Map<IncarnationId, { readonly startMs: number; readonly isExact: boolean }>();

  constructor(clock: Pick<Clock, "monotonicUs" | "wallMs">, mayJump = false) {
    this.#mayJump = mayJump;
    this.#clock = clock;
  }

  /** Learns that the incarnation has at least this age now. */
  record(incarnation: IncarnationId, ageMs: number, isExact: boolean): void {
    if (this.#prefersExact(incarnation) && isExact !== this.isExact(incarnation)) {
      if (!isExact) return;
      this.#known.delete(incarnation);
    }
    const known = this.#known.get(incarnation);
    const startMs = Math.min(this.#nowMs - ageMs, known?.startMs ?? Number.POSITIVE_INFINITY);
    this.#known.set(incarnation, { startMs, isExact: isExact || known?.isExact === true });
  }

  retain(isKept: (incarnation: IncarnationId) => boolean): void {
    for (const incarnation of this.#known.keys()) if (!isKept(incarnation)) this.#known.delete(incarnation);
  }

  isExact(incarnation: IncarnationId): boolean {
    return this.#known.get(incarnation)?.isExact === true;
  }

  /** The least age that an incarnation can have, by the reports of its members. */
  reportedMs(incarnation: IncarnationId): number {
    const known = this.#known.get(incarnation);
    return known === undefined ? 0 : this.#nowMs - known.startMs;
  }

  /**
   * The least age that this member's incarnation can have. Group time is in the log, so this survives a restart of all
   * members.
   */
  minMs({ incarnation, timeMs }: Own): number {
    if (this.#prefersExact(incarnation) && this.isExact(incarnation)) return Math.floor(this.reportedMs(incarnation));
    const { position, tokenBase } = startOf(incarnation);
    // The id holds the creation time in microseconds. `startOf` returns it as `position` after a restore or a recovery,
    // and as `tokenBase` otherwise. The other field is 0, so the sum is that time. Both are 0 before version 0.3.0.
    const startUs = position + tokenBase;
    return Math.floor(Math.max(this.reportedMs(incarnation), startUs > 0 ? timeMs - startUs / 1_000 : 0));
  }

  /**
   * The greatest age that this member's incarnation can have. `Infinity` if that is in doubt, or if it did not start
   * empty.
   *
   * After a restart of all members, only the wall clock shows how long they were down. It can add to the age or put it
   * in doubt, but never lowers it.
   */
  maxMs(own: Own): number {
    const startMs = emptyStartMs(own.incarnation);
    if (startMs === undefined) return Number.POSITIVE_INFINITY;
    const minMs = this.minMs(own);
    if (this.isExact(own.incarnation)) return minMs;
    const byWallMs = this.#clock.wallMs() - startMs;
    return byWallMs < minMs - CLOCK_SLACK_MS ? Number.POSITIVE_INFINITY : Math.max(minMs, byWallMs);
  }

  #prefersExact(incarnation: IncarnationId): boolean {
    return this.#mayJump && emptyStartMs(incarnation) !== undefined;
  }

  get #nowMs(): number {
    return this.#clock.monotonicUs() / 1_000;
  }
}

/**
 * The group time at which an incarnation started empty. Undefined if it started with a state, or if its id does not
 * show the time.
 */
function emptyStartMs(incarnation: IncarnationId): number | undefined {
  const { tokenBase } = startOf(incarnation);
  return tokenBase > 0 && tokenBase < START_MAX ? tokenBase / 1_000 : undefined;
}
