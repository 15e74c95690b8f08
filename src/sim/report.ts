import { SimulationError } from "../env/index.ts";
import { type RunInvariantName, RunViolation } from "./group-invariants.ts";
import { InvariantViolation } from "./raft-invariants.ts";
import type { TimelineItem } from "./timeline.ts";

export type Verdict = "ok" | "violation" | "stalled" | "leak";

/** The result of one run. Equal seeds give equal reports. */
export interface RunReport {
  readonly verdict: Verdict;
  /** The invariant that was violated. `no-bug` stands for an unexpected exception. */
  readonly invariant: string | undefined;
  /** The error and its stack, for display. */
  readonly reason: string | undefined;
  readonly traceHash: string;
  readonly events: number;
  readonly virtualMs: number;
  /** How often each kind of fault had an effect. */
  readonly faults: Readonly<Record<string, number>>;
  readonly operations: { readonly ok: number; readonly notApplied: number; readonly unknown: number };
  /** The lines of the trace. Empty unless the caller asked for them. */
  readonly trace: readonly string[];
  /** Undefined unless the caller asked for it, or for the trace. */
  readonly timeline?: readonly TimelineItem[] | undefined;
}

/**
 * Classifies how a run ended.
 *
 * @param cause - the exception that ended the run, if it failed
 */
export function verdictOf(hasFailed: boolean, cause: unknown): Pick<RunReport, "verdict" | "invariant" | "reason"> {
  if (!hasFailed) return { verdict: "ok", invariant: undefined, reason: undefined };
  const reason = cause instanceof Error ? (cause.stack ?? cause.message) : String(cause);
  if (cause instanceof SimulationError) return { verdict: cause.verdict, invariant: undefined, reason };
  if (cause instanceof InvariantViolation || cause instanceof RunViolation) {
    return { verdict: "violation", invariant: cause.invariant, reason };
  }
  return { verdict: "violation", invariant: "no-bug" satisfies RunInvariantName, reason };
}
