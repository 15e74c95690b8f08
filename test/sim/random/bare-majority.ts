// The check with which runs end: after the faults, and without an operator, a bare majority must serve.
import { MosaikError } from "../../../src/env/index.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { RunViolation } from "../invariants/index.ts";
import { comes } from "./nodes/operators.ts";

const SERVE_MS = 60_000;
const RETRY_MS = 100;
/** The errors of a call that meets an election, or whose member copies a snapshot. */
const TRANSIENT = ["group-offline", "outcome-unknown", "result-unavailable"] as const;

/** Picks as many nodes as a group can lose together, preferring the first ones. */
export function pickExpendable(
  nodes: readonly SimulatedNode[],
  canLose: (nodes: readonly SimulatedNode[]) => boolean,
): SimulatedNode[] {
  const picked: SimulatedNode[] = [];
  for (const node of nodes) if (canLose([...picked, node])) picked.push(node);
  return picked;
}

/** Repeats `use` on each survivor until it succeeds. @throws RunViolation `majority-serves` */
export async function expectService<Survivor extends { readonly node: SimulatedNode }>(
  simulation: Simulation,
  survivors: readonly Survivor[],
  use: (survivor: Survivor) => Promise<unknown>,
): Promise<void> {
  simulation.trace.add("sim", `a bare majority must serve: ${survivors.map(({ node }) => node.name)}`);
  const failures = new Map(survivors.map((survivor) => [survivor, "no reply"]));
  const repeat = async (survivor: Survivor): Promise<void> => {
    while (failures.has(survivor)) {
      try {
        await use(survivor);
        failures.delete(survivor);
      } catch (error) {
        if (!MosaikError.is(error, ...TRANSIENT)) throw error;
        failures.set(survivor, error.message);
        await simulation.sleep(RETRY_MS);
      }
    }
  };
  for (const survivor of survivors) repeat(survivor).catch((error: unknown) => simulation.world.fail(error));
  if (await comes({ simulation }, SERVE_MS, () => failures.size === 0)) return;
  const reasons = Array.from(failures, ([{ node }, reason]) => `${node.name}: ${reason}`).join("; ");
  throw new RunViolation("majority-serves", `a bare majority does not serve within ${SERVE_MS} ms; ${reasons}`);
}
