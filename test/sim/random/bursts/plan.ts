import type { SeededRandom } from "../../../../src/env/index.ts";

/** The members in their roles at the start of a round. */
export const ROLES = ["leader", "follower", "other follower"] as const;
export type Role = (typeof ROLES)[number];

/** One burst of writes, during which one member runs long tasks. */
export interface Round {
  readonly busy: Role;
  readonly taskMs: number;
  readonly writer: Role;
  /** The tasks of the other members, as in a process that serves requests. Undefined if they are idle. */
  readonly requestMs: number | undefined;
  /** The tasks start this long before the burst. */
  readonly leadInMs: number;
  readonly burstBytes: number;
  readonly valueBytes: number;
}

/** The conditions of one run, drawn from its seed. */
export interface BurstsPlan {
  readonly isDurable: boolean;
  readonly rounds: readonly Round[];
}

export function drawBurstsPlan(random: SeededRandom): BurstsPlan {
  return { isDurable: random.chance(1, 2), rounds: Array.from({ length: 3 }, () => drawRound(random)) };
}

function drawRound(random: SeededRandom): Round {
  return {
    busy: random.pick(["leader", "leader", "follower"]),
    taskMs: random.between(100, 500),
    writer: random.pick(["leader", "follower", "follower", "other follower"]),
    requestMs: random.pick([undefined, 5, 20]),
    leadInMs: random.between(0, 2_000),
    burstBytes: random.pick([4_000_000, 10_000_000]),
    valueBytes: random.pick([10_000, 10_000, 100_000]),
  };
}
