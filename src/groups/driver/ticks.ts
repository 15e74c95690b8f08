/** Members and Raft count time in ticks of this length. */
export const TICK_MS = 25;

export function ticks(ms: number): number {
  return Math.max(1, Math.round(ms / TICK_MS));
}

/** True if one of the last `count` ticks started a new `period`. */
export function isPeriodOver(tick: number, count: number, period: number): boolean {
  return tick % period < count;
}
