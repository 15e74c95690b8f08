import type { NetworkGate } from "../../discovery/index.ts";
import { type EventLog, LIMITS, type LoggedEvent, type Logger, type Scope } from "../../env/index.ts";
import type { JoinedMember } from "../../groups/index.ts";
import { idOfName, UniqueId } from "../../identity/index.ts";
import type { CountingEndpoint } from "../../transport/index.ts";
import { type Question, TOPIC } from "../frames.ts";
import { flatPoints, type ReportedHistory } from "../history-codec.ts";
import { HistoryRecorder } from "../history-recorder.ts";
import { SecretHistory } from "./access-report.ts";
import { type BackedUpNode, BackupSession } from "./answer-backup.ts";
import { type InspectorLink, type ReadableNode, readFor } from "./answer-collection-read.ts";
import { type RecoverableNode, recoverFor } from "./answer-recovery.ts";
import { timersFor } from "./answer-timers.ts";
import { type ReportedNode, reportGroup, reportOf } from "./build-node-report.ts";
import { accessOf, awaitVerdicts, type GroupAccess, isShown, NO_ACCESS } from "./group-access.ts";
import { InspectionServer, type InspectionServerOptions } from "./inspection-server.ts";
import { RecentServiceCounts } from "./recent-service-counts.ts";
import { RecentStreamCounts } from "./recent-stream-counts.ts";

/** A node that inspectors may ask. */
export interface InspectedNode
  extends Omit<ReportedNode, "history" | "streamHistory" | "serviceHistory" | "secretHistory" | "links">,
    ReadableNode,
    BackedUpNode,
    RecoverableNode {
  readonly groups: ReportedNode["groups"];
  readonly scope: Scope;
  readonly logger: Logger;
  readonly admission: NetworkGate;
  /** Whether the network's `require` has `ticket` now. */
  readonly requiresTicket: () => boolean;
  readonly events: EventLog;
  /** As `Network.inspect`. */
  readonly inspect: () => { readonly groups: readonly object[] };
  /** As `Network.metrics`. `groupLabel` returns the label to write for the name of a group. */
  readonly metrics: (groupLabel: (name: string) => string) => string;
}

type Answering = InspectedNode & ReportedNode;

/** Starts recording history and serving inspection requests. Must be called before the endpoint listens. */
export function offerInspection(endpoint: CountingEndpoint, node: InspectedNode): void {
  const { clock, scope, logger, admission, problems, groups, streams, relay } = node;
  const history = new HistoryRecorder(clock);
  const streamHistory = new RecentStreamCounts();
  const serviceHistory = new RecentServiceCounts(clock);
  const secretHistory = new SecretHistory(endpoint, node.directory.selfId);
  scope.everyAligned(LIMITS.historyIntervalMs, () => {
    history.record(groups.members);
    streamHistory.record(streams);
    serviceHistory.record(node.services.statsOfEach);
    secretHistory.record();
  });
  const onBug = (cause: unknown): void => logger.error({ cause }, "an inspection request failed because of a bug");
  const report = (question: Question, inspector: InspectorLink): object | undefined =>
    answerOn(question, inspector, {
      ...node,
      history,
      streamHistory,
      serviceHistory,
      secretHistory,
      links: endpoint.links,
    });
  const needsProof = (): boolean => endpoint.secrets.length > 0 || node.requiresTicket();
  const read: InspectionServerOptions["read"] = (link, request, signal) => readFor(link, request, node, signal);
  new InspectionServer({
    clock,
    scope,
    admission,
    problems,
    needsProof,
    onBug,
    documentFor: report,
    awaitVerdicts: (inspector) => awaitVerdicts(groups.members, inspector),
    read,
    recover: (link, request, signal) => recoverFor(link, request, node, signal),
    listTimers: (link, request, signal) => timersFor(link, request, node, signal),
    openBackups: () => new BackupSession(node),
    relay,
  }).offer(endpoint);
}

function answerOn(
  { topic, since, groupProofs }: Question,
  inspector: InspectorLink,
  node: Answering,
): object | undefined {
  const access = groupProofs === undefined ? NO_ACCESS : accessOf(node.groups.members, inspector, groupProofs);
  switch (topic) {
    case TOPIC.report:
      return reportOf(node, inspector.link.remoteId, access);
    case TOPIC.inspect:
      return inspectionOf(node);
    case TOPIC.metrics:
      return { version: 1, text: metricsOf(node) };
    case TOPIC.events:
      return { version: 1, events: eventsOf(node, since, access) };
    case TOPIC.history:
      return { version: 1, groups: historyOf(node, since, access) };
    default:
      return undefined;
  }
}

/**
 * The node's internal state. For a group with its own secret or `require`, clients see no more than in a report without
 * access to it.
 */
function inspectionOf(node: Answering): object {
  const inner = node.inspect();
  const hidden = new Map<unknown, object>(
    hiddenGroups(node).map((joined) => [joined.id, reportGroup(joined, node, NO_ACCESS)]),
  );
  return { ...inner, groups: inner.groups.map((group) => hidden.get(Reflect.get(group, "id")) ?? group) };
}

/**
 * The node's metrics. A group with its own secret or `require` is labeled with its short id. So is one that has ended,
 * which may have had them.
 */
function metricsOf(node: Answering): string {
  const shown = shownNames(node, NO_ACCESS);
  const { network } = node.directory.self;
  return node.metrics((group) => (shown.has(group) ? group : UniqueId.short(idOfName(network, group))));
}

function eventsOf(node: Answering, since: number, access: GroupAccess): readonly object[] {
  const shown = shownNames(node, access);
  const { network } = node.directory.self;
  return node.events.since(since).map((event: LoggedEvent) => {
    if (event.group === undefined) return event;
    const group = idOfName(network, event.group);
    if (shown.has(event.group)) return { ...event, group };
    // The group is hidden, or this node has left it and it may have been hidden.
    const { number, atMs, type } = event;
    return { number, atMs, type, group };
  });
}

/** The last 15 minutes of each group that the client may see. */
function historyOf({ groups, history }: Answering, since: number, access: GroupAccess): readonly ReportedHistory[] {
  return groups.members
    .filter((joined) => isShown(joined, access))
    .map(({ id }) => ({ id, points: flatPoints(history.of(id).filter(({ atMs }) => atMs > since)) }));
}

function shownNames({ groups }: Answering, access: GroupAccess): ReadonlySet<string> {
  return new Set(groups.members.filter((joined) => isShown(joined, access)).map(({ name }) => name));
}

function hiddenGroups({ groups }: Answering): readonly JoinedMember[] {
  return groups.members.filter(({ isHidden }) => isHidden);
}
