import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import type { PendingCalls } from "../nodes/waits.ts";
import type { CallLedger } from "./ledger.ts";
import type { ServicePlan } from "./plan.ts";

/** The state that the applications of one run share. */
export interface ServiceRunContext {
  readonly simulation: Simulation;
  readonly plan: ServicePlan;
  readonly ledger: CallLedger;
  readonly waits: PendingCalls;
  readonly random: SeededRandom;
  /** From now on there are no faults, except for graceful restarts. */
  isCalm: boolean;
  /** The callers' loops stop. */
  isOver: boolean;
}
