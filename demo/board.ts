import type { View } from "./protocol.ts";

/** The time span of one bar in the throughput chart. */
export const SLICE_MS = 100;

/** One process, as displayed. */
export interface Row {
  readonly name: string;
  readonly state: "starting" | "alive" | "killed";
  readonly view: View | undefined;
  readonly acknowledged: number;
}

export interface BoardEvent {
  readonly atMs: number;
  readonly text: string;
  readonly tone: "plain" | "good" | "bad";
}

/** The displayed part of the verdict. */
export interface Outcome {
  readonly lost: number;
  readonly duplicated: number;
  readonly isGood: boolean;
}

/** The data behind the live view, which `dashboard.ts` renders. */
export interface Board {
  readonly elapsedMs: number;
  readonly rows: readonly Row[];
  /** Acknowledged commands in each slice of time, the oldest first. */
  readonly slices: readonly number[];
  readonly events: readonly BoardEvent[];
  /** Undefined until the end. */
  readonly outcome: Outcome | undefined;
}
