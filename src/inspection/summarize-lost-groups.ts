import { UniqueId } from "../identity/index.ts";
import type { NodeReport, ReportedProblem } from "./node-report-schema.ts";

export interface LostGroupsSummary<Problem> {
  /** The groups without any member. */
  readonly ids: readonly string[];
  /** The given problems, with one `group-lost` for each of these groups. */
  readonly problems: readonly Problem[];
  /** The groups that are running, although some nodes have lost all their members. */
  readonly partitioned: readonly { readonly id: string; readonly from: readonly string[] }[];
}

/**
 * Merges the reports of `group-lost`. A node cannot distinguish a dead member from a partition, so a member that
 * answered overrules it.
 *
 * @param knownName - returns the name of a group, if the user has given it or an earlier survey has found it
 */
export function summarizeLostGroups<Problem extends ReportedProblem & { readonly by: NodeReport }>(
  all: readonly Problem[],
  reports: readonly NodeReport[],
  knownName: (id: string) => string | undefined,
): LostGroupsSummary<Problem> {
  const problems = all.filter(({ code }) => code !== "group-lost");
  const losses = all.filter(({ code }) => code === "group-lost").sort((a, b) => a.sinceMs - b.sinceMs);
  const views = reports.flatMap(({ groups }) => groups).filter(({ state }) => state !== "closed");
  const ids: string[] = [];
  const partitioned: LostGroupsSummary<Problem>["partitioned"][number][] = [];
  for (const id of new Set(losses.map(({ key }) => key))) {
    const reported = losses.filter(({ key }) => key === id);
    const known = views.filter((view) => view.id === id);
    if (known.some(({ isObserver, state }) => isObserver !== true || state === "online")) {
      partitioned.push({ id, from: reported.map(({ by }) => by.id) });
      continue;
    }
    const first = reported[0] as Problem;
    const name = knownName(id) ?? known[0]?.name;
    const label = (shortId: string): string => (name === undefined ? shortId : `\`${name}\``);
    ids.push(id);
    problems.push({ ...first, group: id, message: first.message.replace(UniqueId.short(id as UniqueId), label) });
  }
  return { ids, problems, partitioned };
}
