import type { Simulation } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import { PendingCalls } from "../nodes/waits.ts";
import type { CollectionsRunContext, Home } from "./client.ts";

/** The context of a run that has not started yet. */
export function newContext(simulation: Simulation, plan: CollectionsRunContext["plan"]): CollectionsRunContext {
  return {
    simulation,
    waits: new PendingCalls((ms) => simulation.sleep(ms)),
    plan,
    operations: { ok: 0, notApplied: 0, unknown: 0 },
    isCalm: false,
    isOver: false,
    mayBeFull: false,
  };
}

/** Fails the run if the member's group closes with an error. */
export function failIfEnded(
  { simulation }: Pick<CollectionsRunContext, "simulation">,
  { node, group }: Home,
  closed = group.closed,
): void {
  void closed.then((cause) => {
    if (cause !== undefined)
      simulation.world.fail(new RunViolation("no-bug", `the group of ${node.name} ended: ${cause}`, cause));
  });
}

/** Closes all nodes, and checks that every call has ended. */
export async function closeAll({ simulation, waits }: CollectionsRunContext): Promise<void> {
  await Promise.all(simulation.nodes.filter(({ isUp }) => isUp).map((node) => node.network.close()));
  await simulation.sleep(100);
  waits.check();
}
