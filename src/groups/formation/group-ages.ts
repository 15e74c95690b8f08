import type { Clock } from "../../env/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { START_MAX, startOf } from "../log/start-positions.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/** A wall clock may be this far behind the group's time without counting as wrong. */
const CLOCK_SLACK_MS = 1_000;

type Own = Pick<RaftNode, "incarnation" | "timeMs">;

/**
 * Tracks how old incarnations are, on this member's monotonic clock. Every source is a lower bound, because reports arrive late and group time stops
 * while all voters are down, so the highest one counts. An age is *exact* if members have passed it on since the group formed.
 */
export class GroupAges {
  readonly #clock: Pick<Clock, "monotonicUs" | "wallMs">;
  readonly #known = new Map<IncarnationId, { readonly startMs: number; readonly isExact: boolean }>();

  constructor(clock: Pick<Clock, "monotonicUs" | "wallMs">) {
    this.#clock = clock;
  }

  /** Learns that the incarnation has at least this age now. */
  record(incarnation: IncarnationId, ageMs: number, isExact: boolean): void {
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

  /** The least age that this member's incarnation can have. Group time is in the log, so this survives a restart of all members. */
  minMs({ incarnation, timeMs }: Own): number {
    const { position, tokenBase } = startOf(incarnation);
    const startUs = position + tokenBase;
    return Math.floor(Math.max(this.reportedMs(incarnation), startUs > 0 ? timeMs - startUs / 1_000 : 0));
  }

  /**
   * The greatest age that this member's incarnation can have. `Infinity` if that is in doubt, or if it did not start empty.
   *
   * After a restart of all members, only the wall clock shows how long they were down. It can add to the age or put it in doubt, but never lowers it.
   */
  maxMs(own: Own): number {
    const startMs = emptyStartMs(own.incarnation);
    if (startMs === undefined) return Number.POSITIVE_INFINITY;
    const minMs = this.minMs(own);
    if (this.isExact(own.incarnation)) return minMs;
    const byWallMs = this.#clock.wallMs() - startMs;
    return byWallMs < minMs - CLOCK_SLACK_MS ? Number.POSITIVE_INFINITY : Math.max(minMs, byWallMs);
  }

  get #nowMs(): number {
    return this.#clock.monotonicUs() / 1_000;
  }
}

/** The group time at which an incarnation started empty. Undefined if it started with a state, or if its id does not show the time. */
function emptyStartMs(incarnation: IncarnationId): number | undefined {
  const { tokenBase } = startOf(incarnation);
  return tokenBase > 0 && tokenBase < START_MAX ? tokenBase / 1_000 : undefined;
}
