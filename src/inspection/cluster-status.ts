import { problemKind } from "../env/index.ts";
import { pairText } from "../groups/index.ts";
import { UniqueId } from "../identity/index.ts";
import type { ReportedEvent } from "./event-schema.ts";
import { nodeNames, withDisplayNames } from "./node-names.ts";
import type { GroupReport, NodeReport, ReportedProblem } from "./node-report-schema.ts";
import { mergeOutdatedObservers } from "./outdated-observers.ts";
import { type AdmissionSummary, summarizeAdmissions } from "./summarize-admissions.ts";
import { type CollectionsSummary, summarizeCollections } from "./summarize-collections.ts";
import { type DatabaseSummary, summarizeDatabase } from "./summarize-database.ts";
import { type RelayedLinkSummary, summarizeLinks } from "./summarize-links.ts";
import { summarizeLostGroups } from "./summarize-lost-groups.ts";
import { type RotationSummary, summarizeRotation } from "./summarize-secret-rotation.ts";
import { type ServiceSummary, summarizeServices } from "./summarize-services.ts";
import { type StreamSummary, summarizeStreams } from "./summarize-streams.ts";
import {
  type CallsSummary,
  type InstabilitySummary,
  missedBackupNotes,
  summarizeSymptoms,
} from "./summarize-symptoms.ts";
import { summarizeVersion, type VersionSummary } from "./summarize-version.ts";
import { aheadMs, type ReceivedReport, type Survey, type Unasked } from "./survey.ts";

/** `down`: a group cannot accept writes. `degraded`: something needs attention. `unknown`: no node could be queried. */
export type NetworkVerdict = "well" | "degraded" | "down" | "unknown";

/** A network, as all nodes that answered see it together. Plain JSON. */
export interface ClusterStatus {
  readonly verdict: NetworkVerdict;
  /** The verdict in a few words. */
  readonly summary: string;
  /** Problems that need attention, worst first. If the verdict is `well`, all of them are advisory. */
  readonly problems: readonly ProblemSummary[];
  /** Information and advice that do not affect the verdict. */
  readonly notes: readonly string[];
  readonly groups: readonly GroupSummary[];
  readonly nodes: readonly NodeSummary[];
  /** Undefined if no link between these nodes is relayed. */
  readonly relayedLinks?: readonly RelayedLinkSummary[] | undefined;
  /** The pairs of nodes that have a direct connection through their NATs. Undefined if there are none. */
  readonly punchedLinks?: readonly Pick<RelayedLinkSummary, "between">[] | undefined;
  /** Who is admitted by what. Undefined if no node has `require`, or if the status covers one group. */
  readonly admissions?: readonly AdmissionSummary[] | undefined;
  /** Undefined unless the secret is being rotated. Its message is the first of the notes. */
  readonly rotation?: RotationSummary | undefined;
  /** Streams that any node produces or consumes, by their names. Empty if the status covers one group. */
  readonly streams: readonly StreamSummary[];
  /** Services that any node serves or calls, by their names. Empty if the status covers one group. */
  readonly services: readonly ServiceSummary[];
  /** What happened, the oldest first. Empty unless nodes were asked for it. */
  readonly events: readonly EventSummary[];
}

export interface EventSummary {
  /** By this host's wall clock. */
  readonly atMs: number;
  /** `began` and `over` are about the problem `code`, `leader` is a new leader. */
  readonly type: string;
  readonly code: string | null;
  readonly message: string;
  /** The name of the group concerned, or null. */
  readonly group: string | null;
}

export interface ProblemSummary {
  /** As in `status().problems` of a node. */
  readonly code: string;
  /** An `advisory` problem, such as a failing service, does not change the verdict. */
  readonly level: "down" | "degraded" | "advisory";
  /** What is wrong, and what to do. */
  readonly message: string;
  /** By this host's wall clock. */
  readonly sinceMs: number;
  /** Names of the groups concerned. */
  readonly groups: readonly string[];
  /** Only for `queue-failing`, unless its group is hidden: the queue's name. */
  readonly queue?: string;
}

export interface GroupSummary extends Pick<GroupReport, "id" | "voters" | "votersConnected">, VersionSummary {
  /** The short id if the group is hidden from this client, or if no node that answered knows its name. */
  readonly name: string;
  readonly takesWrites: boolean;
  /** Only if the group has a leader, but takes no writes because too many voters' disks are full or stuck. */
  readonly cannotStore?: true;
  /** Only if all members are dead or frozen. `voters` is then 0, unless an observer answered. */
  readonly isLost?: true;
  /**
   * Only if the group accepts no writes, or no member that answered has caught up with it. Its state may then be out of
   * date: for example, it still has the workers and locks of nodes that have died.
   */
  readonly isLastKnown?: true;
  /** The group has no leader, and enough voters for one. It takes about a second. */
  readonly isElecting: boolean;
  /** The leader's name. Null if there is no leader, or if the group is hidden. */
  readonly leader: string | null;
  /** Names of the unreachable voters. */
  readonly missing: readonly string[];
  /** Log entries that the slowest reachable voter is missing. Null if no leader answered. */
  readonly lag: number | null;
  /** Commands applied so far. */
  readonly position: number | null;
  readonly perSecond: number | null;
  /** The application's calls in the last minute. Missing if no node has reported any. */
  readonly calls?: CallsSummary;
  /** Failovers and reconnections in the last five minutes. Missing if there were none. */
  readonly instability?: InstabilitySummary;
  /** Null if the group runs a custom state machine or is hidden. */
  readonly collections: CollectionsSummary | null;
  /** Only for a SQLite database, unless it is hidden. */
  readonly database?: DatabaseSummary;
  /** The timers that are set. Only for a state machine with `onTimer`, unless it is hidden. */
  readonly timers?: number;
  /** Names of the members that keep the group in memory, without observers. Missing if none has reported that. */
  readonly inMemoryOn?: readonly string[];
}

export interface NodeSummary {
  /** Null for an address where no node proved its id. */
  readonly id: string | null;
  readonly name: string;
  readonly address: string | null;
  /** Only on a node that relays. */
  readonly isRelay?: true;
  /** The name of the relay through which the node was queried. Missing if it answered directly, or not at all. */
  readonly via?: string;
  readonly hasAnswered: boolean;
  /** Why there is no answer. Null if there is one. */
  readonly reason: string | null;
  /** When any node last heard from it. Null if unknown. */
  readonly heardMs: number | null;
  readonly upMs: number | null;
  readonly memoryBytes: number | null;
  readonly diskFreeBytes: number | null;
  /** The version of mosaik. */
  readonly software: string | null;
  /** Missing if the node did not answer. */
  readonly tags?: readonly string[];
  /** Missing if the node has no zone, or did not answer. */
  readonly zone?: string;
  /** The groups that it is in, in the order of `ClusterStatus.groups`. */
  readonly groups: readonly MembershipSummary[];
}

export interface MembershipSummary {
  /** The id of the group. */
  readonly id: string;
  readonly role: RoleSummary;
  /** Only with the role `follows`: true for an observer, false for a learner. */
  readonly isObserver?: boolean;
}

/**
 * A node's role in a group. `silent`: a voter that the leader cannot reach. `member`: the group is hidden, and so is
 * the role.
 */
export type RoleSummary = "leads" | "votes" | "follows" | "silent" | "member";

/** A problem and the node that reported it, with times on this host's clock. */
interface NodeProblem extends ReportedProblem {
  readonly by: NodeReport;
  readonly isAdvisory: boolean;
}

const LEVELS_WORST_FIRST: readonly ProblemSummary["level"][] = ["down", "degraded", "advisory"];

/** Overrides an observer's view, which counts voters as connected until discovery drops them. */
const LOST = { isLost: true, isElecting: false, votersConnected: 0 } as const;

/** Nodes notice one event at different times. */
const SAME_EVENT_MS = 15_000;
const EVENTS_MAX = 256;
/** Once no node answers, those are listed that stopped within this time before the last one. */
const LAST_NODES_MS = 15 * 60_000;

/**
 * Merges the reports of all nodes into one status. Pure.
 *
 * @param only - restricts the status to this group and its nodes
 */
export function clusterStatusOf(survey: Survey, only?: { readonly id: string; readonly name: string }): ClusterStatus {
  const names = new Names(survey);
  if (survey.reports.length === 0) {
    return {
      verdict: "unknown",
      summary: "no node could be queried",
      problems: [],
      notes: [],
      groups: [],
      nodes: lastKnownNodes(survey, names),
      streams: [],
      services: [],
      events: eventsOf(survey, [], names, () => true),
    };
  }
  const knownName = (id: string): string | undefined =>
    id === only?.id ? only.name : survey.remembered?.groups.get(id);
  const lostGroups = summarizeLostGroups(mergeOutdatedObservers(reportedBy(survey)), survey.reports, knownName);
  const views = viewsOf(survey.reports, lostGroups.ids).filter(([id]) => only === undefined || id === only.id);
  const all = preferReplacedVoters(preferRestoringNode(lostGroups.problems)).filter(
    ({ group }) => only === undefined || group === only.id,
  );
  const groups = views
    .map(([id, members]) => groupOf(id, members, names, knownName(id)))
    .map((group): GroupSummary => (lostGroups.ids.includes(group.id) ? { ...group, ...LOST } : group));
  const lost = lostVoters(survey);
  // The bootstrap address of a lost voter would report the same failure again.
  const isDistinct = ({ code, key = "" }: Partial<Pick<ReportedEvent, "code" | "key">>): boolean =>
    code !== "no-bootstrap" || !lost.addresses.has(key);
  const { problems, notes } = sortOut(all.filter(isDistinct), groups, names);
  const pairs = groups.filter(({ takesWrites }, at) => takesWrites && mostCredible(views[at]?.[1] ?? [])?.view.isPair);
  notes.push(...pairs.map(({ name, voters }) => pairText(name, voters)));
  notes.push(...groups.flatMap(({ name }, at) => missedBackupNotes(name, views[at]?.[1] ?? [])));
  notes.push(...lostGroups.partitioned.flatMap(({ id, from }) => partitionNote(id, from.map(names.of), groups)));
  const isDown = groups.some(({ takesWrites }) => !takesWrites);
  const verdict = isDown ? "down" : problems.some(({ level }) => level !== "advisory") ? "degraded" : "well";
  const members = new Set(
    views.flatMap(([, reports]) => reports.flatMap(({ by, view }) => [by.id, ...(view.voterIds ?? [])])),
  );
  const nodes = nodesOf(survey, names)
    .filter(({ id }) => only === undefined || (id !== null && members.has(id)))
    .map((node) => ({ ...node, groups: rolesOf(node, views, groups) }));
  const links = summarizeLinks(survey.reports, names.of, (id) => only === undefined || members.has(id));
  const rotation = summarizeRotation(survey, names.of);
  const reported = survey.reports.map((report) => [report, aheadMs(report)] as const);
  const admissions = only === undefined ? summarizeAdmissions(reported, names.of) : [];
  return {
    verdict,
    summary: summaryOf(verdict, groups),
    problems,
    notes: [...(rotation === null ? [] : [rotation.message]), ...notes, ...notesOfUnasked(survey, nodes, lost.ids)],
    groups,
    nodes,
    ...links,
    ...(admissions.length === 0 ? {} : { admissions }),
    ...(rotation === null ? {} : { rotation }),
    streams: only === undefined ? summarizeStreams(survey.reports, names.of) : [],
    services: only === undefined ? summarizeServices(survey.reports, names.of) : [],
    events: eventsOf(survey, groups, names, isDistinct).filter(
      ({ group }) => only === undefined || group === only.name,
    ),
  };
}

type View = { readonly by: ReceivedReport; readonly view: GroupReport };

/**
 * All members' views of each group, sorted by group name. Closed members are skipped.
 *
 * @param lost - listed even without a view
 */
function viewsOf(
  reports: readonly ReceivedReport[],
  lost: readonly string[] = [],
): readonly (readonly [id: string, views: readonly View[]])[] {
  const groups = new Map<string, View[]>(lost.map((id) => [id, []]));
  for (const by of reports) {
    for (const view of by.groups) {
      if (view.state === "closed") continue;
      const views = groups.get(view.id) ?? [];
      groups.set(view.id, [...views, { by, view }]);
    }
  }
  return [...groups].sort(([a, ones], [b, twos]) => compare(nameIn(ones) ?? a, nameIn(twos) ?? b));
}

/** Only some members may show a hidden group, for example during an upgrade or a change of its rule. */
function nameIn(views: readonly View[]): string | undefined {
  return views.find(({ view }) => view.name !== undefined)?.view.name;
}

/**
 * Prefers the leader's view, then that of the member connected to the most voters, then one that is not hidden, then the
 * most recent one.
 */
function mostCredible(views: readonly View[]): View | undefined {
  const rank = ({ view }: View): number =>
    (view.state === "online" ? 1_000 : 0) + view.votersConnected + (view.name === undefined ? 0 : 0.5);
  const order = (a: View, b: View): number => rank(b) - rank(a) || (b.view.position ?? 0) - (a.view.position ?? 0);
  return leaderAmong(onlineAmong(views)) ?? views.toSorted(order)[0];
}

function groupOf(id: string, views: readonly View[], names: Names, knownName: string | undefined): GroupSummary {
  const online = onlineAmong(views);
  const leading = leaderAmong(online);
  const best = mostCredible(views);
  const { voters = 0, votersConnected = 0, leader } = best?.view ?? {};
  const hasMajority = votersConnected * 2 > voters;
  const hasLeader = online.length > 0 || views.some(({ view }) => view.isCatchingUp === true);
  // A leader without a majority steps down a moment later.
  const isLed = hasLeader && (leading === undefined || hasMajority);
  const unable = best === undefined ? 0 : views.filter((one) => cannotStore(one, best.view)).length;
  const takesWrites = isLed && (unable === 0 || (votersConnected - unable) * 2 > voters);
  const database = summarizeDatabase(
    views.map(({ by, view }) => ({ id: by.id, database: view.database, diskFreeBytes: by.diskFreeBytes })),
    leading?.by.id,
    names.of,
  );
  const inMemoryOn = views.flatMap(({ by, view }) => (view.isInMemory ? [names.of(by.id)] : [])).sort();
  return {
    id,
    name: nameIn(views) ?? knownName ?? UniqueId.short(id as UniqueId),
    takesWrites,
    ...(isLed && !takesWrites && { cannotStore: true }),
    ...((!takesWrites || online.length === 0) && { isLastKnown: true }),
    isElecting: !isLed && hasMajority,
    leader: !isLed || leader === undefined ? null : names.of(leader),
    voters,
    votersConnected,
    missing: (best?.view.missingIds ?? []).map((voter) => names.of(voter)).sort(),
    lag: leading?.view.lag ?? null,
    position: largest(views.map(({ view }) => view.position)),
    // A follower that catches up applies old commands.
    perSecond: leading?.view.perSecond ?? largest(online.map(({ view }) => view.perSecond)),
    ...summarizeSymptoms(
      views.map(({ by, view }) => ({ node: names.of(by.id), view })),
      names.of,
    ),
    collections: summarizeCollections(
      [...(best === undefined ? [] : [best]), ...views].map(({ by, view }) => ({
        id: by.id,
        collections: view.collections,
        aheadMs: aheadMs(by),
      })),
      names.of,
    ),
    ...(database && { database }),
    ...(best?.view.timers !== undefined && { timers: best.view.timers }),
    ...(inMemoryOn.length > 0 && { inMemoryOn }),
    ...summarizeVersion(
      views.map(({ view }) => view),
      leading?.view,
      names.of,
    ),
  };
}

/** True for a reachable voter whose disk is full or stuck. */
function cannotStore({ by, view }: View, { missingIds = [] }: GroupReport): boolean {
  return view.cannotStore === true && !missingIds.includes(by.id);
}

function rolesOf(
  { id }: NodeSummary,
  views: readonly (readonly [id: string, views: readonly View[]])[],
  groups: readonly GroupSummary[],
): NodeSummary["groups"] {
  return groups.flatMap((group, at) => {
    const role = id === null ? undefined : roleOf(id, group, views[at]?.[1] ?? []);
    if (role === undefined) return [];
    const own = role === "follows" ? views[at]?.[1].find(({ by }) => by.id === id)?.view : undefined;
    return [{ id: group.id, role, ...(own?.isObserver === undefined ? {} : { isObserver: own.isObserver }) }];
  });
}

/** Undefined for a node that is not in the group. */
function roleOf(id: string, group: GroupSummary, views: readonly View[]): RoleSummary | undefined {
  const { voterIds = [], missingIds = [], leader } = mostCredible(views)?.view ?? {};
  if (missingIds.includes(id)) return "silent";
  if (voterIds.includes(id)) return group.leader !== null && leader === id ? "leads" : "votes";
  const own = views.find(({ by }) => by.id === id);
  if (own === undefined) return undefined;
  return own.view.voterIds === undefined ? "member" : "follows";
}

function onlineAmong(views: readonly View[]): readonly View[] {
  return views.filter(({ view }) => view.state === "online");
}

/** The view of the leader of the latest term, if it answered. */
function leaderAmong(views: readonly View[]): View | undefined {
  const leaders = views.filter(({ by, view }) => view.leader === by.id);
  return leaders.sort((a, b) => (b.view.term ?? 0) - (a.view.term ?? 0))[0];
}

/** All problems, with times on this host's clock. For lost voters, only the leader's report counts if it answered. */
function reportedBy({ reports }: Survey): readonly NodeProblem[] {
  const leaders = new Map(viewsOf(reports).map(([id, views]) => [id, leaderAmong(onlineAmong(views))?.by.id]));
  return reports.flatMap((by) =>
    [
      ...by.problems.map((problem) => ({ ...problem, isAdvisory: false })),
      ...(by.advisories ?? []).map((problem) => ({ ...problem, isAdvisory: true })),
    ]
      .filter(({ code, group }) => {
        const leader = group === undefined ? undefined : leaders.get(group);
        return code !== "voter-lost" || leader === undefined || leader === by.id;
      })
      .map((problem) => ({ ...problem, sinceMs: problem.sinceMs + aheadMs(by), by })),
  );
}

/**
 * Only the node with the backup knows that a failed restore has cost the quorum. The others would suggest recovering
 * the old state.
 */
function preferRestoringNode(all: readonly NodeProblem[]): readonly NodeProblem[] {
  const restoring = all.filter(
    ({ code, group, by }) =>
      code === "no-quorum" &&
      by.groups.some(({ id, voters }) => id === group && voters === 0) &&
      by.problems.some((one) => one.code === "restore-failed" && one.group === group),
  );
  return preferring(restoring, all);
}

/**
 * Not every member can tell that a voter has come back as a new node. The others would suggest recovering the group,
 * although its data is intact.
 */
function preferReplacedVoters(all: readonly NodeProblem[]): readonly NodeProblem[] {
  const informed = all.filter(
    ({ code, group, by }) =>
      code === "no-quorum" && by.groups.some(({ id, hasReplacedVoter }) => id === group && hasReplacedVoter),
  );
  // A remaining voter knows more of the missing ones than the new nodes do.
  const byVoters = informed.filter(({ group, by }) =>
    by.groups.some(({ id, voterIds }) => id === group && voterIds?.includes(by.id)),
  );
  return preferring(byVoters, preferring(informed, all));
}

/** Drops the other nodes' reports of the same problems in the same groups. */
function preferring(preferred: readonly NodeProblem[], all: readonly NodeProblem[]): readonly NodeProblem[] {
  return all.filter(
    (one) => preferred.includes(one) || !preferred.some(({ code, group }) => code === one.code && group === one.group),
  );
}

/** While a group is available, a member that waits for it or cannot reach its voters has a local problem. */
function isShared({ code }: ReportedProblem, group: GroupSummary | undefined): boolean {
  const { shared } = problemKind(code);
  return shared === "while-down" ? group?.takesWrites === false : shared === "always";
}

/** Merges reports of the same fact, and separates the notes, which need no action. */
function sortOut(
  all: readonly NodeProblem[],
  groups: readonly GroupSummary[],
  names: Names,
): { readonly problems: readonly ProblemSummary[]; readonly notes: string[] } {
  const facts = new Map<string, NodeProblem[]>();
  for (const one of all) {
    const group = groups.find(({ id }) => id === one.group);
    const by = isShared(one, group) ? "" : one.by.id;
    const fact = JSON.stringify([one.code, one.key, by, sentenceWithout(one, group)]);
    facts.set(fact, [...(facts.get(fact) ?? []), one]);
  }
  const problems: ProblemSummary[] = [];
  const notes: string[] = [];
  for (const reported of facts.values()) {
    const concerned = groups.filter(({ id }) => reported.some(({ group }) => group === id));
    const first = (reported.find(({ group }) => group === concerned[0]?.id) ?? reported[0]) as NodeProblem;
    const isDown = concerned.some(({ takesWrites }) => !takesWrites);
    const message = messageOf(first, concerned, names);
    if (problemKind(first.code).severity === "note" && !isDown) notes.push(`${message} [${first.code}]`);
    else {
      const sinceMs = Math.min(...reported.map((one) => one.sinceMs));
      const groupNames = concerned.map(({ name }) => name);
      const level = first.isAdvisory ? "advisory" : isDown ? "down" : "degraded";
      const queue = first.code === "queue-failing" && first.key !== "" ? { queue: first.key } : {};
      problems.push({ code: first.code, level, message, sinceMs, groups: groupNames, ...queue });
    }
  }
  const rank = ({ level }: ProblemSummary): number => LEVELS_WORST_FIRST.indexOf(level);
  return { problems: problems.sort((a, b) => rank(a) - rank(b) || a.sinceMs - b.sinceMs), notes };
}

/** The sentence that the members of a group, and those of other groups, have in common. */
function sentenceWithout({ message }: ReportedProblem, group: GroupSummary | undefined): string {
  const text = group === undefined ? message : message.replaceAll(`\`${group.name}\``, "");
  return text.replace(/\d{4}-\d\d-\d\d \d\d:\d\d UTC/g, "");
}

function messageOf(reported: NodeProblem, groups: readonly GroupSummary[], names: Names): string {
  const others = groups.filter(({ id }) => id !== reported.group).map(({ name }) => `\`${name}\``);
  const same = others.length === 0 ? "" : `. The same applies to ${listed(others)}`;
  const message = withDisplayNames(reported, reported.by, names.of);
  return `${isShared(reported, groups[0]) ? "" : `${names.of(reported.by.id)}: `}${message}${same}`;
}

function partitionNote(id: string, from: readonly string[], groups: readonly GroupSummary[]): readonly string[] {
  const group = groups.find((one) => one.id === id);
  if (group?.takesWrites !== true) return [];
  return [`group \`${group.name}\` is running, but ${listed([...from].sort())} cannot reach any of its members`];
}

function summaryOf(verdict: NetworkVerdict, groups: readonly GroupSummary[]): string {
  const stopped = groups.filter(({ takesWrites }) => !takesWrites).length;
  if (stopped > 0) return `${stopped} of ${groups.length} groups cannot accept writes`;
  if (verdict === "well") return "healthy";
  const isFragile = ({ voters, votersConnected }: GroupSummary): boolean =>
    votersConnected < voters && votersConnected * 2 - 2 <= voters;
  return groups.some(isFragile) ? "degraded, one more failure will stop writes" : "degraded, needs attention";
}

/** Deduplicates events that several nodes report. */
function eventsOf(
  { reports, remembered }: Survey,
  groups: readonly GroupSummary[],
  names: Names,
  isShown: (event: ReportedEvent) => boolean,
): readonly EventSummary[] {
  const reported =
    remembered?.events ??
    reports.flatMap((by) => by.events.map((event) => ({ ...event, atMs: event.atMs + aheadMs(by), by: by.id })));
  const all = reported.filter(isShown);
  const voters = new Map(viewsOf(reports).map(([id, views]) => [id, mostCredible(views)?.view.voterIds ?? []]));
  /** `voter-lost` also ends when a dead voter loses its vote. */
  const isRemoval = ({ type, code, key = "", group = "", atMs }: ReportedEvent): boolean =>
    type === "over" &&
    code === "voter-lost" &&
    !voters.get(group)?.includes(key) &&
    !reports.some(({ id }) => id === key) &&
    (remembered?.nodes.get(key)?.answeredMs ?? 0) < atMs &&
    !all.some(
      (one) => one.type === "began" && one.code === code && one.key === key && one.group === group && one.atMs > atMs,
    );
  const latest = new Map<string, { readonly type: string; readonly atMs: number }>();
  const events: EventSummary[] = [];
  for (const event of all.sort((a, b) => a.atMs - b.atMs)) {
    const { atMs, type, code, key, term, leader } = event;
    const group =
      groups.find(({ id }) => id === event.group)?.name ?? remembered?.groups.get(event.group ?? "") ?? null;
    const isOwn = code !== undefined && problemKind(code).shared !== "always";
    const fact = JSON.stringify([code, key, event.group, term, leader, isOwn ? event.by : ""]);
    const last = latest.get(fact);
    // A voter in a crash loop is lost and back within seconds. Each change is shown, so the latest event reflects its
    // state.
    const isNew = last?.type !== type || atMs - last.atMs > SAME_EVENT_MS;
    // A follower may learn of an election long after it. Only the leader knows if a group that formed again reuses a term.
    if (type === "leader" && last !== undefined && event.by !== leader) continue;
    latest.set(fact, { type, atMs });
    if (!isNew) continue;
    const text = isRemoval(event) ? `${names.of(key ?? "")} was replaced or removed` : eventText(event, names);
    const message = `${isOwn ? `${names.of(event.by)}: ` : ""}${text}`;
    events.push({ atMs, type, code: code ?? null, message, group });
  }
  return events.slice(-EVENTS_MAX);
}

function eventText({ type, code, key = "", leader }: ReportedEvent, names: Names): string {
  if (type === "leader") return leader === undefined ? "there is a new leader" : `${names.of(leader)} became leader`;
  const [began, over] = problemKind(code).timeline(key, names.of);
  return type === "over" ? over : began;
}

function nodesOf({ atMs, reports, unasked }: Survey, names: Names): readonly NodeSummary[] {
  const answered = reports.map((report) => ({
    id: report.id,
    name: names.of(report.id),
    address: report.addresses[0] ?? null,
    ...(report.relay === undefined ? {} : { via: names.of(report.relay) }),
    hasAnswered: true,
    reason: null,
    heardMs: atMs,
    upMs: report.upMs,
    memoryBytes: report.memoryBytes ?? null,
    diskFreeBytes: report.diskFreeBytes ?? null,
    software: report.software,
    ...(report.tags && { tags: report.tags }),
    ...(report.zone !== undefined && { zone: report.zone }),
    groups: [],
  }));
  const silent = unasked
    .filter(({ id, failure }) => id !== undefined && failure !== "replaced")
    .map((one) => nodeWithoutAnswer({ ...one, name: names.of(one.id as string) }, names.heardMs(one.id as string)));
  const relays = relayIds(reports);
  return [...answered, ...silent]
    .map((node): NodeSummary => (relays.has(node.id ?? "") ? { ...node, isRelay: true } : node))
    .sort((a, b) => compare(a.name, b.name));
}

/** The nodes that were the last to answer, and the other addresses that were tried. */
function lastKnownNodes({ unasked, remembered }: Survey, names: Names): readonly NodeSummary[] {
  const known = [...(remembered?.nodes.values() ?? [])];
  const lastMs = Math.max(...known.map(({ answeredMs = 0 }) => answeredMs));
  const last = known.filter(({ answeredMs = 0 }) => answeredMs > lastMs - LAST_NODES_MS);
  const nodes = last.map(({ id, address = "", answeredMs }) => {
    const tried = unasked.find((one) => one.id === id || one.address === address);
    // A node that rejects this command is not unreachable.
    const heardMs = tried === undefined || tried.failure === "silent" ? answeredMs : undefined;
    return nodeWithoutAnswer(
      { id, name: names.of(id), address, message: tried?.message ?? "does not answer" },
      heardMs,
    );
  });
  const others = unasked.filter((one) => !last.some(({ id, address }) => one.id === id || one.address === address));
  return [...nodes, ...others.map((one) => nodeWithoutAnswer(one, undefined))];
}

function nodeWithoutAnswer(
  { id, name, address, message }: Omit<Unasked, "failure">,
  heardMs: number | undefined,
): NodeSummary {
  const unknown = { upMs: null, memoryBytes: null, diskFreeBytes: null, software: null, groups: [] };
  const common = { hasAnswered: false, reason: message, heardMs: heardMs ?? null, ...unknown };
  return { id: id ?? null, name: name || address, address: address || null, ...common };
}

/** Voters that are missing. They are a problem already, so no note is needed for them and their addresses. */
function lostVoters({ reports }: Survey): {
  readonly ids: ReadonlySet<string>;
  readonly addresses: ReadonlySet<string>;
} {
  const ids = new Set(reports.flatMap(({ groups }) => groups.flatMap(({ missingIds }) => missingIds ?? [])));
  const peers = reports.flatMap((report) => report.peers.filter(({ id }) => ids.has(id)));
  return { ids, addresses: new Set(peers.flatMap(({ addresses }) => addresses)) };
}

/** Nodes and addresses without an answer. */
function notesOfUnasked(survey: Survey, nodes: readonly NodeSummary[], lost: ReadonlySet<string>): readonly string[] {
  const isLost = ({ id }: NodeSummary): boolean => id !== null && lost.has(id);
  const silent = nodes.filter((node) => !node.hasAnswered);
  const known = silent
    .filter((node) => !isLost(node))
    .map(({ name, address, reason }) => `${name} at ${address} ${reason}`);
  const addresses = survey.unasked.filter(
    ({ id, address }) => id === undefined && !silent.some((node) => node.address === address),
  );
  const given = addresses.map(({ address, message }) => `${address} ${message}`);
  const leftOut = survey.leftOut === 0 ? [] : [`${survey.leftOut} more nodes were not queried`];
  return [...known, ...given, ...leftOut];
}

/** What any node knows of the others. */
class Names {
  readonly of: (id: string) => string;
  readonly #heardMs = new Map<string, number>();

  constructor(survey: Survey) {
    this.of = nodeNames(survey);
    for (const report of survey.reports) {
      for (const { id, heardMs } of report.peers) {
        const heard = heardMs === undefined ? 0 : heardMs + aheadMs(report);
        if (heard > (this.#heardMs.get(id) ?? 0)) this.#heardMs.set(id, heard);
      }
    }
    // Followers count a frozen voter as heard until its connections time out, but the leader notices it within seconds.
    for (const { code, key, sinceMs } of reportedBy(survey)) {
      if (code === "voter-lost" && sinceMs < (this.#heardMs.get(key) ?? 0)) this.#heardMs.set(key, sinceMs);
    }
  }

  heardMs(id: string): number | undefined {
    return this.#heardMs.get(id);
  }
}

function largest(values: readonly (number | undefined)[]): number | null {
  const known = values.filter((value) => value !== undefined);
  return known.length === 0 ? null : Math.max(...known);
}

function listed(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** The ids of the nodes that relay, including those that did not answer. */
function relayIds(reports: readonly NodeReport[]): ReadonlySet<string> {
  const all = reports.flatMap((report) => [report, ...report.peers]);
  return new Set(all.filter(({ isRelay }) => isRelay === true).map(({ id }) => id));
}
