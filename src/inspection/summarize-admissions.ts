import type { ReceivedReport } from "./survey.ts";

/** A node's admission status across the network. */
export interface AdmissionSummary {
  readonly id: string;
  readonly name: string;
  /**
   * What admits it, in the words of the validators. They quote tickets, so they may hold anything. Empty if no ticket
   * does.
   */
  readonly by: readonly string[];
  /** The earliest expiry of its admission on any node, by this host's wall clock. Null if it never expires. */
  readonly untilMs: number | null;
  /** False if the node has no `require`. Null if it did not answer. */
  readonly hasRule: boolean | null;
  /** The number of nodes with a rule that admit it. */
  readonly admittedAt: number;
  /** The nodes that do not admit it, by their reasons. */
  readonly objections: readonly ObjectionSummary[];
}

export interface ObjectionSummary {
  /** True if a validator cannot decide right now, false if the peer is rejected. */
  readonly isUndecided: boolean;
  readonly reason: string;
  readonly nodes: readonly string[];
}

/** A report, and how far this host's clock is ahead of the node's. */
type TimedReport = readonly [report: ReceivedReport, aheadMs: number];

/** Who is admitted by what, with the nodes that are not admitted first. Empty if no node has a rule. Pure. */
export function summarizeAdmissions(
  reported: readonly TimedReport[],
  nameOf: (id: string) => string,
): readonly AdmissionSummary[] {
  if (reported.every(([{ admission }]) => admission === undefined)) return [];
  const nodes = new Map<string, PeerAdmission>();
  const evaluated = (id: string): PeerAdmission => {
    const node = nodes.get(id) ?? { by: new Set(), ends: [], admittedAt: 0, objections: new Map(), hasRule: null };
    nodes.set(id, node);
    return node;
  };
  for (const [report, aheadMs] of reported) {
    evaluated(report.id).hasRule = report.admission !== undefined;
    for (const { id, admitted } of report.peers) {
      if (admitted === undefined) continue;
      const node = evaluated(id);
      node.admittedAt++;
      for (const text of admitted.by) node.by.add(text);
      if (admitted.untilMs !== undefined) node.ends.push(admitted.untilMs + aheadMs);
    }
    for (const { id, isUndecided, reason } of report.admission?.notAdmitted ?? []) {
      const { objections } = evaluated(id);
      const key = `${isUndecided} ${reason}`;
      const objecting = [...(objections.get(key)?.nodes ?? []), nameOf(report.id)].sort();
      objections.set(key, { isUndecided, reason, nodes: objecting });
    }
  }
  const all = [...nodes].map(([id, { by, ends, objections, ...others }]) => ({
    ...{ id, name: nameOf(id), by: [...by].sort(), untilMs: ends.length === 0 ? null : Math.min(...ends) },
    ...{ ...others, objections: [...objections.values()] },
  }));
  const rank = ({ objections }: AdmissionSummary): number => Number(objections.length === 0);
  return all.sort((a, b) => rank(a) - rank(b) || Number(a.name > b.name) - Number(a.name < b.name));
}

interface PeerAdmission {
  readonly by: Set<string>;
  readonly ends: number[];
  readonly objections: Map<string, ObjectionSummary>;
  admittedAt: number;
  hasRule: boolean | null;
}
