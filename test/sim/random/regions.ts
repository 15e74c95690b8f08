import type { SeededRandom } from "../../../src/env/index.ts";
import type { LinkSpeed } from "../../../src/sim/simulated-links.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";

const DELAYS_MS = [1, 10, 35, 75];
const MBIT_PER_SECOND = [2, 20, 100];
const BYTES_PER_MBIT = 125_000;

/**
 * In one run of three, puts the hosts in two or three regions, with a slow link between each pair. Unlike faults, the links stay until the run ends,
 * so the checks for liveness must pass on them too.
 *
 * @returns true if the run has regions
 */
export function drawRegions({ random: root, links, trace }: Simulation): boolean {
  const random = root.fork("regions");
  if (!random.chance(1, 3)) return false;
  const count = random.between(2, 3);
  const regionOf = (host: string): number => random.fork(`host ${host}`).below(count);
  trace.add("sim", `the hosts are in ${count} regions`);
  links.defaultOf = (fromHost, toHost) => {
    const [from, to] = [regionOf(fromHost), regionOf(toHost)];
    if (from === to) return undefined;
    const speed = drawSpeed(random, from, to);
    trace.add(fromHost, `reaches ${toHost} in ${speed.delayUs} us, at ${speed.bytesPerSecond} bytes a second`);
    return speed;
  };
  return true;
}

/** Both directions have the same delay, but not always the same bandwidth. */
function drawSpeed(random: SeededRandom, from: number, to: number): LinkSpeed {
  return {
    delayUs: 1_000 * random.fork(`delay ${Math.min(from, to)} ${Math.max(from, to)}`).pick(DELAYS_MS),
    bytesPerSecond: BYTES_PER_MBIT * random.fork(`bandwidth ${from} ${to}`).pick(MBIT_PER_SECOND),
  };
}
