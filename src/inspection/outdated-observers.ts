import type { ReportedProblem } from "./node-report-schema.ts";

/** Keeps one problem for each observer that a group rejects as too old, because each member reports it. */
export function mergeOutdatedObservers<Problem extends ReportedProblem>(all: readonly Problem[]): readonly Problem[] {
  const outdated = all.filter(({ code }) => code === "observer-outdated");
  const kept = new Map(outdated.map((problem) => [`${problem.group}/${problem.key}`, problem]));
  return all.filter(
    (problem) => problem.code !== "observer-outdated" || kept.get(`${problem.group}/${problem.key}`) === problem,
  );
}
