import type { ReportedProblem } from "./node-report-schema.ts";

/**
 * Keeps one problem for each observer that a group rejects as too old. Each member that rejects it reports that, and
 * nodes up to 0.8.0 report `refused` and `waiting` instead.
 */
export function mergeOutdatedObservers<Problem extends ReportedProblem & { readonly by: { readonly id: string } }>(
  all: readonly Problem[],
): readonly Problem[] {
  const outdated = all.filter(({ code }) => code === "observer-outdated");
  const kept = new Map(outdated.map((problem) => [`${problem.group}/${problem.key}`, problem]));
  return all.filter((problem) => {
    const { code, group, key, by } = problem;
    if (code === "observer-outdated") return kept.get(`${group}/${key}`) === problem;
    const isSymptom = code === "refused" || code === "waiting";
    return !isSymptom || ![by.id, key].some((peer) => peer !== "" && kept.has(`${group}/${peer}`));
  });
}
