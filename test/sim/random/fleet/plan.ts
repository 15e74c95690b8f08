import type { SeededRandom } from "../../../../src/env/index.ts";

export const EXPECT = 3;
export const ACTS = ["blocked-scale-up", "late-routes", "lost-zone", "rolled-back-disk", "from-zero"] as const;
export type Act = (typeof ACTS)[number];

export interface FleetPlan {
  readonly isDurable: boolean;
  /** The pods pass their ordinal as `formation`, so no silence is too long. */
  readonly hasOrdinals: boolean;
  /** `beacon`: the pods know only a node outside the group, so they learn of each other by gossip. */
  readonly bootstrap: "name" | "beacon";
  readonly acts: readonly Act[];
}

export function drawFleetPlan(random: SeededRandom): FleetPlan {
  const isDurable = random.chance(4, 5);
  const possible = isDurable ? ACTS : ACTS.slice(0, 2);
  return {
    isDurable,
    hasOrdinals: random.chance(1, 2),
    bootstrap: random.chance(1, 4) ? "beacon" : "name",
    acts: [random.pick(possible), random.pick(possible)],
  };
}
