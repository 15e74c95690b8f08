import { UniqueId } from "../identity/index.ts";
import { checkAnyAnswered, finalFailureOf, membersIn, ReadError } from "./collection-reader.ts";
import { VisitError } from "./inspection-client.ts";
import { nodeNames } from "./node-names.ts";
import { BackupError, RemoteBackup, type RemoteBackupOptions } from "./remote-backup.ts";
import type { ReceivedReport, Surveyor } from "./survey.ts";

/** @param group - has no name if that is hidden */
export type GroupFilter = (group: { readonly id: string; readonly name?: string | undefined }) => boolean;

export interface BackupNode {
  readonly name: string;
  /** The caller closes it. */
  readonly backup: RemoteBackup;
  /** For a backup of all groups: those that only other nodes of the network have. */
  readonly otherGroups: readonly string[];
  /** For a backup of all groups: those that the node has closed since its report. */
  readonly closedGroups: readonly string[];
}

/**
 * Finds a node that has all wanted groups, and proves that this client may read each of them.
 *
 * @param only - undefined for all groups of the nodes at the configured addresses, or of the network if those have none
 * @throws ReadError, whose message is the group's name or short id if that group denies access; the reason of the
 * signal
 */
export async function chooseBackupNode(
  surveyor: Surveyor,
  only: UniqueId | undefined,
  { isExcepted, ...options }: RemoteBackupOptions & { readonly isExcepted?: GroupFilter },
): Promise<BackupNode> {
  const survey = await surveyor.poll();
  options.signal.throwIfAborted();
  checkAnyAnswered(survey);
  const reports = only === undefined ? survey.reports : membersIn(survey, only);
  const labels = groupsOf(reports);
  const addressed = groupsOf(reports.filter(({ id }) => surveyor.isAddressed(id)));
  const joined = only === undefined ? [...(addressed.size > 0 ? addressed : labels).keys()] : [only];
  if (joined.length === 0) throw new ReadError("not-read", "no node that answered has joined a group");
  const groups = reports.flatMap((report) => report.groups);
  const except = groups.filter((group) => isExcepted?.(group)).map(({ id }) => id);
  const wanted = joined.filter((id) => !except.includes(id));
  if (wanted.length === 0) throw new ReadError("not-read", "`--except` names every group");
  const otherGroups = [...labels].flatMap(([id, label]) =>
    only !== undefined || wanted.includes(id) || except.includes(id) ? [] : [label],
  );
  const nameOf = nodeNames(survey);
  const reasons: string[] = [];
  for (const { id } of rankNodes(surveyor, reports, wanted)) {
    let backup: RemoteBackup | undefined;
    try {
      const link = surveyor.visitOf(id);
      if (link === undefined) throw new VisitError("silent", "does not answer any more");
      backup = new RemoteBackup(link, options);
      const closedGroups = await proveAll(backup, wanted, labels);
      if (backup.groups.length === 0) throw new VisitError("silent", `has closed ${closedGroups.join(", ")}`);
      return { name: nameOf(id), backup, otherGroups, closedGroups };
    } catch (cause) {
      backup?.close();
      if (!(cause instanceof VisitError)) throw cause;
      reasons.push(`${nameOf(id)} ${cause.message}`);
    }
  }
  const spread = `no node has all of ${wanted.map((id) => labels.get(id)).join(", ")}: pass one node as \`--at\``;
  throw new ReadError("not-read", reasons.join("; ") || spread);
}

/** @returns the labels of the groups that the node has closed */
async function proveAll(
  backup: RemoteBackup,
  groups: readonly UniqueId[],
  labels: ReadonlyMap<UniqueId, string>,
): Promise<readonly string[]> {
  const closed: string[] = [];
  for (const group of groups) {
    const label = labels.get(group) ?? "";
    await backup.prove(group).catch((cause) => (isClosed(cause) ? closed.push(label) : throwFor(label, cause)));
  }
  return closed;
}

function isClosed(cause: unknown): boolean {
  return cause instanceof BackupError && cause.code === "no-group";
}

/** Maps each group of these nodes to its name, or to its short id if the name is hidden. */
function groupsOf(reports: readonly ReceivedReport[]): ReadonlyMap<UniqueId, string> {
  const groups = reports.flatMap((report) => report.groups);
  return new Map(groups.map(({ id, name }) => [id as UniqueId, name ?? UniqueId.short(id as UniqueId)]));
}

/**
 * Lists the nodes that have all these groups. Those with current data come first, and then voters and nodes with a
 * disk, which stay longest. Among equals, the addressed node wins, because the operator expects its unjoined stores in
 * the warning.
 */
function rankNodes(
  surveyor: Surveyor,
  reports: readonly ReceivedReport[],
  wanted: readonly string[],
): readonly ReceivedReport[] {
  return reports
    .flatMap((report) => {
      const groups = report.groups.filter(({ id }) => wanted.includes(id));
      const online = groups.filter(({ state }) => state === "online").length;
      const votes = groups.filter(({ voterIds }) => voterIds?.includes(report.id)).length;
      const disks = Number(report.diskFreeBytes !== undefined);
      const addressed = Number(surveyor.isAddressed(report.id));
      return groups.length === wanted.length ? [{ report, online, votes, disks, addressed }] : [];
    })
    .sort((a, b) => b.online - a.online || b.votes - a.votes || b.disks - a.disks || b.addressed - a.addressed)
    .map(({ report }) => report);
}

function throwFor(group: string, cause: unknown): never {
  const final = cause instanceof VisitError ? finalFailureOf(cause) : undefined;
  throw final === undefined ? cause : new ReadError(final, group);
}
