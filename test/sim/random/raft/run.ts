import { createHash } from "node:crypto";
import { AssertionError, SeededRandom } from "../../../../src/env/index.ts";
import { InvariantViolation } from "../../../../src/sim/raft-invariants.ts";
import { CoreWorld } from "./world.ts";

/** Effects that a run counts. The last three are no faults, but without them the rest would prove little. */
export type CoreFaultName =
  | ("loss" | "duplication" | "reorder" | "crash" | "pause" | "cut")
  | ("compaction" | "install" | "change");

/** The result of one core run. */
export interface CoreRunResult {
  readonly seed: number;
  readonly verdict: "ok" | "violation" | "stalled";
  /** The broken invariant. `assertion` means that an assertion of the core failed first. */
  readonly invariant?: string;
  readonly message?: string;
  /** SHA-256 of the trace's lines, in hex. */
  readonly traceHash: string;
  readonly events: number;
  readonly virtualMs: number;
  /** The number of faults that had an effect. */
  readonly faults: Readonly<Record<CoreFaultName, number>>;
  readonly operations: { readonly ok: number; readonly notApplied: number; readonly unknown: number };
}

/**
 * Runs three to five bare Raft members, and checks every step. Messages are lost, doubled, reordered and delayed, and members are cut off, paused and
 * crashed. Then the faults end, and all voters must apply a new command. The seed decides everything, so equal seeds give equal traces.
 *
 * @param options.trace - gets each line as it is hashed
 */
export function runCore(options: { seed: number; trace?: (line: string) => void }): CoreRunResult {
  const hash = createHash("sha256");
  const trace = (line: string): void => {
    hash.update(`${line}\n`);
    options.trace?.(line);
  };
  const world = new CoreWorld(new SeededRandom(options.seed, "core"), trace);
  const ending = runToEnd(world);
  const { seed } = options;
  const { events, faults, operations } = world;
  const virtualMs = Math.floor(world.nowUs / 1_000);
  return { seed, ...ending, traceHash: hash.digest("hex"), events, virtualMs, faults, operations };
}

function runToEnd(world: CoreWorld): Pick<CoreRunResult, "verdict" | "invariant" | "message"> {
  try {
    return world.run()
      ? { verdict: "ok" }
      : { verdict: "stalled", message: "nothing was committed after the faults ended" };
  } catch (error) {
    if (error instanceof InvariantViolation) {
      return { verdict: "violation", invariant: error.invariant, message: error.message };
    }
    if (!(error instanceof AssertionError)) throw error;
    return { verdict: "violation", invariant: "assertion", message: error.message };
  }
}
