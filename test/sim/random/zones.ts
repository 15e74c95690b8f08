import type { SeededRandom } from "../../../src/env/index.ts";

const ZONES = ["east", "west", "north", "south"];

/** The number of zones in a run. Half of the runs have none. */
export function drawZoneCount(random: SeededRandom): number {
  return random.pick([0, 0, 0, 0, 2, 3, 3, 4]);
}

/** A random one of so many zones, or undefined if there are none. */
export function drawZone(random: SeededRandom, zoneCount: number): string | undefined {
  return zoneCount === 0 ? undefined : ZONES[random.below(zoneCount)];
}
