import type { SeededRandom } from "../../../../src/env/index.ts";
import { drawZoneCount } from "../zones.ts";

export type Act = "scale-down" | "full-stop" | "short-lived" | "outage";

/** The conditions of one run, drawn from its seed. */
export interface ScalingPlan {
  /** The group forms with this many pods. */
  readonly expect: number;
  readonly maxVoters: number;
  /** The number of voters that the group must keep. */
  readonly floor: number;
  /** Each server is in one of so many zones, and so is every other script. */
  readonly zoneCount: number;
  readonly acts: readonly Act[];
}

export const PODS_MAX = 10;

export function drawScalingPlan(random: SeededRandom): ScalingPlan {
  const expect = random.pick([1, 2, 3, 3, 3, 3, 5, 5]);
  const maxVoters = expect <= 3 && random.chance(1, 6) ? 3 : 5;
  const acts: Act[] = [random.pick(["full-stop", "full-stop", "short-lived", "outage"] as const)];
  acts.splice(random.below(2), 0, random.pick(["scale-down", "scale-down", "full-stop"] as const));
  const zoneCount = drawZoneCount(random.fork("zones"));
  return { expect, maxVoters, floor: Math.min(maxVoters, Math.max(3, expect)), zoneCount, acts };
}
