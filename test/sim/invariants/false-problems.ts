import type { ProblemCode } from "../../../src/env/index.ts";
import type { FaultKind } from "../../../src/sim/fault-counter.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { RunViolation } from "./index.ts";
import { NEVER_WHEN_HEALTHY, SYMPTOMS } from "./never-when-healthy.ts";

/** These break connections between running processes. */
const LINK_FAULTS: readonly FaultKind[] = [
  "cut",
  "cut-one-way",
  "reset",
  "half-open",
  "pause",
  "move",
  "relay-loss",
  "flapping",
];
/** These make a leader unresponsive, although it is running. */
const STALLS: readonly FaultKind[] = [
  ...LINK_FAULTS,
  "stall",
  "rate-limit",
  "busy-loop",
  "slow-disk",
  "stuck-disk",
  "disk-full",
  "disk-error",
];
/** Each of these can cause one failover. */
const DEATHS: readonly FaultKind[] = ["crash", "power-loss", "io-crash"];

/** Whether the faults so far go beyond a deploy and a single failover, and could cause this symptom. */
function isExcused(code: ProblemCode, { faults, nodes }: Simulation): boolean {
  const countOf = (kinds: readonly FaultKind[]): number => kinds.reduce((sum, kind) => sum + faults.get(kind), 0);
  if (code === "link-dropping") return countOf(LINK_FAULTS) > 0;
  const isUnstable = countOf(STALLS) > 0 || countOf(DEATHS) > 1;
  if (code === "schedule-stopped") return nodes.some(({ machine }) => machine.wallJumps > 0);
  // An observer may keep the last status of a leader that it can no longer hear.
  if (code === "leader-work-waiting") return isUnstable;
  if (code === "leader-changing" || code === "leader-work-failing" || code === "consumer-stalled") return isUnstable;
  return code === "calls-failing" && (isUnstable || countOf(["throw", "saturation"]) > 0);
}

/**
 * Fails the run if a node logs a problem whose cause the run has not injected. Crashes, pauses and partitions excuse none of `NEVER_WHEN_HEALTHY`.
 *
 * @param expected - the problems that this run causes on purpose, on all nodes or on the given one
 */
export function forbidFalseProblems(
  simulation: Simulation,
  expected: readonly ProblemCode[] | ((node: SimulatedNode) => readonly ProblemCode[]) = [],
): void {
  const { onLog } = simulation;
  simulation.onLog = (node, text, code) => {
    onLog(node, text, code);
    if (code === undefined || (typeof expected === "function" ? expected(node) : expected).includes(code)) return;
    if (!NEVER_WHEN_HEALTHY.includes(code) && (!SYMPTOMS.includes(code) || isExcused(code, simulation))) return;
    if (code === "clock-jumped" && node.machine.wallJumps > 0) return;
    simulation.world.fail(new RunViolation("no-false-problem", `${node.name} reports \`${code}\`: ${text}`));
  };
}
