import type { RaftStatus } from "../../../src/raft/index.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";

/** A part of what `network.inspect()` returns for a group. */
export interface InspectedGroup {
  readonly name: string;
  readonly isFull: boolean;
  readonly voters: readonly string[];
  readonly isHibernating: boolean;
  readonly isWritingSnapshot: boolean;
  readonly raft?: RaftStatus;
  readonly last: { readonly index: number };
  readonly bonds: readonly {
    readonly peer: string;
    readonly status: { readonly neverLeads: boolean; readonly isFull: boolean; readonly isLeaving: boolean };
  }[];
}

export function inspectGroup({ network }: Pick<SimulatedNode, "network">, group: string): InspectedGroup | undefined {
  return (network.inspect().groups as readonly InspectedGroup[]).find(({ name }) => name === group);
}

/**
 * Runs tasks of `taskMs` back to back in a node's process, until `isOver`. Between two tasks its event loop gets one tick: what is due runs, and what
 * that schedules waits for the next tick.
 *
 * @returns how many events were delayed
 */
export async function keepBusy(
  simulation: Simulation,
  { machine }: SimulatedNode,
  taskMs: number,
  isOver: () => boolean,
): Promise<number> {
  const { life, heldEvents } = machine;
  while (machine.life === life && !isOver()) {
    machine.pause();
    await simulation.sleep(taskMs);
    machine.resume();
    await simulation.sleep(0);
  }
  return machine.heldEvents - heldEvents;
}
