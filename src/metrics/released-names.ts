import { METRICS, type NetworkMetric } from "./names.ts";
import type { Metric } from "./registry.ts";

function gauge(name: string, help: string, now?: NetworkMetric): Metric {
  return { name: `mosaik_${name}`, kind: "gauge", help: helpOf(help, now) };
}
/** A counter whose name lacks `_total`. Prometheus wants another type for it, and treats both alike. */
function counter(name: string, help: string, now?: NetworkMetric): Metric {
  return { name: `mosaik_${name}`, kind: "untyped", help: helpOf(help, now) };
}
function helpOf(help: string, now: NetworkMetric | undefined): string {
  return `Old${now === undefined ? "" : `, use ${now.name}`}. ${help}`;
}

/**
 * The metrics that version 0.1.0 exported, for the dashboards and alerts that use them. In their labels `network` and
 * `group` are the first digits of an id, as they were.
 */
export const RELEASED_METRICS = {
  linksOpen: gauge("network_links_open", "Links that are open now.", METRICS.links),
  catalogSize: gauge("discovery_catalog_size", "Peers in the catalog, this one included.", METRICS.peers),
  gossipNeighbors: gauge("discovery_gossip_neighbors", "Peers that discovery has a link with.", METRICS.links),

  producersActive: gauge("streams_producers_active", "Streams that this node produces."),
  producerConsumers: gauge(
    "streams_producer_consumers",
    "Consumers that this node's producers serve.",
    METRICS.streamConsumers,
  ),
  producerConsumersAccepted: counter("streams_producer_consumers_accepted", "Consumers that were accepted."),
  producerConsumersRejected: counter(
    "streams_producer_consumers_rejected",
    "Consumers that were refused, or disconnected later.",
  ),
  producerItemsSent: counter(
    "streams_producer_items_sent",
    "Values sent, once for each consumer.",
    METRICS.streamValuesSent,
  ),
  producerItemsDropped: counter(
    "streams_producer_items_dropped",
    "Values dropped because a consumer was too slow.",
    METRICS.streamValuesMissed,
  ),
  producerBytesSent: counter(
    "streams_producer_bytes_sent",
    "Bytes of values sent, encoded, once for each consumer.",
    METRICS.streamSentBytes,
  ),
  consumersActive: gauge("streams_consumers_active", "Consumers that are open on this node."),
  consumerProducers: gauge("streams_consumer_producers", "Producers that this node's consumers are connected to."),
  consumerItemsReceived: counter("streams_consumer_items_received", "Values received.", METRICS.streamValuesReceived),
  consumerBytesReceived: counter("streams_consumer_bytes_received", "Bytes of values received, encoded."),
  consumerItemsInvalid: counter(
    "streams_consumer_items_invalid",
    "Values received that could not be decoded, or that a schema refused.",
    METRICS.streamValuesInvalid,
  ),

  elections: counter("groups_raft_elections", "Elections that this member stood for.", METRICS.groupTerm),
  leaderChanges: counter(
    "groups_raft_leader_changes",
    "Changes of the leader that this member saw.",
    METRICS.groupTerm,
  ),
  committed: gauge(
    "groups_raft_committed",
    "Last log index that this member knows to be committed.",
    METRICS.groupCommitIndex,
  ),
  position: gauge("groups_position", "Commands that this member applied.", METRICS.groupCommandsApplied),
  voters: gauge("groups_raft_committee_voters", "Voters in the group.", METRICS.groupVoters),
  nonVoters: gauge("groups_raft_committee_non_voters", "Members that follow without a vote."),
  committeeSize: gauge("groups_raft_committee_size", "Members that are connected, this one included."),
  rivals: gauge("groups_rivals", "Other open incarnations of the group in sight.", METRICS.groupRivals),
  storageFull: gauge(
    "groups_storage_full",
    "1 while the disk has no room for what this member has to write.",
    METRICS.groupStorageFull,
  ),
  bondsActive: gauge("groups_bonds_active", "Members that this one has a bond with."),
} as const satisfies Readonly<Record<string, Metric>>;
