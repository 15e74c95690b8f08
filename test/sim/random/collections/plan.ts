import type { SeededRandom } from "../../../../src/env/index.ts";
import type { GroupTuning } from "../../../../src/groups/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";

/** The conditions of one run, drawn from its seed. */
export interface CollectionsPlan {
  readonly founders: readonly string[];
  /** Members that never vote. */
  readonly observers: readonly string[];
  /** Nodes that join later. */
  readonly joiners: readonly string[];
  readonly tuning: GroupTuning;
  /** Each clock runs at its own speed. */
  readonly hasSkew: boolean;
  /** Clients wait at most so long between two operations. */
  readonly thinkMsMax: number;
  /** They do only this one of all things that they can do, so that they often meet. Undefined: all. */
  readonly onlyUsage: number | undefined;
  /** Each kind comes once, in this order. */
  readonly faults: readonly FaultKind[];
  /** After the other faults, one member writes more than the group can take. */
  readonly hasSaturation: boolean;
  /** Undefined: the default, which no run reaches. */
  readonly maxBytes: number | undefined;
}

export const OBSERVER = "eve";

export const FAULTS: readonly FaultKind[] = [
  "delay",
  "stall",
  "cut-one-way",
  "cut",
  "half-open",
  "reset",
  "crash",
  "power-loss",
  "pause",
  "clock-jump",
  "busy-loop",
  "slow-disk",
  "stuck-disk",
  "transfer",
  "transfer",
  "close",
  "leave",
  "lost-store",
  "restart-all",
];
/** These last long or cost much, so a run has at most one, in place of two other faults. */
export const LONG_FAULTS: readonly FaultKind[] = ["majority-restart", "flapping", "full-group", "import"];
const FAULTS_OF_A_RUN = 6;
/** Holds all that the clients write in a run that is not busy. */
const SMALL_MAX_BYTES = 384 * 1_024;
/** The number of things that clients can do. */
export const USAGES = 11;

export function drawCollectionsPlan(random: SeededRandom): CollectionsPlan {
  const joiners = random.chance(1, 3) ? ["dan"] : [];
  const faults: FaultKind[] = joiners.map(() => "late-join");
  while (faults.length < FAULTS_OF_A_RUN) faults.push(random.pick(FAULTS));
  const isBusy = random.chance(1, 8);
  if (!isBusy && random.chance(2, 3)) faults.splice(random.between(1, faults.length - 2), 2, random.pick(LONG_FAULTS));
  // A member that served a snapshot keeps its log for a while, so after another fault the flapping member would rarely need one.
  faults.sort((one, two) => Number(two === "flapping") - Number(one === "flapping"));
  return {
    founders: ["ada", "bob", "cyd"],
    observers: faults.includes("import") ? [OBSERVER] : [],
    joiners,
    // Logs are compacted often, so that a member that was away needs a snapshot.
    tuning: {
      snapshotEveryEntries: faults.includes("flapping") ? 8 : random.pick([8, 20, 60]),
      promoteAfterMs: 300,
      removeDeadAfterMs: 3_000,
      ...(random.chance(1, 2) && { sessionTtlMs: 1_000 }),
    },
    hasSkew: random.chance(1, 2),
    thinkMsMax: isBusy ? 50 : 200,
    onlyUsage: isBusy ? random.below(USAGES) : undefined,
    faults,
    hasSaturation: random.chance(1, 16),
    maxBytes: faults.includes("full-group") ? SMALL_MAX_BYTES : undefined,
  };
}
