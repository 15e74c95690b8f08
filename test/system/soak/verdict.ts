/**
 * Compares each process's troughs in the second and the last quarter of a run. The first quarter is the warm-up.
 *
 * A busy group compacts its log every few minutes, but a quiet one only after hours, so even a trough rises with the quiet logs. The bound therefore
 * includes the entries that the logs have gained between the two troughs.
 */
import { NEVER_WHEN_HEALTHY, SYMPTOMS } from "../../sim/invariants/never-when-healthy.ts";
import { costOfEntries, GROWTH_MAX, type Measure, MIB, RSS_BYTES_MAX } from "./bounds.ts";
import type { Counts, ProcessSample, Sample } from "./sample.ts";

export const PROCESSES = ["member-0", "member-1", "member-2", "client", "backup"];
const MEASURES = Object.keys(GROWTH_MAX) as Measure[];
/** The first samples after a restart are no troughs, because the process is still connecting and loading code. */
const STARTUP_SAMPLES = 3;

export interface Comparison {
  readonly process: string;
  readonly measure: Measure;
  readonly early: number;
  readonly late: number;
  /** The highest `late` that passes. */
  readonly allowed: number;
  readonly peak: number;
}

export interface Verdict {
  readonly comparisons: readonly Comparison[];
  /** Requests, reminders and events of the whole run. */
  readonly counts: Readonly<Record<string, Counts>>;
  /** How often each log of `member-0` was shorter than in the previous sample, by group. */
  readonly compactions: Readonly<Record<string, number>>;
  /** Empty if the run has passed. */
  readonly problems: readonly string[];
}

export function verdictOf(samples: readonly Sample[]): Verdict {
  const end = samples.at(-1)?.seconds ?? 0;
  const quarter = (number: number): Sample[] =>
    samples.filter(({ seconds }) => Math.ceil((4 * seconds) / end) === number);
  const comparisons: Comparison[] = [];
  const problems: string[] = [];
  for (const process of PROCESSES) {
    const all = samplesOf(process, samples);
    const started = new Set(all.filter(({ pid }, at) => all[at - STARTUP_SAMPLES]?.pid === pid));
    const startedIn = (number: number) => samplesOf(process, quarter(number)).filter((one) => started.has(one));
    const [early, late] = [startedIn(2), startedIn(4)];
    if (early.length === 0 || late.length === 0) {
      problems.push(`${process} has too few samples`);
      continue;
    }
    for (const measure of MEASURES) {
      const peak = all.reduce((most, one) => Math.max(most, one[measure]), 0);
      comparisons.push({ process, measure, ...compareTroughs(measure, early, late), peak });
    }
  }
  for (const { process, measure, late, allowed, peak } of comparisons) {
    if (late > allowed) problems.push(`${process}: ${measure} grew beyond its bound`);
    if (measure === "rssBytes" && peak > RSS_BYTES_MAX)
      problems.push(`${process}: rssBytes exceeded ${RSS_BYTES_MAX / MIB} MiB`);
  }
  // A service that has stopped working does not grow either.
  const [halfway, counts] = [countsAfter(quarter(2)), countsAfter(samples)];
  for (const [name, { ok }] of Object.entries(counts))
    if (ok === halfway[name]?.ok) problems.push(`${name}: none succeeded in the second half`);
  for (const name of ["timers", "outcomes"]) {
    const overdue = counts[name]?.failed ?? 0;
    if (overdue > 0) problems.push(`${name}: ${overdue} never reached the state machine`);
  }
  const lost = samplesOf("client", samples).at(-1)?.lostRequests ?? 0;
  if (lost > 0) problems.push(`graceful restarts lost ${lost} of the client's requests: see client.log`);
  problems.push(...PROCESSES.flatMap((process) => falseProblemsOf(process, samples)));
  return { comparisons, counts, compactions: compactionsIn(samplesOf("member-0", samples)), problems };
}

function falseProblemsOf(process: string, samples: readonly Sample[]): string[] {
  const codes = new Set(samplesOf(process, samples).flatMap(({ problemCodes = [] }) => problemCodes));
  return [...new Set([...NEVER_WHEN_HEALTHY, ...SYMPTOMS])]
    .filter((code) => codes.has(code))
    .map((code) => `${process} reported \`${code}\`: see its log`);
}

function compactionsIn(samples: readonly ProcessSample[]): Record<string, number> {
  const countOf = (group: string): number => {
    const lengths = samples.map(({ logEntries }) => logEntries?.[group] ?? 0);
    return lengths.filter((length, at) => length < (lengths[at - 1] ?? 0)).length;
  };
  return Object.fromEntries(Object.keys(samples.at(-1)?.logEntries ?? {}).map((group) => [group, countOf(group)]));
}

function compareTroughs(measure: Measure, early: readonly ProcessSample[], late: readonly ProcessSample[]) {
  const [before, after] = [troughOf(measure, early), troughOf(measure, late)];
  let allowed = before[measure] + GROWTH_MAX[measure];
  for (const [group, entries] of Object.entries(after.logEntries ?? {})) {
    const gained = Math.max(0, entries - (before.logEntries?.[group] ?? 0));
    allowed += costOfEntries(group, gained)[measure] ?? 0;
  }
  return { early: before[measure], late: after[measure], allowed };
}

function troughOf(measure: Measure, samples: readonly ProcessSample[]): ProcessSample {
  // If compaction frees no buffers, the lowest sample is simply the first, whose long logs would excuse the leak.
  const candidates = measure === "bufferBytes" ? withShortestLogs(samples) : samples;
  return candidates.reduce((lowest, one) => (one[measure] < lowest[measure] ? one : lowest));
}

/** Returns a quarter of the samples, or more if they tie. */
function withShortestLogs(samples: readonly ProcessSample[]): ProcessSample[] {
  const logBytesOf = ({ logEntries = {} }: ProcessSample): number =>
    Object.entries(logEntries).reduce((sum, [group, count]) => sum + (costOfEntries(group, count).bufferBytes ?? 0), 0);
  const limit = samples.map(logBytesOf).sort((a, b) => a - b)[Math.floor(samples.length / 4)] ?? 0;
  return samples.filter((one) => logBytesOf(one) <= limit);
}

function samplesOf(process: string, samples: readonly Sample[]): ProcessSample[] {
  return samples.flatMap(({ processes }) => processes[process] ?? []);
}

function countsAfter(samples: readonly Sample[]): Record<string, Counts> {
  const { reminders } = samplesOf("member-0", samples).at(-1) ?? {};
  return { ...samplesOf("client", samples).at(-1)?.requests, ...reminders, ...samples.at(-1)?.events };
}
