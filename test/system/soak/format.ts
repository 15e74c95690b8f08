import { MIB } from "./bounds.ts";
import type { Sample } from "./sample.ts";
import type { Verdict } from "./verdict.ts";

const inMib = (bytes: number): string => (bytes / MIB).toFixed(1);
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Shows the load, and the member that runs throughout. */
export function formatSample({ seconds, processes: { client, "member-0": member } }: Sample): string {
  if (client === undefined || member === undefined) return `${seconds} s: a process did not answer in time`;
  const requests = Object.values(client.requests ?? {});
  return [
    `${seconds} s: ${sum(requests.map(({ ok }) => ok))} ok, ${sum(requests.map(({ failed }) => failed))} failed`,
    `p50 ${client.latencyMs?.p50.toFixed()}, p99 ${client.latencyMs?.p99.toFixed()} ms`,
    `pid ${member.pid}: heap ${inMib(member.heapBytes)}, buffers ${inMib(member.bufferBytes)}, RSS ${inMib(member.rssBytes)}, disk ${inMib(member.diskBytes)} MiB`,
    `${member.descriptors} descriptors, ${sum(Object.values(member.logEntries ?? {}))} log entries`,
  ].join("; ");
}

export function formatVerdict({ comparisons, counts, compactions, problems }: Verdict): string {
  const row = (title: string, cells: readonly string[]): string =>
    title.padEnd(24) + cells.map((cell) => cell.padStart(14)).join("");
  return [
    row("", ["early trough", "late trough", "allowed", "peak"]),
    ...comparisons.map(({ process, measure, early, late, allowed, peak }) =>
      row(
        `${process} ${measure}`,
        [early, late, allowed, peak].map((value) => (measure.endsWith("Bytes") ? `${inMib(value)} MiB` : `${value}`)),
      ),
    ),
    row("", ["ok", "failed"]),
    ...Object.entries(counts).map(([name, { ok, failed }]) => row(name, [`${ok}`, `${failed}`])),
    row("", ["compactions"]),
    ...Object.entries(compactions).map(([group, count]) => row(group, [`${count}`])),
    ...(Math.max(...Object.values(compactions)) < 2
      ? ["warning: too few compactions to show that they free memory, so run for longer"]
      : []),
    ...problems,
    problems.length === 0 ? "passed" : "FAILED",
  ].join("\n");
}
