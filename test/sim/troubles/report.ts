// The lines that the command prints.
import type { Regression } from "./compare.ts";
import type { LaneName, LaneResult } from "./run/probe.ts";
import type { Case, Run } from "./run/run.ts";

/** Shorter waits are not shown. */
const NOTICEABLE_MS = 500;

export function nameOf({ cell, variant }: Case): string {
  return `${cell}#${variant}`;
}

export function titleOf(given: Case, { drawn }: Run): string {
  const sizes = Object.entries(drawn).map(([name, value]) => `${name}=${value}`);
  return `${nameOf(given)} (${sizes.join(" ")})`;
}

/** What a run cost, and what the nodes reported. */
export function linesOfRun({ lanes, problems }: Run): string[] {
  const all = (Object.entries(lanes) as [LaneName, LaneResult][]).toSorted(([, a], [, b]) => b.waitMs - a.waitMs);
  const lists = {
    waited: all
      .filter(([, { waitMs }]) => waitMs >= NOTICEABLE_MS)
      .map(([lane, { waitMs }]) => `${lane} ${secondsOf(waitMs)}`),
    failed: all
      .filter(([, { failed }]) => failed > 0)
      .map(([lane, { failed, codes }]) => `${lane} ${failed} (${codes})`),
    reported: problems.map(
      ({ code, nodes, fromMs, toMs }) => `${code} (${nodes}) ${secondsOf(fromMs)} to ${secondsOf(toMs)}`,
    ),
  };
  return Object.entries(lists).flatMap(([title, items]) => (items.length > 0 ? `${title}: ${items.join(", ")}` : []));
}

export function lineOfRegression({ lane, measure, before, after, codes }: Regression): string {
  return `${lane} ${measure}: ${before.join(" ")} -> ${after.join(" ")}${measure === "failed" ? ` (${codes})` : ""}`;
}

function secondsOf(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
