import type { Crash } from "../node-process.ts";

/** A run with fewer kills of either kind shows too little. */
const KILLS_MIN = 3;

export interface JobFindings {
  /** The jobs whose `add` was acknowledged. They are numbered from 0. */
  readonly count: number;
  /** The number of a job, for each start of a handler. */
  readonly starts: readonly number[];
  /** For each member, how often `finish` has committed for each job. */
  readonly finishes: readonly (readonly number[])[];
  /** `kill-worker` counts only followers that were running jobs. */
  readonly faults: Readonly<Record<"kill-leader" | "kill-worker" | "kill-all", number>>;
  readonly crashes: readonly Crash[];
  readonly stalls: readonly string[];
}

/** The summary has the fields of every torture run, and `jobs`. */
export function judgeJobs({ count, starts, finishes, faults, crashes, stalls }: JobFindings) {
  const runs = new Array<number>(count).fill(0);
  for (const number of starts) runs[number] = (runs[number] ?? 0) + 1;
  const [first = []] = finishes;
  const jobs = {
    added: count,
    lost: runs.filter((times, number) => times === 0 || (first[number] ?? 0) === 0).length,
    finishedTwice: first.filter((times) => times > 1).length,
    ranTwice: runs.filter((times) => times > 1).length,
  };
  const replicasEqual = finishes.every((other) => other.join() === first.join());
  const wrong = [
    ...(jobs.lost > 0 ? [`${jobs.lost} jobs never ran, or never finished`] : []),
    ...(jobs.finishedTwice > 0 ? [`\`finish\` committed more than once for ${jobs.finishedTwice} jobs`] : []),
    ...(replicasEqual ? [] : ["the members differ in which jobs have finished"]),
    ...crashes.map(({ member, status }) => `member ${member} failed: ${status}`),
    ...stalls,
  ];
  const isThin = Math.min(faults["kill-leader"], faults["kill-worker"]) < KILLS_MIN;
  const summary = {
    type: "summary",
    operations: { ok: count - jobs.lost, fail: jobs.lost, unknown: 0 },
    faults: { kill: faults["kill-leader"] + faults["kill-worker"], ...faults },
    leftOut: [],
    replicasEqual,
    checker: jobs.lost + jobs.finishedTwice > 0 ? "violation" : "ok",
    fsyncs: null,
    jobs,
  };
  const thin = isThin ? [`fewer than ${KILLS_MIN} leaders or busy workers were killed: use more jobs`] : [];
  return { summary, problems: [...wrong, ...thin], exitCode: wrong.length > 0 ? 1 : isThin ? 3 : 0 };
}
