import type { GroupReport } from "./node-report-schema.ts";

export interface VersionSummary {
  /**
   * The state machine version that the group uses. Missing if the group is hidden or has not formed, or if all nodes
   * are older than 0.7.0.
   */
  readonly version?: number;
  /** Only while some member has a newer version. */
  readonly pendingVersion?: {
    readonly version: number;
    /** The names of the nodes that must be upgraded or come back first. */
    readonly waitsFor: readonly string[];
    /** The time until the switch. Null while the group waits for a node, or if no leader has reported it. */
    readonly inMs: number | null;
  };
}

/**
 * Merges the members' reports of a group's version.
 *
 * @param leader - the leader's report, if it answered
 */
export function summarizeVersion(
  views: readonly GroupReport[],
  leader: GroupReport | undefined,
  nameOf: (id: string) => string,
): VersionSummary {
  const version = leader?.version ?? Math.max(0, ...views.map((view) => view.version ?? 0));
  if (version === 0) return {};
  if (leader?.version === undefined) {
    const next = views.map((view) => view.pendingVersion?.version ?? 0).find((pending) => pending > version);
    return next === undefined ? { version } : { version, pendingVersion: { version: next, waitsFor: [], inMs: null } };
  }
  if (leader.pendingVersion === undefined) return { version };
  const { version: next, waitsFor, inMs = null } = leader.pendingVersion;
  return { version, pendingVersion: { version: next, waitsFor: waitsFor.map(nameOf).sort(), inMs } };
}
