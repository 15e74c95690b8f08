/** Members and Raft count time in ticks of this length. */
export const TICK_MS = 25;

export function ticks(ms: number): number {
  return Math.max(1, Math.round(ms / TICK_MS));
}

/** True if one of the last `count` ticks started a new `period`. */
export function isPeriodOver(tick: number, count: number, period: number): boolean {
  return tick % period < count;
}

/** How many of a node's groups run in one tick. More would saturate a small host. */
const TURNS_A_TICK = 16;

/** The ticks between two turns of an active member, on a node with this many groups. */
export function turnTicks(groupCount: number, heartbeatIntervalMs: number): number {
  return Math.max(1, Math.min(Math.ceil(groupCount / TURNS_A_TICK), ticks(heartbeatIntervalMs)));
}
