import type { SeededRandom } from "../../../../../src/env/index.ts";

/** The conditions of one run, drawn from its seed. */
export interface QuorumLossPlan {
  /** False if the members keep their state in memory. */
  readonly isDurable: boolean;
  readonly autoRecover: boolean;
  readonly voters: number;
  readonly learners: number;
  /** How often the group loses its quorum. */
  readonly losses: number;
}

/**
 * What happens to a lost voter.
 *
 * - `restarts`: it is killed, and returns with its disk
 * - `replaced`: it is killed, and an empty node takes its address
 * - `partitioned`: it keeps running, and returns when the partition heals
 */
export type Fate = "restarts" | "replaced" | "partitioned";

export function drawQuorumLossPlan(random: SeededRandom): QuorumLossPlan {
  const isDurable = random.chance(1, 2);
  const voters = random.pick([3, 3, 5]);
  return {
    isDurable,
    autoRecover: !isDurable && random.chance(3, 4),
    voters,
    learners: voters === 3 ? random.between(0, 2) : 0,
    losses: random.between(1, 2),
  };
}

export function drawFate(random: SeededRandom, { isDurable }: QuorumLossPlan): Fate {
  const killed: Fate = isDurable ? "restarts" : "replaced";
  return random.pick([killed, killed, killed, "replaced", "partitioned"]);
}

/** The distance between two events that race: none, about a round trip, or seconds. */
export function drawGapMs(random: SeededRandom): number {
  return random.between(0, random.pick([0, 20, 300, 3_000]));
}
