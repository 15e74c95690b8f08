import { ok } from "node:assert/strict";
import { Director, type Sim, type SimNode } from "../../../src/sim/simulate.ts";
import type { SimulatedDns } from "../../../src/sim/simulated-dns.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { putBackup } from "../disks/backups.ts";
import { RunViolation } from "../invariants/index.ts";
import { type Behavior, SimulatedDht } from "./simulated-dht.ts";

/** Methods for the scenarios of `test/sim/stories` alone. */
export interface StorySim extends Sim {
  readonly simulation: Simulation;
  /** Limits the bandwidth between two nodes, in each direction, until `heal`. */
  slow(one: SimNode, two: SimNode, bytesPerSecond: number): void;
  /** Drops all further data on the present connections of two nodes. Neither node is told. */
  halfOpen(one: SimNode, two: SimNode): void;
  /** Allows two incarnations of one group to take commands, which is a violation otherwise. */
  allowRivals(): void;
  /** Waits like `until`. A timeout is a violation of `peers-meet`: peers that can reach each other must find each other in time. */
  meets(condition: () => boolean, options: { readonly withinMs: number }): Promise<void>;
  /**
   * The DNS names and load balancers. Nodes are at 10.0.0.1:7000, 10.0.0.2:7000 and so on, in the order in which they
   * were first started.
   */
  readonly dns: SimulatedDns;
  /** Starts a DHT with this many nodes. */
  dht(size: number, behaviorOf?: (index: number) => Behavior): SimulatedDht;
  /** Drops all data that is sent to this address. */
  silence(address: string): void;
  /** Gives the node's machine another address. */
  move(node: SimNode, address: string): void;
  /** Puts a backup next to a node, as `mosaik restore` does. The group uses it the next time it forms. */
  putBackup(node: SimNode, group: string, bytes: Uint8Array): void;
  /** Declares all voters of an in-memory group dead, so that the group may start from scratch. */
  allowNewBeginning(): void;
}
export type StoryScenario = (sim: StorySim) => Promise<void>;

/** Adds the methods of `StorySim` to the `sim` that a scenario receives. */
export function asStorySim(sim: Sim): StorySim {
  ok(sim instanceof Director);
  const { simulation } = sim;
  simulation.keepsHistory = true;
  const methods: Omit<StorySim, keyof Sim> = {
    simulation,
    dns: simulation.dns,
    dht: (size, behaviorOf) => new SimulatedDht(simulation.udp.wire, simulation.world.env("dht"), size, behaviorOf),
    slow(one, two, bytesPerSecond) {
      const addresses = new Set([one, two].map((node) => sim.nodeOf(node).address));
      const concerns = (from: string, to: string): boolean => addresses.has(from) && addresses.has(to);
      simulation.trace.add("sim", `slows ${[...addresses]} to ${bytesPerSecond} bytes a second`);
      sim.disturb({ kind: "rate-limit", concerns, bytesPerSecond });
    },
    halfOpen: (one, two) => simulation.breakConnections("half-open", sim.nodeOf(one), sim.nodeOf(two)),
    allowRivals: () => simulation.invariants.allowRivals(),
    silence: (address) => simulation.wire.silence(address),
    move: (node, address) => sim.nodeOf(node).move(address),
    putBackup: (node, group, bytes) => putBackup(sim.nodeOf(node), group, bytes),
    allowNewBeginning: () => simulation.invariants.onExtinct(),
    async meets(condition, { withinMs }) {
      try {
        await simulation.until(condition, withinMs);
      } catch (cause) {
        throw new RunViolation("peers-meet", `peers did not find each other within ${withinMs} ms`, cause);
      }
    },
  };
  return Object.assign(sim, methods);
}
