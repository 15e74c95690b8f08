// The tables of calls, failovers and reconnections, for `mosaik status` and the dashboard.
import type { CallsSummary, GroupSummary, InstabilitySummary } from "../../inspection/index.ts";

export const CALL_COLUMNS = ["CALLS TO", "LAST MINUTE", "SLOWEST", "FAILED", "ERRORS"];
export const INSTABILITY_COLUMNS = ["UNSTABLE GROUP", "LAST 5 MINUTES"];

/** `--json` has all groups, nodes and links. */
const ROWS_MAX = 20;
const NODES_MAX = 3;
const LINES_MAX = 5;

type Row = readonly string[];

export type GroupCalls = CallsSummary & { readonly name: string };

function worstFirst(a: GroupCalls, b: GroupCalls): number {
  return b.failed - a.failed || (b.slowest?.ms ?? 0) - (a.slowest?.ms ?? 0);
}

/** One row for each group with calls. */
export function callRowsOf(groups: readonly GroupSummary[], order = worstFirst): readonly Row[] {
  const rows = groups
    .flatMap(({ name, calls }) => (calls === undefined ? [] : [{ name, ...calls }]))
    .sort(order)
    .map(({ name, count, slowest, failed, failures }) => [
      name,
      `${count}`,
      slowest === null ? "" : `${durationText(slowest.ms)} on ${slowest.node}`,
      `${failed}`,
      errorsText(failures),
    ]);
  return firstRows(rows);
}

/** Such as `group-offline: 10 on ada, 2 on bob; overloaded: 1 on ada`. */
function errorsText(failures: CallsSummary["failures"]): string {
  const textOf = (code: string): string => {
    const nodes = failures.filter((one) => one.code === code);
    const shown = nodes.slice(0, NODES_MAX).map(({ node, count }) => `${count} on ${node}`);
    const rest = nodes.slice(NODES_MAX).reduce((sum, { count }) => sum + count, 0);
    return `${code}: ${[...shown, ...(rest > 0 ? [`${rest} on other nodes`] : [])].join(", ")}`;
  };
  return [...new Set(failures.map(({ code }) => code))].map(textOf).join("; ");
}

export function instabilityRowsOf(groups: readonly GroupSummary[]): readonly Row[] {
  return firstRows(
    groups.flatMap(({ name, instability }) => (instability ? linesOf(instability).map((line) => [name, line]) : [])),
  );
}

function linesOf({ failovers, losses, reconnections }: InstabilitySummary): readonly string[] {
  return [
    ...(failovers === 0 ? [] : [failovers === 1 ? "1 failover" : `${failovers} failovers`]),
    ...losses.slice(0, LINES_MAX).map(lossText),
    ...reconnections
      .slice(0, LINES_MAX)
      .map(({ between, count }) => `${between.join(" ↔ ")} reconnected ${timesText(count)}`),
  ];
}

function lossText({ node, reason, count, blockedMs }: InstabilitySummary["losses"][number]): string {
  const lost = `${node} lost the leadership ${timesText(count)}`;
  if (reason === "blocked") return `${lost}, because its event loop was blocked for up to ${durationText(blockedMs)}`;
  return reason === "cut-off" ? `${lost}, because it lost contact with the majority` : lost;
}

function timesText(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

function durationText(ms: number): string {
  return ms < 1_000 ? `${ms} ms` : `${(ms / 1_000).toFixed(1)} s`;
}

function firstRows(rows: readonly Row[]): readonly Row[] {
  return rows.length > ROWS_MAX ? [...rows.slice(0, ROWS_MAX), [`and ${rows.length - ROWS_MAX} more`]] : rows;
}
