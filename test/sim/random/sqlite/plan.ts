import type { SeededRandom } from "../../../../src/env/index.ts";
import type { GroupTuning } from "../../../../src/groups/index.ts";
import { type FaultKind, FILE_FAULTS, OPERATOR_FAULTS, WORLD_FAULTS } from "../../../../src/sim/fault-counter.ts";
import { DISK_FAULTS } from "../nodes/plan.ts";

/** The conditions of one run, drawn from its seed. */
export interface SqlitePlan {
  readonly founders: readonly string[];
  /** False: logs and files are in memory, so each restart loses them. */
  readonly isDurable: boolean;
  /** Makes the file larger than one chunk of a copy, so that writes fall between the chunks. */
  readonly hasBallast: boolean;
  /** Each transfer becomes a job in a second group. No fault of such a run loses a store, because only the database's members are tracked. */
  readonly hasOutbox: boolean;
  readonly tuning: GroupTuning;
  /** Each kind comes once, in this order. */
  readonly faults: readonly FaultKind[];
  /**
   * What happens halfway through the faults, if some members run a release.
   *
   * - `none`: the versions stay mixed.
   * - `roll-back`: all members are upgraded, and then all are rolled back.
   * - `complete`: all members are upgraded, and stay so.
   */
  readonly upgrade: "none" | "roll-back" | "complete";
}

const MEMBERSHIP: readonly FaultKind[] = ["late-join", "leave", "close", "lost-store", "transfer"];
const HARMLESS_TO_STORES = WORLD_FAULTS.filter((kind) => !DISK_FAULTS.includes(kind));
const ANYWHERE = [...HARMLESS_TO_STORES, ...MEMBERSHIP];
const ON_DISK: readonly FaultKind[] = [...DISK_FAULTS, "power-loss", "lost-disk", "install-death"];

export function drawSqlitePlan(random: SeededRandom): SqlitePlan {
  const draw = (count: number, kinds: readonly FaultKind[]): FaultKind[] =>
    Array.from({ length: count }, () => random.pick(kinds));
  const isDurable = !random.chance(1, 10);
  // A flipped bit can stay unnoticed for long, so a second fault of a file could leave no intact copy.
  const kinds = isDurable
    ? [...draw(3, ANYWHERE), ...draw(4, ON_DISK), ...draw(1, FILE_FAULTS), ...draw(random.below(2), OPERATOR_FAULTS)]
    : draw(6, ANYWHERE);
  const hasOutbox = isDurable && random.fork("outbox").chance(1, 4);
  if (hasOutbox) kinds.splice(0, Infinity, ...draw(5, HARMLESS_TO_STORES), "crash", "transfer", "power-loss");
  const faults: FaultKind[] = [];
  for (const kind of [...kinds, "deploy" as const]) faults.splice(random.below(faults.length + 1), 0, kind);
  return {
    founders: ["ada", "bob", "cyd"],
    isDurable,
    hasOutbox,
    hasBallast: random.chance(1, 4),
    // Logs are compacted often, so that a member that was away must copy the file.
    tuning: {
      snapshotEveryEntries: random.pick([8, 20, 60]),
      promoteAfterMs: 300,
      removeDeadAfterMs: 3_000,
      ...(random.chance(1, 2) && { sessionTtlMs: 1_000 }),
    },
    faults,
    // Members in memory would lose more stores than a run allows.
    upgrade: isDurable ? random.pick(["none", "none", "roll-back", "roll-back", "complete"]) : "none",
  };
}
