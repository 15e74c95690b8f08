import type { SimulatedNode } from "../../../../src/sim/simulation.ts";

/** Returns a function that moves a node's clock forward without running its event loop, as synchronous work does. */
export function blocker({ machine }: SimulatedNode): (ms: number) => void {
  const { clock } = machine.env;
  const { monotonicUs } = clock;
  let blockedUs = 0;
  clock.monotonicUs = () => monotonicUs() + blockedUs;
  return (ms) => {
    blockedUs += ms * 1_000;
  };
}
