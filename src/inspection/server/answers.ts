import type { NetworkGate } from "../../discovery/index.ts";
import { type EventLog, LIMITS, type LoggedEvent, type Logger, type Scope } from "../../env/index.ts";
import { groupIdOf, type JoinedMember } from "../../groups/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { CountingEndpoint } from "../../transport/index.ts";
import { TOPIC } from "../frames.ts";
import { History } from "../history.ts";
import { flatPoints, type ReportedHistory } from "../reported-history.ts";
import { SecretHistory } from "./access-report.ts";
import { InspectionServer, type InspectionServerOptions } from "./inspection-server.ts";
import { type ReadableNode, readFor } from "./read-answer.ts";
import { type ReportedNode, reportGroup, reportOf } from "./report.ts";
import { StreamHistory } from "./stream-history.ts";

/** A node that visitors may ask. */
export interface InspectedNode extends Omit<ReportedNode, "history" | "streamHistory" | "secretHistory">, ReadableNode {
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

/** Remembers what visitors may ask for, and answers them from now on. Must be called before the endpoint listens. */
export function offerInspection(endpoint: CountingEndpoint, node: InspectedNode): void {
  const { clock, scope, logger, admission, problems, groups, streams } = node;
  const history = new History(clock);
  const streamHistory = new StreamHistory();
  const secretHistory = new SecretHistory(endpoint, node.directory.selfId);
  scope.every(LIMITS.historyIntervalMs, () => {
    history.note(groups.members);
    streamHistory.note(streams);
    secretHistory.note();
  });
  const onBug = (cause: unknown): void => logger.error({ cause }, "a visitor got no answer, because of a bug");
  const tell = (topic: number, since: number, visitor: PeerId): object | undefined =>
    answerOn(topic, since, visitor, { ...node, history, streamHistory, secretHistory });
  const needsProof = (): boolean => endpoint.secrets.length > 0 || node.requiresTicket();
  const read: InspectionServerOptions["read"] = (link, request, signal) => readFor(link, request, node, signal);
  new InspectionServer({ clock, scope, admission, problems, needsProof, onBug, tell, read }).offer(endpoint);
}

function answerOn(topic: number, since: number, visitor: PeerId, node: Answering): object | undefined {
  switch (topic) {
    case TOPIC.report:
      return reportOf(node, visitor);
    case TOPIC.inspect:
      return inspectionOf(node);
    case TOPIC.metrics:
      return { version: 1, text: metricsOf(node) };
    case TOPIC.events:
      return { version: 1, events: eventsOf(node, since) };
    case TOPIC.history:
      return { version: 1, groups: historyOf(node, since) };
    default:
      return undefined;
  }
}

/** The inner state of the node. Of a group with a secret or a `require` of its own, visitors see no more than in the report. */
function inspectionOf(node: Answering): object {
  const inner = node.inspect();
  const hidden = new Map<unknown, object>(hiddenGroups(node).map((joined) => [joined.id, reportGroup(joined, node)]));
  return { ...inner, groups: inner.groups.map((group) => hidden.get(Reflect.get(group, "id")) ?? group) };
}

/** The metrics of the node. A group with a secret or a `require` of its own has its short id as its label. */
function metricsOf(node: Answering): string {
  const shortIds = new Map<string, string>(hiddenGroups(node).map(({ id, name }) => [name, UniqueId.short(id)]));
  return node.metrics((group) => shortIds.get(group) ?? group);
}

function eventsOf(node: Answering, since: number): readonly object[] {
  const shown = new Set(node.groups.members.filter(({ isHidden }) => !isHidden).map(({ name }) => name));
  const { network } = node.directory.self;
  return node.events.since(since).map((event: LoggedEvent) => {
    if (event.group === undefined) return event;
    const group = groupIdOf(network, event.group);
    if (shown.has(event.group)) return { ...event, group };
    // The group is hidden, or may have been, since this node has left it.
    const { number, atMs, type } = event;
    return { number, atMs, type, group };
  });
}

/** The last quarter of an hour of each group, but for groups with a secret or a `require` of their own. */
function historyOf({ groups, history }: Answering, since: number): readonly ReportedHistory[] {
  return groups.members
    .filter(({ isHidden }) => !isHidden)
    .map(({ id }) => ({ id, points: flatPoints(history.of(id).filter(({ atMs }) => atMs > since)) }));
}

function hiddenGroups({ groups }: Answering): readonly JoinedMember[] {
  return groups.members.filter(({ isHidden }) => isHidden);
}
