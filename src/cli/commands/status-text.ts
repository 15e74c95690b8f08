import type {
  AdmissionSummary,
  ClusterStatus,
  DatabaseSummary,
  GroupSummary,
  LockSummary,
  MembershipSummary,
  NodeSummary,
  QueueReport,
  ServiceSummary,
  StreamSummary,
} from "../../inspection/index.ts";
import { oneLine } from "../../terminal/text/index.ts";
import { admittedText, objectionTexts } from "./admission-text.ts";
import { CALL_COLUMNS, callRowsOf, INSTABILITY_COLUMNS, instabilityRowsOf } from "./symptom-text.ts";

/** Longer lines wrap, with an indent. */
const WIDTH = 100;
/** The latest events are shown. `--json` has all of them. */
const EVENTS_MAX = 12;
/** A cell with more nodes or groups shows their number. `--json` has all names. */
const NAMES_MAX = 3;
/** `--json` has all streams. */
const STREAMS_MAX = 20;
/** `--json` has all relayed and punched links. */
const LINKS_MAX = 10;
/** `--json` has more of the nodes that a version waits for. */
const AWAITED_MAX = 3;
/** `--json` has more of a group's commands, and more locks. */
const COMMANDS_MAX = 20;
const LOCKS_MAX = 20;
const STALL_COLUMNS = ["STALLED QUEUE", "FOR", "OLDEST RUNNING JOB", "WORKER", "RUNNING FOR"];
const LOCK_COLUMNS = ["LOCK", "KEY", "HOLDER", "HELD AT LEAST", "WAITING"];
const GROUP_COLUMNS = ["GROUP", "LEADER", "VOTERS", "LAG", "WRITES/S", "IN MEMORY ON", "VERSION"];
const SERVICE_COLUMNS = ["SERVICE", "SERVERS", "CALLS", "FAILED", "UNANSWERED", "IN FLIGHT", "QUEUED"];
const STREAM_COLUMNS = ["STREAM", "PRODUCERS", "CONSUMERS", "SENT", "MISSED"];
const NODE_COLUMNS = ["NODE", "ZONE", "ADDRESS", "UP", "MEMORY", "DISK FREE", "RELEASE", "ROLES"];
/** The most important role comes first. */
const ROLE_LABELS = ["unreachable", "leader", "voter", "learner", "observer", "member"] as const;
type RoleLabel = (typeof ROLE_LABELS)[number];
/** All states of a job. */
export const JOB_COLUMNS = ["waiting", "delayed", "blocked", "running", "done", "failed", "cancelled"] as const;
const MARK: Readonly<Record<ClusterStatus["problems"][number]["level"], string>> = {
  down: "✗",
  degraded: "!",
  advisory: "▲",
};

/** A node that stops takes its counts with it. */
export const SERVICE_TOTALS = "Totals cover only the servers and callers that are running.";

/** `isLastKnown` is that of its group. */
type ListedQueue = QueueReport & Pick<GroupSummary, "isLastKnown">;
type ListedLock = Omit<LockSummary, "collection"> & { readonly group: GroupSummary; readonly collection?: string };

/** Formats the output of `mosaik status`. Line breaks in text from nodes are escaped. */
export function statusText(network: string, clusterStatus: ClusterStatus, atMs: number): string {
  const {
    problems,
    notes,
    groups,
    services,
    streams,
    nodes,
    relayedLinks = [],
    punchedLinks = [],
    admissions = [],
    events,
  } = clusterStatus;
  const answered = nodes.filter(({ hasAnswered }) => hasAnswered).length;
  const parts = [`${network}: ${verdictText(clusterStatus)}   ${answered} of ${nodes.length} nodes answered`];
  const lines = problems.map(({ code, level, message, sinceMs }) =>
    wrapped(`${MARK[level]} ${message} (for ${lengthOf(atMs - sinceMs)}) [${code}]`),
  );
  if (lines.length > 0) parts.push(lines.join("\n"));
  if (notes.length > 0) parts.push(notes.map((note) => wrapped(`· ${note}`)).join("\n"));
  if (groups.length > 0) parts.push(groupTable(clusterStatus));
  const calls = callRowsOf(groups);
  if (calls.length > 0) parts.push(table([CALL_COLUMNS, ...calls]));
  const unstable = instabilityRowsOf(groups);
  if (unstable.length > 0) parts.push(table([INSTABILITY_COLUMNS, ...unstable]));
  if (databasesOf(groups).length > 0) parts.push(databaseTable(groups));
  const { queues, unlisted } = queuesOf(groups);
  if (queues.length > 0) parts.push(queueTable(queues) + (unlisted > 0 ? `\nand ${unlisted} smaller queues` : ""));
  if (queues.some(({ stall }) => stall !== undefined)) parts.push(stallTable(queues));
  if (groups.some((group) => lockWaitsOf(group) > 0)) parts.push(lockTable(groups, atMs));
  if (services.length > 0) parts.push(`${table([SERVICE_COLUMNS, ...services.map(serviceRow)])}\n${SERVICE_TOTALS}`);
  if (streams.length > 0) parts.push(streamTable(streams));
  if (nodes.length > 0) parts.push(nodeTable(clusterStatus, atMs));
  if (relayedLinks.length > 0) parts.push(linksText(["RELAYED LINK", "RELAY"], relayedLinks));
  if (punchedLinks.length > 0) parts.push(linksText(["PUNCHED LINK", "PATH"], punchedLinks));
  if (admissions.length > 0)
    parts.push(table([["NODE", "EXPIRES", "ADMITTED BY"], ...admissions.flatMap((one) => admissionRows(one, atMs))]));
  const past = events.slice(-EVENTS_MAX).map(({ atMs: then, message }) => [`${lengthOf(atMs - then)} ago`, message]);
  if (past.length > 0) parts.push(table([["WHEN", "EVENT"], ...past]));
  return parts.join("\n\n");
}

/** The verdict in a few words. A healthy network's advisory problems are counted next to it. */
export function verdictText({ verdict, summary, problems: { length } }: ClusterStatus): string {
  if (verdict !== "well" || length === 0) return summary;
  return `${summary}, but ${length === 1 ? "1 problem needs" : `${length} problems need`} attention`;
}

function groupTable({ groups }: ClusterStatus): string {
  const optional = [
    ["TIMERS", ...groups.map(({ timers }) => `${timers ?? ""}`)],
    ["REQUIRED COMMANDS", ...groups.map(commandsText)],
  ].filter(([, ...cells]) => cells.some((cell) => cell !== ""));
  const rows = [GROUP_COLUMNS, ...groups.map(groupRow)];
  const isInMemory = groups.some(({ inMemoryOn }) => inMemoryOn !== undefined);
  const shown = isInMemory ? rows : rows.map((row) => row.toSpliced(GROUP_COLUMNS.indexOf("IN MEMORY ON"), 1));
  return table(shown.map((row, at) => [...row, ...optional.map((column) => column[at] ?? "")]));
}

function commandsText(group: GroupSummary): string {
  const { version, collections, database, requiredCommands = [], requiredCommandCount = 0 } = group;
  if (version === undefined || collections !== null || database !== undefined) return "";
  const shown = requiredCommands.slice(0, COMMANDS_MAX);
  return (
    shown.join(", ") + (requiredCommandCount > shown.length ? ` and ${requiredCommandCount - shown.length} more` : "")
  );
}

function groupRow(group: GroupSummary): readonly string[] {
  const { name, takesWrites, cannotStore, leader, lag, perSecond, inMemoryOn } = group;
  const rate = perSecond === null ? "" : perSecond.toFixed(0);
  return [
    name,
    leader ?? (takesWrites || cannotStore ? "" : "none"),
    votersText(group),
    `${lag ?? ""}`,
    rate,
    inMemoryOn === undefined ? "" : namesText(inMemoryOn, "nodes"),
    versionText(group),
  ];
}

export function votersText({ isLost, voters, votersConnected, missing }: GroupSummary): string {
  if (voters === 0) return isLost ? "all unreachable" : "none yet";
  return `${votersConnected} of ${voters}${missing.length === 0 ? "" : `, missing ${missing.join(", ")}`}`;
}

function versionText({ version, pendingVersion }: GroupSummary): string {
  if (pendingVersion === undefined) return `${version ?? ""}`;
  const { version: next, waitsFor, inMs } = pendingVersion;
  if (inMs !== null) return `${version} (switches to ${next} in ${lengthOf(inMs)})`;
  if (waitsFor.length === 0) return `${version} (${next} is pending)`;
  const more = waitsFor.length > AWAITED_MAX ? " and others" : "";
  return `${version} (${next} waits for ${waitsFor.slice(0, AWAITED_MAX).join(", ")}${more})`;
}

/** The names of the groups that any of these problems concerns. */
export function groupsWithProblems(problems: ClusterStatus["problems"]): ReadonlySet<string> {
  return new Set(problems.flatMap(({ groups }) => groups));
}

export function databasesOf(groups: readonly GroupSummary[]): (DatabaseSummary & { readonly name: string })[] {
  return groups.flatMap(({ name, database }) => (database === undefined ? [] : [{ name, ...database }]));
}

/** The name of a row whose figures come from a group's state. */
function rowName(name: string, isLastKnown: boolean | undefined): string {
  return isLastKnown ? `${name} (last known)` : name;
}

function databaseTable(groups: readonly GroupSummary[]): string {
  const databases = databasesOf(groups);
  const titles = ["DATABASE", "SIZE", "LEAST DISK FREE", "COPYING TO"];
  const rows = [
    titles,
    ...databases.map((one) => [
      one.name,
      sizeOf(one.bytes),
      freeSpaceText(one.fullestVolume),
      one.copies.map(copyText).join(", "),
    ]),
  ];
  const hasVolumes = databases.some(({ fullestVolume }) => fullestVolume !== undefined);
  return table(hasVolumes ? rows : rows.map((row) => row.toSpliced(titles.indexOf("LEAST DISK FREE"), 1)));
}

/** Such as `12 MiB on bob`. */
export function freeSpaceText(volume: DatabaseSummary["fullestVolume"]): string {
  return volume === undefined ? "" : `${sizeOf(volume.freeBytes)} on ${volume.node}`;
}

/** The locks of all groups, most waiters first. A database's writer lock has no `collection`, and is there only while calls wait. */
export function locksOf(groups: readonly GroupSummary[], atMs: number): readonly ListedLock[] {
  return groups
    .flatMap((group): ListedLock[] => {
      const { collections, database } = group;
      if (database?.writerLock === undefined) return (collections?.locks ?? []).map((lock) => ({ ...lock, group }));
      const { holder, heldMs, waiting } = database.writerLock;
      return [
        {
          group,
          key: "writer lock",
          holder: holder ?? "unknown",
          holders: 1,
          token: 0,
          sinceMs: atMs - heldMs,
          waiting,
        },
      ];
    })
    .sort((a, b) => b.waiting - a.waiting || a.sinceMs - b.sinceMs || a.token - b.token);
}

/** Such as `bob (40% of 2.0 GiB)`. */
export function copyText({ node, bytes, totalBytes }: DatabaseSummary["copies"][number]): string {
  return `${node} (${Math.floor((100 * bytes) / Math.max(1, totalBytes))}% of ${sizeOf(totalBytes)})`;
}

/**
 * The queues of all groups, named GROUP/QUEUE, and how many more the nodes have left out. A last known queue has no
 * durations, because they would keep growing.
 */
export function queuesOf(groups: readonly GroupSummary[]): {
  readonly queues: readonly ListedQueue[];
  readonly unlisted: number;
} {
  const queues = groups.flatMap(({ name, collections, isLastKnown }) =>
    (collections?.queues ?? []).map((queue) => ({
      ...queue,
      name: `${name}/${queue.name}`,
      ...(isLastKnown && { isLastKnown, oldestWaitingMs: undefined, stall: undefined }),
    })),
  );
  const count = groups.reduce((sum, { collections }) => sum + (collections?.queueCount ?? 0), 0);
  return { queues, unlisted: count - queues.length };
}

export function queueTable(queues: readonly ListedQueue[]): string {
  const hasLag = queues.some(({ lag }) => lag !== undefined);
  const rows = queues.map(({ name, counts, workers, isPaused, oldestWaitingMs, lag, isLastKnown }) => [
    rowName(name, isLastKnown),
    `${workers === 0 ? "none" : workers}${isPaused ? ", paused" : ""}`,
    oldestWaitingMs === undefined ? "" : lengthOf(oldestWaitingMs),
    ...JOB_COLUMNS.map((state) => String(counts[state])),
    ...(hasLag ? [String(lag ?? "")] : []),
  ]);
  const titles = ["QUEUE", "WORKERS", "OLDEST", ...JOB_COLUMNS.map((state) => state.toUpperCase())];
  return table([hasLag ? [...titles, "LAG"] : titles, ...rows]);
}

function stallTable(queues: readonly QueueReport[]): string {
  const rows = queues.flatMap(({ name, stall }) => {
    if (stall === undefined) return [];
    const { lengthMs, job } = stall;
    return [[name, lengthOf(lengthMs), ...(job === undefined ? ["none"] : [job.id, job.worker, lengthOf(job.ageMs)])]];
  });
  return table([STALL_COLUMNS, ...rows]);
}

/** The locks with the most waiters. Nodes cut their lists too, but report the total of waiting calls. */
function lockTable(groups: readonly GroupSummary[], atMs: number): string {
  const locks = locksOf(groups, atMs)
    .filter(({ waiting }) => waiting > 0)
    .slice(0, LOCKS_MAX);
  const rows = locks.map(({ group, collection, key, holder, holders, sinceMs, waiting }) => [
    rowName(collection === undefined ? group.name : `${group.name}/${collection}`, group.isLastKnown),
    key ?? "",
    holders > 1 ? `${holder} and ${holders - 1} more` : holder,
    group.isLastKnown ? "" : lengthOf(atMs - sinceMs),
    `${waiting}`,
  ]);
  const total = groups.reduce((sum, group) => sum + lockWaitsOf(group), 0);
  const unlisted = total - locks.reduce((sum, { waiting }) => sum + waiting, 0);
  return table([LOCK_COLUMNS, ...rows]) + (unlisted > 0 ? `\nand ${unlisted} more waiting for other locks` : "");
}

function lockWaitsOf({ collections, database }: GroupSummary): number {
  return collections?.waiting ?? database?.writerLock?.waiting ?? 0;
}

function serviceRow({ name, servers, calls, failed, unanswered, inFlight, queued }: ServiceSummary): readonly string[] {
  return [name, namesText(servers, "nodes"), ...[calls, failed, unanswered, inFlight, queued].map(String)];
}

/** The streams that have missed the most values come first. */
function streamTable(streams: readonly StreamSummary[]): string {
  const rows = [...streams]
    .sort((a, b) => b.missed - a.missed)
    .slice(0, STREAMS_MAX)
    .map(({ name, producers, consumers, sent, missed }) => [
      name,
      namesText(producers, "nodes"),
      namesText(consumers, "nodes"),
      `${sent}`,
      `${missed}`,
    ]);
  const more = streams.length > rows.length ? [[`and ${streams.length - rows.length} more`]] : [];
  return table([STREAM_COLUMNS, ...rows, ...more]);
}

function namesText(names: readonly string[], plural: string): string {
  return names.length > NAMES_MAX ? `${names.length} ${plural}` : names.join(", ") || "none";
}

/** A node's address, with its part in relaying. */
export function addressText({ address, isRelay, via }: NodeSummary): string {
  return [address, isRelay && "(relay)", via && `via ${via}`].filter(Boolean).join(" ");
}

function linksText(
  heading: readonly string[],
  links: readonly { readonly between: readonly string[]; readonly relay?: string }[],
): string {
  const rows = links.slice(0, LINKS_MAX).map(({ between, relay = "direct" }) => [between.join(" ↔ "), relay]);
  const more = links.length > rows.length ? [[`and ${links.length - rows.length} more`]] : [];
  return table([heading, ...rows, ...more]);
}

export function roleLabel({ role, isObserver }: MembershipSummary): RoleLabel {
  const follows = isObserver ? "observer" : "learner";
  return ({ silent: "unreachable", leads: "leader", votes: "voter", follows, member: "member" } as const)[role];
}

/** A node's memberships by role. Each list has at least one. */
export function membershipsByRole({ groups }: NodeSummary): (readonly [MembershipSummary, ...MembershipSummary[]])[] {
  return ROLE_LABELS.flatMap((label) => {
    const [first, ...others] = groups.filter((one) => roleLabel(one) === label);
    return first === undefined ? [] : [[first, ...others] as const];
  });
}

/** Such as `leader: book; observer: bus, prices`. */
function rolesText(node: NodeSummary, groups: readonly GroupSummary[]): string {
  const nameOf = ({ id }: MembershipSummary): string => groups.find((group) => group.id === id)?.name ?? id;
  return membershipsByRole(node)
    .map((same) => `${roleLabel(same[0])}: ${namesText(same.map(nameOf), "groups")}`)
    .join("; ");
}

function nodeTable({ nodes, groups }: ClusterStatus, atMs: number): string {
  const hasTags = nodes.some(({ tags = [] }) => tags.length > 0);
  const rows = [
    hasTags ? [...NODE_COLUMNS, "TAGS"] : NODE_COLUMNS,
    ...nodes.map((node) => nodeRow(node, groups, atMs)),
  ];
  const hasZones = nodes.some(({ zone }) => zone !== undefined);
  return table(hasZones ? rows : rows.map((row) => row.toSpliced(NODE_COLUMNS.indexOf("ZONE"), 1)));
}

function nodeRow(node: NodeSummary, groups: readonly GroupSummary[], atMs: number): readonly string[] {
  const { name, hasAnswered, reason, heardMs, upMs, memoryBytes, diskFreeBytes, software, tags = [] } = node;
  const silence = heardMs === null ? (reason ?? "") : `unreachable for ${lengthOf(atMs - heardMs)}`;
  return [
    name,
    node.zone ?? "",
    addressText(node),
    hasAnswered ? lengthOf(upMs ?? 0) : silence,
    sizeOf(memoryBytes),
    sizeOf(diskFreeBytes),
    software ?? "",
    hasAnswered ? rolesText(node, groups) : "",
    tags.join(", "),
  ];
}

function admissionRows(admission: AdmissionSummary, atMs: number): readonly (readonly string[])[] {
  const { name, untilMs } = admission;
  const admitted = admittedText(admission);
  const texts = [
    ...(admitted === undefined ? [] : [admitted]),
    ...objectionTexts(admission).map((text) => `! ${text}`),
  ];
  return texts.map((text, at) => (at === 0 ? [name, endText(untilMs, atMs), text] : ["", "", text]));
}

/** The time until a ticket expires, such as `in 59 min` or `3 s ago`. Empty if it never expires. */
export function endText(endMs: number | null, atMs: number): string {
  if (endMs === null) return "";
  return endMs >= atMs ? `in ${lengthOf(endMs - atMs)}` : `${lengthOf(atMs - endMs)} ago`;
}

function wrapped(text: string): string {
  const lines = [""];
  for (const word of oneLine(text).split(" ")) {
    const line = lines.at(-1) ?? "";
    if (line.length + word.length < WIDTH) lines[lines.length - 1] = line === "" ? word : `${line} ${word}`;
    else lines.push(`  ${word}`);
  }
  return lines.join("\n");
}

export function table(texts: readonly (readonly string[])[]): string {
  const rows = texts.map((row) => row.map(oneLine));
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => (row[column] ?? "").length)));
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("   ")
        .trimEnd(),
    )
    .join("\n");
}

/** Formats a duration in the largest unit that fits at least twice, such as `90 s` or `2 min`. */
export function lengthOf(ms: number): string {
  const units = [
    ["d", 86_400_000],
    ["h", 3_600_000],
    ["min", 60_000],
  ] as const;
  const [unit, size] = units.find(([, length]) => ms >= 2 * length) ?? ["s", 1_000];
  return `${Math.max(unit === "s" ? 0 : 2, Math.floor(ms / size))} ${unit}`;
}

export function sizeOf(bytes: number | null): string {
  if (bytes === null) return "";
  if (bytes < 2 ** 20) return `${Math.ceil(bytes / 2 ** 10)} KiB`;
  return bytes < 2 ** 30 ? `${Math.ceil(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;
}
