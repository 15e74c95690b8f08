import type { GroupReport, NodeReport } from "./node-report-schema.ts";

/** The calls that ended in the last minute. */
export interface CallsSummary {
  readonly count: number;
  readonly failed: number;
  /** The most frequent first. */
  readonly failures: readonly { readonly code: string; readonly node: string; readonly count: number }[];
  /** Calls that are meant to wait do not count. Null if there were only such calls. */
  readonly slowest: { readonly ms: number; readonly node: string } | null;
}

export interface InstabilitySummary {
  /** Elections that were not leadership transfers. */
  readonly failovers: number;
  /** What the former leaders know. The reason is `blocked`, `cut-off` or `unknown`. `blockedMs` is the longest block. */
  readonly losses: readonly {
    readonly node: string;
    readonly reason: string;
    readonly count: number;
    readonly blockedMs: number;
  }[];
  /** The pairs of members whose connection broke and came back, the most frequent first. */
  readonly reconnections: readonly { readonly between: readonly string[]; readonly count: number }[];
}

/** A member's report of the group, with the name of its node. */
type NamedView = { readonly node: string; readonly view: Pick<GroupReport, "calls" | "instability"> };

export function summarizeSymptoms(
  views: readonly NamedView[],
  nameOf: (id: string) => string,
): { readonly calls?: CallsSummary; readonly instability?: InstabilitySummary } {
  const sorted = views.toSorted((a, b) => (a.node < b.node ? -1 : 1));
  const [calls, instability] = [summarizeCalls(sorted), summarizeInstability(sorted, nameOf)];
  return { ...(calls && { calls }), ...(instability && { instability }) };
}

function summarizeCalls(views: readonly NamedView[]): CallsSummary | undefined {
  const reports = views.flatMap(({ node, view: { calls } }) => (calls === undefined ? [] : [{ node, ...calls }]));
  const [slowest] = reports.toSorted((a, b) => b.slowestMs - a.slowestMs);
  if (slowest === undefined) return undefined;
  const failures = reports.flatMap(({ node, failures }) => failures.map(({ code, count }) => ({ code, node, count })));
  return {
    count: totalOf(reports),
    failed: totalOf(failures),
    failures: failures.sort(mostFrequentFirst),
    slowest: slowest.slowestMs === 0 ? null : { ms: slowest.slowestMs, node: slowest.node },
  };
}

function summarizeInstability(
  views: readonly NamedView[],
  nameOf: (id: string) => string,
): InstabilitySummary | undefined {
  const reports = views.flatMap(({ node, view: { instability } }) => (instability ? [{ node, ...instability }] : []));
  if (reports.length === 0) return undefined;
  // Both ends report a link, and one may have noticed more breaks.
  const links = new Map<string, InstabilitySummary["reconnections"][number]>();
  for (const { node, reconnections } of reports) {
    for (const { peer, count } of reconnections) {
      const between = [node, nameOf(peer)].sort();
      const key = JSON.stringify(between);
      if (count > (links.get(key)?.count ?? 0)) links.set(key, { between, count });
    }
  }
  return {
    failovers: Math.max(...reports.map(({ failovers }) => failovers)),
    losses: reports.flatMap(({ node, losses }) => losses.map((loss) => ({ node, ...loss }))).sort(mostFrequentFirst),
    reconnections: [...links.values()].sort(mostFrequentFirst),
  };
}

/** As in the alert `MosaikBackupsMissed`. */
const BACKUPS_MISSED = { intervals: 10, msMin: 120_000 } as const;

/** A note if a group's continuous backup has stopped. No node can report that, because any member may serve the next one. */
export function missedBackupNotes(
  group: string,
  views: readonly { readonly by: Pick<NodeReport, "upMs">; readonly view: Pick<GroupReport, "backup"> }[],
): readonly string[] {
  const intervalMs = Math.max(0, ...views.map(({ view }) => view.backup?.intervalMs ?? 0));
  // A member forgets its backups when it restarts.
  const ageMs = Math.min(...views.map(({ by, view }) => view.backup?.ageMs ?? by.upMs));
  if (intervalMs === 0 || ageMs <= Math.max(BACKUPS_MISSED.intervals * intervalMs, BACKUPS_MISSED.msMin)) return [];
  const text = `no member that answered has served a continuous backup of group \`${group}\` for ${Math.floor(ageMs / 60_000)} min`;
  return [`${text}: check that \`mosaik backup --every\` is running, and read its log`];
}

type Counted = { readonly count: number };

function totalOf(items: readonly Counted[]): number {
  return items.reduce((sum, { count }) => sum + count, 0);
}

function mostFrequentFirst(a: Counted, b: Counted): number {
  return b.count - a.count;
}
