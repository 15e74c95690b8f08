import type { Metric } from "./registry.ts";

/** A metric of a network. All its series have the label `network`, and these. */
export interface NetworkMetric extends Metric {
  readonly labels: readonly string[];
}

/** @param labels - names with commas between them */
function counter(name: string, labels: string, help: string): NetworkMetric {
  return metric("counter", name, labels, help);
}
function gauge(name: string, labels: string, help: string): NetworkMetric {
  return metric("gauge", name, labels, help);
}
function histogram(name: string, labels: string, help: string): NetworkMetric {
  return metric("histogram", name, labels, help);
}
function metric(kind: Metric["kind"], name: string, labels: string, help: string): NetworkMetric {
  return { name: `mosaik_${name}`, kind, help, labels: labels === "" ? [] : labels.split(", ") };
}

/**
 * All metrics of a network. Names never change, since dashboards depend on them. Labels have the names that the program
 * gave, and never a peer, a consumer or a key: a scraper keeps each series that it ever saw.
 */
export const METRICS = {
  nodeInfo: gauge("node_info", "node, peer, version", "Always 1: the name of this node, its peer id and its version."),
  peers: gauge("peers", "", "Nodes that this one knows, itself included."),
  links: gauge("links", "protocol", "Open links to other nodes."),
  sentBytes: counter("network_sent_bytes_total", "", "Bytes sent to other nodes, before encryption."),
  receivedBytes: counter("network_received_bytes_total", "", "Bytes received from other nodes, after decryption."),
  linksRefused: counter(
    "links_refused_total",
    "reason",
    "Refused links. The reason is secret, network, version, overloaded or other.",
  ),
  clockOffset: gauge(
    "clock_offset_seconds",
    "",
    "Largest difference to the clock of a neighbour. Above 50 s they refuse each other.",
  ),

  peersWithoutFirstSecret: gauge(
    "peers_without_first_secret",
    "",
    "Linked peers that have not proved the first secret of this node. A rotation waits for them.",
  ),
  peersNotAdmitted: gauge("peers_not_admitted", "", "Nodes that this one knows of, and that its rule does not admit."),
  ticketEnd: gauge("ticket_end_timestamp_seconds", "", "When the first of this node's own tickets ends, in Unix time."),
  ticketOverdue: gauge(
    "ticket_overdue",
    "",
    "1 while a ticket of this node is due for renewal, and cannot be renewed.",
  ),

  storageFree: gauge("storage_free_bytes", "", "Room on the disk of the data directory."),
  storageSync: histogram("storage_sync_seconds", "", "Time of one disk sync. All groups of a node share its disk."),

  groupOnline: gauge("group_online", "group", "1 while this member has a leader and has caught up with it."),
  groupLeader: gauge("group_leader", "group", "1 on the member that leads."),
  groupVoters: gauge("group_voters", "group", "Voters of the group, including those that are down."),
  groupVotersConnected: gauge(
    "group_voters_connected",
    "group",
    "Voters that the leader reaches, itself included. Only the leader has this metric.",
  ),
  groupTerm: gauge(
    "group_term",
    "group",
    "Latest Raft term that this member knows. It grows with each election. `group.term` adds a base to it.",
  ),
  groupCommitIndex: gauge("group_commit_index", "group", "Last log entry that this member knows to be committed."),
  groupAppliedIndex: gauge("group_applied_index", "group", "Last log entry that this member has applied."),
  groupCommandsApplied: counter(
    "group_commands_applied_total",
    "group",
    "Commands applied since the group was formed, restored or recovered.",
  ),
  groupCommandsWaiting: gauge("group_commands_waiting", "group", "Calls of this node that wait for their result."),
  groupCommandsFailed: counter(
    "group_commands_failed_total",
    "group, code",
    "Calls of this node that failed, by the code of their error, or `aborted`.",
  ),
  groupCommandSeconds: histogram(
    "group_command_seconds",
    "group",
    "Time from a call of `execute` on this node to its result. Only applied commands count.",
  ),
  groupApplySeconds: histogram(
    "group_apply_seconds",
    "group",
    "Time of one turn of the machine, which blocks the event loop. It may apply many commands.",
  ),
  groupMachineHalted: gauge("group_machine_halted", "group", "1 if the machine of this member cannot go on."),
  groupStorage: gauge("group_storage_bytes", "group", "Size of this member's files in the data directory."),
  groupStorageFull: gauge("group_storage_full", "group", "1 while the disk refuses what this member has to write."),
  groupRivals: gauge("group_rivals", "group", "Other groups of this name in sight that serve too."),
  groupCollections: gauge("group_collections_bytes", "group", "Memory that the collections of the group take."),
  groupCollectionsMax: gauge(
    "group_collections_max_bytes",
    "group",
    "Memory that they may take: the smallest `maxBytes` of the voters.",
  ),
  leasesLost: counter(
    "leases_lost_total",
    "group, locks",
    "Leases that this node lost, since it was not heard in time.",
  ),
  lockWaiters: gauge(
    "lock_waiters",
    "group, locks",
    "Calls of all nodes that wait for one of these locks. Nodes that have used the locks tell it.",
  ),

  streamConsumers: gauge("stream_consumers", "stream", "Consumers that this node's producer serves."),
  streamValuesSent: counter("stream_values_sent_total", "stream", "Values sent, once for each consumer."),
  streamSentBytes: counter("stream_sent_bytes_total", "stream", "Bytes of values sent, once for each consumer."),
  streamValuesMissed: counter(
    "stream_values_missed_total",
    "stream",
    "Values that a consumer wanted and did not get, since it was too slow.",
  ),
  streamValuesReceived: counter("stream_values_received_total", "stream", "Values received by consumers of this node."),
  streamValuesInvalid: counter(
    "stream_values_invalid_total",
    "stream",
    "Values received that could not be decoded, or that a schema refused.",
  ),
} as const satisfies Readonly<Record<string, NetworkMetric>>;
