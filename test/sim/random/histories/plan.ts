import type { SeededRandom } from "../../../../src/env/index.ts";

/** The ways in which an operator starts a new history. */
export type Disaster = "restore" | "recover" | "memory-restart";

/** The conditions of one run, drawn from its seed. */
export interface HistoryPlan {
  /** False if the members keep their state in memory. */
  readonly isDurable: boolean;
  /** The `expect` of the first join. Later processes expect all three members. */
  readonly expect: number;
  /** The longest time between two of the first joins. */
  readonly joinGapMs: number;
  readonly disasters: readonly Disaster[];
  /** Clients wait at most so long between two operations. */
  readonly thinkMsMax: number;
}

export function drawHistoryPlan(random: SeededRandom): HistoryPlan {
  const isDurable = random.chance(3, 4);
  const kinds: readonly Disaster[] = [
    "recover",
    ...(isDurable ? (["restore", "restore"] as const) : (["memory-restart"] as const)),
  ];
  return {
    isDurable,
    expect: random.pick([1, 1, 2, 3]),
    joinGapMs: random.pick([0, 0, 2, 200]),
    disasters: Array.from({ length: random.between(1, 2) }, () => random.pick(kinds)),
    thinkMsMax: 300,
  };
}
