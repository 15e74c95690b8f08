import type { SeededRandom } from "../../../../src/env/index.ts";
import { drawZoneCount } from "../zones.ts";

export const EXPECT = 3;
/** Seed n ends with the act at n modulo their number, so that consecutive seeds cover all of them. */
const ACTS = [
  "from-zero",
  "added-group",
  "all-stores-damaged",
  "late-closes",
  "lost-zone",
  "blocked-scale-up",
  "rolled-back-disk",
  "late-routes",
  "some-stores-damaged",
] as const;
export type Act = (typeof ACTS)[number];
const IN_MEMORY: readonly Act[] = ["added-group", "blocked-scale-up", "late-routes"];

export interface FleetPlan {
  readonly isDurable: boolean;
  /** The pods pass their ordinal as `formation`, so no silence is too long. */
  readonly hasOrdinals: boolean;
  /** `beacon`: the pods know only a node outside the group, so they learn of each other by gossip. */
  readonly bootstrap: "name" | "beacon";
  /** Each pod that runs the current code is in one of so many zones. */
  readonly zoneCount: number;
  readonly acts: readonly Act[];
}

export function drawFleetPlan(seed: number, random: SeededRandom): FleetPlan {
  const last = ACTS[seed % ACTS.length] as Act;
  const isDurable = !IN_MEMORY.includes(last) || random.chance(1, 2);
  // Nothing can follow the loss of all stores, because the operator may leave the group down.
  const possible = isDurable ? ACTS.filter((act) => act !== "all-stores-damaged") : IN_MEMORY;
  return {
    isDurable,
    hasOrdinals: random.chance(last === "late-closes" ? 3 : 2, 4),
    bootstrap: random.chance(1, 4) ? "beacon" : "name",
    zoneCount: drawZoneCount(random.fork("zones")),
    acts: [random.chance(1, 4) ? "added-group" : random.pick(possible), last],
  };
}
