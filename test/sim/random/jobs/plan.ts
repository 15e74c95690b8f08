import type { SeededRandom } from "../../../../src/env/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import { type CollectionsPlan, drawCollectionsPlan, FAULTS, OBSERVER } from "../collections/plan.ts";

/** `tasks` have no key, `orders` have one, `ticks` come from a schedule, and `feed` follows a list. */
export const QUEUES = ["tasks", "orders", "ticks", "feed"] as const;
export type QueueName = (typeof QUEUES)[number];

export type PlannedLimit = Readonly<{ running?: number; rate?: Readonly<{ count: number; perMs: number }> }>;
export type PlannedLimits = Readonly<{ limit?: PlannedLimit; limitPerKey?: PlannedLimit }>;

/** The conditions of one run, drawn from its seed. */
export interface JobsPlan extends CollectionsPlan {
  readonly limits: Readonly<Record<QueueName, PlannedLimits>>;
  /** The `maxLength` of the followed list. */
  readonly listLength: number | undefined;
}

/** Every run has one of these, because they can outlast a worker's lease. */
const WORKER_FAULTS: readonly FaultKind[] = ["pause", "pause", "cut", "crash"];
const OTHER_FAULTS: readonly FaultKind[] = [...FAULTS, ...WORKER_FAULTS, "crash-loop", "majority-restart"];

export function drawJobsPlan(random: SeededRandom): JobsPlan {
  const base = drawCollectionsPlan(random);
  const faults = [random.pick(WORKER_FAULTS), ...base.joiners.map((): FaultKind => "late-join")];
  while (faults.length < 6) faults.splice(random.below(faults.length + 1), 0, random.pick(OTHER_FAULTS));
  const observers = random.chance(1, 2) ? [OBSERVER] : [];
  if (observers.length > 0 && random.chance(1, 2)) faults.splice(random.below(faults.length), 0, "import");
  const rate = (from: number, to: number): PlannedLimit =>
    random.chance(1, 2) ? { rate: { count: random.between(from, to), perMs: random.pick([500, 1_000]) } } : {};
  const limit = (): PlannedLimit => ({ ...(random.chance(2, 3) && { running: random.between(2, 5) }), ...rate(5, 10) });
  return {
    ...base,
    observers,
    faults,
    thinkMsMax: random.pick([600, 1_200]),
    hasSaturation: false,
    maxBytes: undefined,
    limits: {
      tasks: { limit: limit() },
      orders: { limit: limit(), limitPerKey: { running: random.pick([1, 1, 2]), ...rate(2, 4) } },
      ticks: {},
      feed: {},
    },
    listLength: random.chance(1, 2) ? 4 : undefined,
  };
}
