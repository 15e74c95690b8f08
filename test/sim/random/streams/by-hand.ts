import { LIMITS } from "../../../../src/env/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { STREAM_PROTOCOL } from "../../../../src/streams/index.ts";
import type { LinkOptions } from "../../../../src/wire/index.ts";

const NOTHING = new Uint8Array(0);

/** Options of links that a program opens by hand in the name of this node. The network has no secret, so its name is enough for the handshake. */
export function linkByHand(simulation: Simulation, { name, network }: SimulatedNode): LinkOptions {
  return {
    env: simulation.world.env(`${name} by hand`),
    protocol: STREAM_PROTOCOL,
    frameBytesMax: 2 * LIMITS.streamFrameBytesMax,
    hello: { versionMin: 1, versionMax: 1, network: network.id, features: 0 },
    proofs: { prove: () => NOTHING, verify: () => true },
    onBug: (cause) => simulation.world.fail(cause),
  };
}
