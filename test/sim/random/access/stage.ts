import type { SeededRandom } from "../../../../src/env/index.ts";
import type { PeerId } from "../../../../src/identity/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import type { AccessInvariantName } from "../../invariants/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Issuer } from "./issuer.ts";
import type { AccessModel } from "./model.ts";
import { type AccessPlan, FORGERIES } from "./plan.ts";

/**
 * The faults of access. Each counts by its effect.
 *
 * - `renewal`: tickets that running nodes got
 * - `issuer-away`, `key-server-away`: requests that got no answer
 * - `key-rotation`: tickets that were signed with a later key
 * - `secret-rotation`: running nodes that forgot the old secret
 * - `late-rule`: running nodes that got `require`
 * - `revocation`, `lapse`, `withdrawn-key`, `forgotten-secret`: links that were closed for this reason, after they had carried frames
 * - `newcomer`: nodes that waited for the key server, and got in
 * - `forged-...`: links of outsiders that members closed or rejected
 * - `hand-dial`: dials of the peer that speaks by hand
 * - `not-allowed`: commands of the reader that were refused
 */
export const EFFECTS = [
  ...(["renewal", "issuer-away", "key-server-away", "key-rotation", "secret-rotation", "late-rule"] as const),
  ...(["revocation", "lapse", "withdrawn-key", "forgotten-secret", "newcomer", "hand-dial", "not-allowed"] as const),
  ...FORGERIES.map((forgery) => `forged-${forgery}` as const),
];
export type Effect = (typeof EFFECTS)[number];

/** The state that all parts of one run share. */
export interface AccessStage {
  readonly simulation: Simulation;
  readonly plan: AccessPlan;
  readonly random: SeededRandom;
  readonly issuer: Issuer;
  readonly model: AccessModel;
  /** Members that no fault and no act has harmed. Links between them must stay, and lose no value. */
  readonly spared: Set<PeerId>;
  /** Members that an act has kept out of the network, so that their calls fail. */
  readonly lockedOut: Set<PeerId>;
  readonly count: (effect: Effect) => void;
}

/** Ends the run after the present event. */
export function violate({ simulation }: AccessStage, invariant: AccessInvariantName, message: string): void {
  simulation.world.fail(new RunViolation(invariant, `at ${Math.floor(simulation.world.nowUs / 1_000)} ms ${message}`));
}

/** Waits until nothing is missing. @param missing - returns what is missing, for people */
export async function expectWithin(
  { simulation }: AccessStage,
  invariant: AccessInvariantName | "majority-serves",
  withinMs: number,
  missing: () => readonly string[],
): Promise<void> {
  const sinceMs = Math.floor(simulation.world.nowUs / 1_000);
  for (let waitedMs = 0; missing().length > 0; waitedMs += 100) {
    if (waitedMs >= withinMs)
      throw new RunViolation(invariant, `${withinMs} ms after ${sinceMs} ms: ${missing().join("; ")}`);
    await simulation.sleep(100);
  }
}
