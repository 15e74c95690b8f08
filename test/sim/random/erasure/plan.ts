import type { SeededRandom } from "../../../../src/env/index.ts";

const FAULTS = ["none", "replace-voter", "kill-voter", "replace-and-kill", "restart-observer", "isolate"] as const;
export type ErasureFault = (typeof FAULTS)[number];

/** The conditions of one run, drawn from its seed. */
export interface ErasurePlan {
  readonly observers: number;
  /** With a short log, a member that returns needs a snapshot. */
  readonly snapshotEveryEntries: number | undefined;
  /** A member that makes unrelated writes waits at most so long between two. */
  readonly thinkMsMax: number;
  /** The fault of each round. */
  readonly faults: readonly ErasureFault[];
}

export function drawErasurePlan(random: SeededRandom): ErasurePlan {
  return {
    observers: random.between(1, 2),
    snapshotEveryEntries: random.pick([undefined, undefined, 40]),
    thinkMsMax: random.pick([100, 400, 2_000]),
    faults: Array.from({ length: 4 }, () => random.pick(FAULTS)),
  };
}
