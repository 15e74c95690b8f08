import type { PeerDirectory, PeerEntry } from "../../discovery/index.ts";
import { type Clock, type KeyedProblem, type Problems, problemKind, VERSION } from "../../env/index.ts";
import { type GroupRegistry, type JoinedMember, type KnownVoters, peerOf } from "../../groups/index.ts";
import { idOfName, type PeerId, UniqueId } from "../../identity/index.ts";
import type { RelayServer } from "../../relay/index.ts";
import type { ServiceRegistry } from "../../services/index.ts";
import { isPunched } from "../../transport/index.ts";
import type { Link } from "../../wire/index.ts";
import type { HistoryRecorder } from "../history-recorder.ts";
import type {
  CallsReport,
  CollectionsReport,
  DatabaseReport,
  GroupReport,
  InstabilityReport,
  NodeReport,
  PeerReport,
  ReportedProblem,
} from "../node-report-schema.ts";
import { admittedBy, type ReportedAdmission, reportAdmission, type SecretHistory } from "./access-report.ts";
import { type GroupAccess, isShown } from "./group-access.ts";
import type { RecentServiceCounts } from "./recent-service-counts.ts";
import type { RecentStreamCounts, ReportedStreams } from "./recent-stream-counts.ts";

const REPORT_VERSION = 1;
/** Other nodes in a report, voters first. */
const PEERS_MAX = 1_024;

/** The dropping links of one group. */
const LINKS_MAX = 8;

/** Collections that are listed in a report, and locks: of one group, and of all groups together. */
const LISTED = { ofGroup: 64, ofAll: 1_024 } as const;

/** The command names of all groups together, so that the report of a node with many groups fits in an answer. */
const COMMANDS_MAX = 4_096;

/** The collections of a group in numbers, without the times that a report has. */
type CollectionsNumbers = Omit<CollectionsReport, "locks"> & {
  readonly locks: readonly (Omit<CollectionsReport["locks"][number], "sinceMs"> & { readonly position: number })[];
};

/** The parts of a node that its report is made of. */
export interface ReportedNode {
  readonly clock: Clock;
  /** The monotonic clock when the node started. */
  readonly startedUs: number;
  readonly zone: string | undefined;
  readonly directory: PeerDirectory;
  readonly admission: ReportedAdmission;
  /** Undefined unless this node is a relay. */
  readonly relay: RelayServer | undefined;
  readonly links: ReadonlySet<Link>;
  readonly secretHistory: SecretHistory;
  readonly groups: GroupRegistry;
  readonly problems: Problems;
  readonly knownVoters: KnownVoters;
  /** Undefined in a simulation. */
  readonly memoryBytes: (() => number) | undefined;
  /** Both are undefined without a data directory. */
  readonly dataDir: string | undefined;
  readonly disk: { readonly freeBytes: number | undefined } | undefined;
  readonly isReady: () => boolean;
  readonly history: HistoryRecorder;
  readonly streams: ReportedStreams;
  readonly streamHistory: RecentStreamCounts;
  readonly serviceHistory: RecentServiceCounts;
  readonly services: Pick<ServiceRegistry, "statsOfEach">;
  /** A collection group's statistics, listing at most `listedMax` collections and locks. Undefined for other groups. */
  readonly collections: (group: UniqueId, listedMax: number) => CollectionsNumbers | undefined;
}

/** The report of this node for inspectors: its own state, and the groups and peers that it sees. */
export function reportOf(node: ReportedNode, inspector: PeerId, access: GroupAccess): NodeReport {
  const { clock, directory, groups, problems } = node;
  const members = groups.members;
  for (const { member } of members) member.updateProblems();
  const { id, name, addresses, isRelay, tags } = directory.self;
  const reported = problems.keyed.map((problem) => {
    // The group may have gained its rule or secret after the problem started.
    const hidden = members.find(({ name, isHidden }) => isHidden && name === problem.group);
    const isSecret = hidden === undefined ? problem.isSecret : !isShown(hidden, access);
    return reportProblem({ ...problem, isSecret }, directory.self.network);
  });
  const advisories = reported.filter(({ code }) => problemKind(code).severity === "advisory");
  return {
    version: REPORT_VERSION,
    atMs: clock.wallMs(),
    id,
    name,
    addresses,
    isRelay,
    tags,
    zone: node.zone,
    software: VERSION,
    isReady: node.isReady(),
    upMs: Math.floor((clock.monotonicUs() - node.startedUs) / 1_000),
    memoryBytes: node.memoryBytes?.(),
    dataDir: node.dataDir,
    diskFreeBytes: node.disk?.freeBytes,
    problems: reported.filter((problem) => !advisories.includes(problem)),
    advisories: advisories.length === 0 ? undefined : advisories,
    groups: members.map((joined) => reportGroup(joined, node, access)),
    peers: reportPeers(node),
    admission: reportAdmission(node.admission),
    rotation: node.secretHistory.report(inspector),
    ...node.streamHistory.report(node.streams),
    ...node.serviceHistory.report(node.services.statsOfEach),
  };
}

function reportProblem(
  { code, key, group, isSecret, message, sinceMs }: KeyedProblem,
  network: UniqueId,
): ReportedProblem {
  if (group === undefined) return { code, key, message, sinceMs };
  const id = idOfName(network, group);
  // The message would reveal the group's name.
  const hidden = `group ${UniqueId.short(id)}, which only its members may see, has a problem`;
  const reported = isSecret ? `${hidden} (\`${code}\`): \`status()\` on a member has the details` : message;
  return { code, key: isSecret ? "" : key, group: id, message: reported, sinceMs };
}

/** A group as inspectors may see it. */
export function reportGroup(joined: JoinedMember, node: ReportedNode, access: GroupAccess): GroupReport {
  const { id, name, member } = joined;
  const { history } = node;
  const { health } = member;
  const { voterCount: voters, votersConnected } = health;
  const [isPair, cannotStore] = [
    health.isPair || undefined,
    (member.raftNode?.role === "voter" && health.cannotStore) || undefined,
  ];
  const common = { id, state: member.state, voters, isPair, cannotStore, votersConnected };
  if (!isShown(joined, access)) return common;
  const { required } = member.compatibility;
  return {
    ...common,
    name,
    isObserver: member.connections.isObserver,
    isInMemory: joined.isInMemory || undefined,
    term: member.term,
    leader: member.leader,
    isCatchingUp: health.isCatchingUp || undefined,
    voterIds: health.voters,
    missingIds: health.missingVoters,
    hasReplacedVoter: health.hasReplacedVoter || undefined,
    position: member.position,
    perSecond: history.perSecond(id, member),
    calls: reportCalls(member),
    instability: reportInstability(member),
    backup: reportBackup(member, node.clock),
    lag: lagOf(member),
    collections: reportCollections(id, node),
    database: reportDatabase(member),
    timers: member.timers?.size,
    version: required?.version,
    requiredCommands: required?.requiredCommands.slice(0, Math.ceil(COMMANDS_MAX / node.groups.size)),
    requiredCommandCount: required?.requiredCommands.length,
    pendingVersion: member.compatibility.pendingVersion,
  };
}

function reportCalls({ stats }: JoinedMember["member"]): CallsReport | undefined {
  const { count, slowestMs, failures } = stats.outcomes.recent;
  if (count === 0) return undefined;
  return { count, slowestMs: Math.ceil(slowestMs), failures: [...failures].map(([code, count]) => ({ code, count })) };
}

function reportBackup({ stats }: JoinedMember["member"], clock: Clock): GroupReport["backup"] {
  const sinceMs = Math.max(stats.lastBackupMs ?? 0, stats.backupsStartedMs ?? 0);
  if (sinceMs === 0) return undefined;
  return { ageMs: Math.max(0, Math.floor(clock.wallMs() - sinceMs)), intervalMs: stats.backupIntervalMs };
}

function reportInstability({ health }: JoinedMember["member"]): InstabilityReport | undefined {
  const { failoverCount: failovers, losses } = health.leaderChanges;
  const reconnections = health.droppingLinks.reconnections.toSorted((a, b) => b.count - a.count).slice(0, LINKS_MAX);
  return failovers + losses.length + reconnections.length === 0 ? undefined : { failovers, losses, reconnections };
}

function reportDatabase({ file, raftNode, isOnline }: JoinedMember["member"]): DatabaseReport | undefined {
  if (file === undefined) return undefined;
  // The total is unknown while the source is preparing its file.
  const { bytes = 0, totalBytes } = raftNode?.file?.copy ?? {};
  const copy = totalBytes === undefined ? undefined : { bytes, totalBytes };
  // An offline member may have missed the release.
  return { bytes: file.bytes, copy, writerLock: isOnline ? file.writerLock : undefined };
}

function reportCollections(group: UniqueId, node: ReportedNode): CollectionsReport | undefined {
  const { clock, collections, groups, history } = node;
  const listedMax = Math.min(LISTED.ofGroup, Math.ceil(LISTED.ofAll / groups.size));
  const numbers = collections(group, listedMax);
  if (numbers === undefined) return undefined;
  const points = numbers.locks.length === 0 ? [] : history.of(group);
  const sinceMs = (granted: number): number =>
    points.find(({ position }) => position >= granted)?.atMs ?? clock.wallMs();
  return { ...numbers, locks: numbers.locks.map(({ position, ...lock }) => ({ ...lock, sinceMs: sinceMs(position) })) };
}

/** Unreachable followers do not count as lagging, because they are reported as a separate problem. */
function lagOf({ raftNode, connections }: JoinedMember["member"]): number | undefined {
  if (raftNode?.isLeader !== true) return undefined;
  const { commit, voters, progress } = raftNode.driver.raft.status();
  const here = progress.filter(
    ({ member }) => voters.includes(member) && connections.get(peerOf(member)) !== undefined,
  );
  return Math.max(0, ...here.map(({ match }) => commit - match));
}

function reportPeers({ directory, knownVoters, groups, admission, relay, links }: ReportedNode): readonly PeerReport[] {
  const relayedBy = new Map<PeerId, readonly PeerId[]>();
  for (const { remoteId, relay: by } of links) {
    const known = relayedBy.get(remoteId) ?? [];
    if (by !== undefined && !known.includes(by)) relayedBy.set(remoteId, [...known, by]);
  }
  const punched = new Set([...links].filter(isPunched).map(({ remoteId }) => remoteId));
  const voters = new Set(groups.members.flatMap(({ member }) => member.health.voters));
  const missing = new Set(groups.members.flatMap(({ member }) => member.health.missingVoters));
  const peers = new Map<PeerId, PeerReport>();
  const add = (id: PeerId, entry: PeerEntry | undefined): void => {
    const known = entry ?? knownVoters.get(id);
    if (id === directory.selfId || peers.has(id) || peers.size >= PEERS_MAX) return;
    const { name = "", addresses = [] } = known ?? {};
    const heardMs = missing.has(id) ? knownVoters.get(id)?.heardMs : undefined;
    const relaying = { isRelay: entry?.isRelay, hasRelayLink: relay?.isLinked(id), relayedBy: relayedBy.get(id) };
    const path = { ...relaying, isPunched: punched.has(id) || undefined };
    peers.set(id, { id, name, addresses, heardMs, admitted: admittedBy(admission, id), ...path });
  };
  for (const id of voters) add(id, directory.get(id));
  for (const { id } of directory.peers()) add(id, directory.get(id));
  return [...peers.values()];
}
