import { METRICS, type NetworkMetric } from "./names.ts";
import type { Metric } from "./registry.ts";

function gauge(name: string, help: string, now?: NetworkMetric): Metric {
  return { name: `mosaik_${name}`, kind: "gauge", help: helpOf(help, now) };
}
/** A counter whose name lacks `_total`. Prometheus expects a different type for it, but treats both alike. */
function counter(name: string, help: string, now?: NetworkMetric): Metric {
  return { name: `mosaik_${name}`, kind: "untyped", help: helpOf(help, now) };
}
function helpOf(help: string, now: NetworkMetric | undefined): string {
  return `Deprecated${now === undefined ? "" : `, use ${now.name}`}. ${help}`;
}

/**
 * The metrics that version 0.1.0 exported, kept for existing dashboards and alerts. As in 0.1.0, their `network` and
 * `group` labels hold the first digits of an id.
 */
export const LEGACY_METRICS = {
  linksOpen: gauge("network_links_open", "Currently open links.", METRICS.links),
  catalogSize: gauge("discovery_catalog_size", "Peers in the catalog, including this node.", METRICS.peers),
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
    "Consumers that were rejected, or disconnected later.",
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
    "Received values that could not be decoded or failed schema validation.",
    METRICS.streamValuesInvalid,
  ),

  elections: counter("groups_raft_elections", "Elections in which this member was a candidate.", METRICS.groupTerm),
  leaderChanges: counter("groups_raft_leader_changes", "Leader changes seen by this member.", METRICS.groupTerm),
  committed: gauge(
    "groups_raft_committed",
    "Last log index that this member knows to be committed.",
    METRICS.groupCommitIndex,
  ),
  position: gauge("groups_position", "Commands that this member applied.", METRICS.groupCommandsApplied),
  voters: gauge("groups_raft_committee_voters", "Voters in the group.", METRICS.groupVoters),
  nonVoters: gauge("groups_raft_committee_non_voters", "Non-voting members."),
  committeeSize: gauge("groups_raft_committee_size", "Connected members, including this one."),
  rivals: gauge("groups_rivals", "Other reachable, open incarnations of the group.", METRICS.groupRivals),
  storageFull: gauge(
    "groups_storage_full",
    "1 while this member cannot write because its disk is full.",
    METRICS.groupStorageFull,
  ),
  bondsActive: gauge("groups_bonds_active", "Members that this member has a connection to."),
} as const satisfies Readonly<Record<string, Metric>>;
