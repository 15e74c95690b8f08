import { type Clock, LIMITS } from "../env/index.ts";
import type { JoinedMember } from "../groups/index.ts";
import type { UniqueId } from "../identity/index.ts";

/** Where a group was at a moment. */
export interface HistoryPoint {
  /** By the wall clock, in ms since 1970. */
  readonly atMs: number;
  /** Commands that this member had applied. */
  readonly position: number;
  /** All calls of this node so far, and the time that they took together, from `execute` to the result. */
  readonly calls: number;
  readonly callsMs: number;
}

/** A rate is computed from this many points, over at least this much time. */
const RATE_POINTS = 6;
const RATE_MS_MIN = 1_000;
/** Numbers of one point. */
export const POINT_NUMBERS = 4;

/** Remembers positions and calls of a node's groups for a quarter of an hour. */
export class HistoryRecorder {
  readonly #clock: Clock;
  readonly #groups = new Map<UniqueId, Points>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Adds a point for each group, and forgets groups that this node has left. Called every `LIMITS.historyIntervalMs`.
   */
  record(members: readonly JoinedMember[]): void {
    const atMs = this.#clock.wallMs();
    const ids = new Set(members.map(({ id }) => id));
    for (const id of [...this.#groups.keys()]) if (!ids.has(id)) this.#groups.delete(id);
    for (const { id, member } of members) {
      const known = this.#groups.get(id);
      const last = known?.incarnation === member.incarnation ? known?.last(1)[0] : undefined;
      const isCurrent = hasCaughtUp(member);
      // A member that replays its log or fetches a snapshot jumps to the group's position, which is no rate of commands.
      // So the points of an incarnation start once the member has caught up, and skip the time when it starts over.
      if (last === undefined ? !isCurrent : member.position < last.position) continue;
      const points = (last && known) ?? new Points(member.incarnation);
      this.#groups.set(id, points);
      const { sumSeconds, buckets } = member.stats.calls;
      const calls = buckets.at(-1)?.[1] ?? 0;
      points.add({ atMs, position: member.position, calls, callsMs: Math.round(sumSeconds * 1_000) });
      if (!isCurrent) points.restartRate();
    }
  }

  /** The points of a group, the oldest first. */
  of(group: UniqueId): readonly HistoryPoint[] {
    return this.#groups.get(group)?.last(LIMITS.historyPointsMax) ?? [];
  }

  /**
   * Commands applied in a second, from half a minute ago until now. The time before the member last caught up does not
   * count.
   *
   * @param member - its present position and incarnation
   * @returns undefined while the remembered time is too short
   */
  perSecond(
    group: UniqueId,
    { position, incarnation }: { position: number; incarnation?: string | undefined },
  ): number | undefined {
    const points = this.#groups.get(group);
    const first = points?.rateStart;
    if (first === undefined || points?.incarnation !== incarnation) return undefined;
    const ms = this.#clock.wallMs() - first.atMs;
    return ms < RATE_MS_MIN ? undefined : Math.max(0, ((position - first.position) * 1_000) / ms);
  }
}

/**
 * After all members have restarted, a non-voter can be online while it replays its log, because it follows a member that
 * may lag too. The replay is over once it has applied an entry of the new leader.
 */
function hasCaughtUp({ state, raftNode, term }: JoinedMember["member"]): boolean {
  return state === "online" && (raftNode?.driver.raft.termAt(raftNode.replica.index) ?? 0) >= term;
}

/**
 * The last points of one group, as plain numbers. Every node keeps them for every group, and objects would take three
 * times the memory.
 */
class Points {
  readonly incarnation: string | undefined;
  /** The fields of each point, in their order. Once it is full, the newest point replaces the oldest. */
  readonly #numbers = new Float64Array(LIMITS.historyPointsMax * POINT_NUMBERS);
  #added = 0;
  /** The number of points from before the member last caught up. */
  #outdated = 0;

  constructor(incarnation: string | undefined) {
    this.incarnation = incarnation;
  }

  /** The point from which the rate is computed. */
  get rateStart(): HistoryPoint | undefined {
    return this.last(Math.min(RATE_POINTS, this.#added - this.#outdated))[0];
  }

  /** Excludes the points so far from the rate. */
  restartRate(): void {
    this.#outdated = this.#added;
  }

  add({ atMs, position, calls, callsMs }: HistoryPoint): void {
    this.#numbers.set([atMs, position, calls, callsMs], (this.#added % LIMITS.historyPointsMax) * POINT_NUMBERS);
    this.#added++;
  }

  /** The last `count` points at most, oldest first. */
  last(count: number): readonly HistoryPoint[] {
    const length = Math.min(count, this.#added, LIMITS.historyPointsMax);
    return Array.from({ length }, (_, index) => {
      const at = ((this.#added - length + index) % LIMITS.historyPointsMax) * POINT_NUMBERS;
      const [atMs = 0, position = 0, calls = 0, callsMs = 0] = this.#numbers.subarray(at, at + POINT_NUMBERS);
      return { atMs, position, calls, callsMs };
    });
  }
}
