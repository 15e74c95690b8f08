import type { NetworkOptions } from "../../../src/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { Counter } from "./cast.ts";
import type { StorySim } from "./story-sim.ts";

/** The address of the node that starts first. */
export const FIRST = "10.0.0.1:7000";

export function startRelay(sim: StorySim, name = "relay", options: NetworkOptions = {}): Promise<SimulatedNode> {
  return sim.simulation.addNode(name, { relay: true, ...options });
}

/** Starts a node behind its own NAT. All such nodes have the same private address. */
export function startAtHome(sim: StorySim, name: string, options: NetworkOptions = {}): Promise<SimulatedNode> {
  return sim.simulation.addNode(
    name,
    { bootstrap: FIRST, ...options },
    { nat: name, privateAddress: "192.168.1.2:7000" },
  );
}

export const joinCounter = ({ network }: SimulatedNode, expect: number, name = "counter") =>
  network.groups.join(name, { machine: Counter, expect });
