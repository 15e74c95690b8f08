import type { ProblemCode } from "../../../src/env/index.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { RunViolation } from "./index.ts";
import { NEVER_WHEN_HEALTHY } from "./never-when-healthy.ts";

/**
 * Fails the run if a node logs a problem whose cause the run has not injected. Crashes, pauses and partitions excuse none of them.
 *
 * @param expected - the problems that this run causes on purpose
 */
export function forbidFalseProblems(simulation: Simulation, expected: readonly ProblemCode[] = []): void {
  const { onLog } = simulation;
  simulation.onLog = (node, text, code) => {
    onLog(node, text, code);
    if (code === undefined || !NEVER_WHEN_HEALTHY.includes(code) || expected.includes(code)) return;
    if (code === "clock-jumped" && node.machine.wallJumps > 0) return;
    simulation.world.fail(new RunViolation("no-false-problem", `${node.name} reports \`${code}\`: ${text}`));
  };
}
