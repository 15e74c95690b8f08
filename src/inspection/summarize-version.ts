import type { GroupReport } from "./node-report-schema.ts";

export interface VersionSummary {
  /** The state machine version that the group uses. Missing if the group is hidden or has not formed. */
  readonly version?: number;
  /** The commands that a build must have, out of `requiredCommandCount`. Both are missing without `version`. */
  readonly requiredCommands?: readonly string[];
  readonly requiredCommandCount?: number;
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
  const current = { version, ...requiredCommandsOf(views, version) };
  if (leader?.version === undefined) {
    const next = views.map((view) => view.pendingVersion?.version ?? 0).find((pending) => pending > version);
    return next === undefined ? current : { ...current, pendingVersion: { version: next, waitsFor: [], inMs: null } };
  }
  if (leader.pendingVersion === undefined) return current;
  const { version: next, waitsFor, inMs = null } = leader.pendingVersion;
  return { ...current, pendingVersion: { version: next, waitsFor: waitsFor.map(nameOf).sort(), inMs } };
}

/** The list only grows within a version, so the longest one is the latest. */
function requiredCommandsOf(views: readonly GroupReport[], version: number): VersionSummary {
  const lists = views.flatMap(({ version: own, requiredCommands, requiredCommandCount = 0 }) =>
    own === version && requiredCommands !== undefined ? [{ requiredCommands, requiredCommandCount }] : [],
  );
  return lists.sort((a, b) => b.requiredCommandCount - a.requiredCommandCount)[0] ?? {};
}
