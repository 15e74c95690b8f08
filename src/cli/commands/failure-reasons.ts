// The counts by reason that a bulk retry prints.
import { jsonText, shellWord } from "../../terminal/index.ts";
import { table } from "./status-text.ts";

/** A `Rejection` may have a different reason for each job. */
const REASONS_MAX = 20;

export interface ReasonCounts {
  /** The most frequent reasons, in that order. */
  readonly reasons: readonly { readonly reason: string; readonly count: number; readonly isRejection: boolean }[];
  /** The jobs whose reason is too rare to be in `reasons`. */
  readonly unlisted: number;
  /** The jobs that a `Rejection` has ended, including unlisted ones. */
  readonly rejected: number;
}

export function countReasons(
  jobs: readonly { readonly reason: string; readonly isRejection: boolean }[],
): ReasonCounts {
  const counts = new Map<string, { reason: string; count: number; isRejection: boolean }>();
  for (const { reason, isRejection } of jobs) {
    const key = `${isRejection} ${reason}`;
    counts.set(key, { reason, count: (counts.get(key)?.count ?? 0) + 1, isRejection });
  }
  const listed = [...counts.values()].sort((a, b) => b.count - a.count).slice(0, REASONS_MAX);
  return {
    reasons: listed,
    unlisted: listed.reduce((left, { count }) => left - count, jobs.length),
    rejected: jobs.filter(({ isRejection }) => isRejection).length,
  };
}

export function reasonLines({ reasons, unlisted, rejected }: ReasonCounts): readonly string[] {
  if (reasons.length === 0) return [];
  // The reason comes last because it may be long.
  const rows = reasons.map(({ reason, count, isRejection }) => [
    String(count),
    isRejection ? "yes" : "no",
    quoted(reason),
  ]);
  const lines = [table([["JOBS", "REJECTED", "REASON"], ...rows])];
  if (unlisted > 0) lines.push(`and ${unlisted} with rarer reasons`);
  if (rejected > 0) lines.push(`a \`Rejection\` had ended ${rejected} of them`);
  return lines;
}

/**
 * @param unmatched - the values of `--reason` that no failed job has
 * @param existing - the counts of all failed jobs
 */
export function unmatchedLines(unmatched: readonly string[], existing: ReasonCounts): readonly string[] {
  if (unmatched.length === 0) return [];
  if (existing.reasons.length === 0) return ["the queue has no failed jobs"];
  const options = unmatched.map((reason) => `--reason ${quoted(reason)}`).join(" or ");
  const hint = unmatched.some((reason) => reason.includes(",")) ? ": to pass several reasons, repeat the option" : "";
  const listed = existing.reasons.map(({ reason }) => quoted(reason)).join(", ");
  return [
    `no failed job matches ${options}${hint}`,
    `reasons of the failed jobs: ${listed}${existing.unlisted > 0 ? ", and rarer ones" : ""}`,
  ];
}

/** Quotes a reason as `--reason` needs it. */
function quoted(reason: string): string {
  return shellWord(reason) ?? jsonText(reason);
}
