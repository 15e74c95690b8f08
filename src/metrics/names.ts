import type { Metric } from "./registry.ts";

/** A network metric. Each of its series has the `network` label in addition to `labels`. */
export interface NetworkMetric extends Metric {
  readonly labels: readonly string[];
}

/** @param labels - comma-separated names */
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
 * All metrics of a network. Names never change, because dashboards depend on them. Label values are names chosen by the
 * application, never a peer, consumer or key, because a scraper keeps every series that it has ever seen.
 */
export const METRICS = {
  nodeInfo: gauge("node_info", "node, peer, version", "Always 1, labeled with the node's name, peer id and version."),
  problems: gauge(
    "problems",
    "code, group, level",
    "Open problems. The level is `problem`, `advisory` or `note`. `group` is optional.",
  ),
  peers: gauge("peers", "", "Nodes known to this node, including itself."),
  links: gauge("links", "protocol", "Open links to other nodes."),
  sentBytes: counter("network_sent_bytes_total", "", "Bytes sent to other nodes, before encryption."),
  receivedBytes: counter("network_received_bytes_total", "", "Bytes received from other nodes, after decryption."),
  linksRefused: counter(
    "links_refused_total",
    "reason",
    "Rejected links. The reason is secret, network, version, overloaded or other.",
  ),
  relayCircuits: gauge("relay_circuits", "", "Connections that this relay carries. Only relays report it."),
  relayOpened: counter("relay_opened_total", "", "Connections that this relay has agreed to carry."),
  relayRejected: counter("relay_rejected_total", "", "Connections that this relay rejected because of a limit."),
  holePunches: counter(
    "hole_punches_total",
    "result",
    "Attempts at a direct connection through NAT: `connected`, `failed`, or `denied` by the relay.",
  ),
  clockOffset: gauge(
    "clock_offset_seconds",
    "",
    "Largest clock offset from a connected peer. Above 50 s, the nodes reject each other.",
  ),
  heapUsed: gauge("heap_used_bytes", "", "Heap that this process used after its last full garbage collection."),
  heapLimit: gauge(
    "heap_limit_bytes",
    "",
    "Limit of this process's heap, which `--max-old-space-size` sets. It can crash from 80% of that.",
  ),

  peersWithoutFirstSecret: gauge(
    "peers_without_first_secret",
    "",
    "Connected peers not yet using this node's first secret. Wait for 0 to finish a rotation.",
  ),
  peersNotAdmitted: gauge("peers_not_admitted", "", "Known nodes that this node's admission rule rejects."),
  ticketEnd: gauge("ticket_end_timestamp_seconds", "", "Earliest expiry of this node's tickets, in Unix time."),
  ticketOverdue: gauge(
    "ticket_overdue",
    "",
    "1 while one of this node's tickets is due for renewal but cannot be renewed.",
  ),

  storageFree: gauge("storage_free_bytes", "", "Free space on the disk that holds the data directory."),
  storageSync: histogram("storage_sync_seconds", "", "Duration of a disk sync. All groups on a node share its disk."),

  groupOnline: gauge("group_online", "group", "1 while this member has a leader and has caught up with it."),
  groupLeader: gauge("group_leader", "group", "1 if this member is the leader."),
  groupVoters: gauge("group_voters", "group", "Voters of the group, including those that are down."),
  groupVotersConnected: gauge(
    "group_voters_connected",
    "group",
    "Voters that the leader can reach, including itself. Only the leader reports this metric.",
  ),
  groupVotersStoring: gauge(
    "group_voters_storing",
    "group",
    "Reachable voters that can store writes. Only the leader reports this metric.",
  ),
  groupVotersLagging: gauge(
    "group_voters_lagging",
    "group",
    "Reachable voters that lag without progress for 30 s. A follower counts only itself.",
  ),
  groupTerm: gauge(
    "group_term",
    "group",
    "Latest Raft term known to this member. It increases with each election. `group.term` adds an offset to it.",
  ),
  groupFailovers: counter(
    "group_failovers_total",
    "group",
    "Elections that this member won after it lost its leader. Transfers do not count.",
  ),
  groupLeadershipLost: gauge(
    "group_recent_leadership_losses",
    "group, reason",
    "Leadership lost in the last five minutes: blocked, cut-off or unknown.",
  ),
  groupReconnections: gauge(
    "group_recent_reconnections",
    "group",
    "Member connections that broke and came back in the last five minutes.",
  ),
  groupCommitIndex: gauge("group_commit_index", "group", "Last log entry that this member knows to be committed."),
  groupAppliedIndex: gauge("group_applied_index", "group", "Last log entry that this member has applied."),
  groupCommandsApplied: counter(
    "group_commands_applied_total",
    "group",
    "Commands applied since the group was formed, restored or recovered.",
  ),
  groupCalls: counter(
    "group_calls_total",
    "group",
    "Calls of the application and of gateway clients that ended on this node.",
  ),
  groupCallsFailed: counter(
    "group_calls_failed_total",
    "group, code",
    "Calls that failed, but not by a `Rejection`, an abort or their caller's mistake.",
  ),
  groupCallsFailing: gauge(
    "group_calls_failing",
    "group",
    "1 while those calls keep failing for any reason but a command or query that throws.",
  ),
  groupSlowestCall: gauge(
    "group_slowest_call_seconds",
    "group",
    "The slowest of those calls in the last minute, except calls that are meant to wait.",
  ),
  groupCommandsWaiting: gauge("group_commands_waiting", "group", "Calls on this node that are waiting for a result."),
  groupCommandsFailed: counter(
    "group_commands_failed_total",
    "group, code",
    "Failed commands of this node, by error code or `aborted`.",
  ),
  groupCommandSeconds: histogram(
    "group_command_seconds",
    "group",
    "Time from calling `execute` on this node to its result. Only applied commands are counted.",
  ),
  groupApplySeconds: histogram(
    "group_apply_seconds",
    "group",
    "Time for which the state machine blocks the event loop to apply one batch of commands.",
  ),
  groupMachineHalted: gauge("group_machine_halted", "group", "1 if this member's state machine has halted."),
  groupStorage: gauge("group_storage_bytes", "group", "Size of this member's log and snapshot in the data directory."),
  groupStorageFull: gauge("group_storage_full", "group", "1 while this member cannot write because its disk is full."),
  groupStorageStuck: gauge("group_storage_stuck", "group", "1 while this member's disk is not responding to writes."),
  groupHistoryChanged: gauge(
    "group_history_changed",
    "group",
    "1 while this member reports `history-changed` for a state without a custom snapshot.",
  ),
  groupOutboxMessages: gauge(
    "group_outbox_messages",
    "group, queue",
    "Messages that commands have emitted, and that are not delivered yet.",
  ),
  groupOutbox: gauge(
    "group_outbox_bytes",
    "group",
    "Memory of the undelivered messages for a state machine's fullest queue.",
  ),
  groupOutboxMax: gauge(
    "group_outbox_max_bytes",
    "group",
    "The `maxOutboxBytes` at which the commands that emit to a queue fail.",
  ),
  groupKeys: gauge(
    "group_idempotency_bytes",
    "group",
    "Memory of a state machine's unexpired idempotency keys and their results.",
  ),
  groupKeysMax: gauge(
    "group_idempotency_max_bytes",
    "group",
    "The `idempotency.maxBytes` at which calls with a new key fail.",
  ),
  groupTimers: gauge("group_timers", "group", "Timers that a state machine has set, and that have not fired yet."),
  groupRivals: gauge("group_rivals", "group", "Other reachable, active groups with the same name (split brain)."),
  groupBackup: gauge(
    "group_backup_timestamp_seconds",
    "group",
    "Unix time of the last complete backup that this process served, or 0 if none.",
  ),
  groupBackupInterval: gauge(
    "group_backup_interval_seconds",
    "group",
    "Interval of `mosaik backup --every`, once that command has reached this process.",
  ),
  groupBackupConflict: gauge(
    "group_backup_conflict_timestamp_seconds",
    "group",
    "Unix time of the last backup to a series that two services write to.",
  ),
  groupCollections: gauge("group_collections_bytes", "group", "Memory used by the group's collections."),
  groupCollectionsMax: gauge(
    "group_collections_max_bytes",
    "group",
    "Memory limit of the group's collections: the smallest `maxBytes` among the voters.",
  ),
  leasesLost: counter(
    "leases_lost_total",
    "group, locks",
    "Leases that this node lost because its keep-alives did not reach the group in time.",
  ),
  lockWaiters: gauge(
    "lock_waiters",
    "group, locks",
    "Calls waiting for these locks on all nodes. Reported by nodes that have used the locks.",
  ),

  databaseBytes: gauge("database_bytes", "group", "Size of this member's copy of a SQLite database."),
  databaseUsed: gauge(
    "database_used_bytes",
    "group",
    "Size of the database without the pages that deletes have freed.",
  ),
  databaseMax: gauge(
    "database_max_bytes",
    "group",
    "The smallest `maxBytes` of this member's handles of the database.",
  ),
  databaseSpace: gauge(
    "database_space_bytes",
    "group",
    "The size that this member's volume allows for the database, after a reserve.",
  ),
  databaseBacklog: gauge(
    "database_backlog_bytes",
    "group",
    "Committed writes that this member's copy of the database has not run yet.",
  ),
  databaseRejected: counter(
    "database_rejected_total",
    "group, reason",
    "Rejected calls on this node. A retried transaction counts as a `conflict`.",
  ),

  gatewayRequests: counter(
    "gateway_requests_total",
    "group, status",
    "Requests that this node's gateways answered, by HTTP status.",
  ),
  gatewayCalls: counter("gateway_calls_total", "group", "Calls in the requests to this node's gateways."),
  gatewayRepeats: counter(
    "gateway_repeats_total",
    "group",
    "Resent writes that got their first answer instead of applying again.",
  ),
  gatewayOpenRequests: gauge(
    "gateway_open_requests",
    "group",
    "Requests in flight at this node's gateways, including watches.",
  ),
  gatewayWatches: gauge("gateway_watches", "group", "Open watches at this node's gateways."),
  gatewaySessions: gauge(
    "gateway_sessions",
    "group",
    "Client sessions of the whole group. Reported by nodes with a gateway.",
  ),
  gatewaySessionsBytes: gauge(
    "gateway_sessions_bytes",
    "group",
    "Memory of the group's client sessions and their answers.",
  ),
  gatewaySessionsFull: gauge("gateway_sessions_full", "group", "1 while the group rejects new client sessions."),

  queueJobs: gauge(
    "queue_jobs",
    "group, queue, state",
    "Jobs in the queue. Every member of the group reports the same jobs.",
  ),
  queueOldestWaiting: gauge(
    "queue_oldest_waiting_seconds",
    "group, queue",
    "Time since the oldest waiting job first became due, or 0. Omits delayed jobs.",
  ),
  queueOldestRunning: gauge(
    "queue_oldest_running_seconds",
    "group, queue",
    "Time since the oldest running attempt started, or 0.",
  ),
  queueStalled: gauge(
    "queue_stalled_seconds",
    "group, queue",
    "How long the queue has been stalled, or 0 below three minutes.",
  ),
  queueLag: gauge(
    "queue_lag_items",
    "group, queue",
    "Items of followed lists that the queue has not yet turned into jobs.",
  ),
  queueWorkers: gauge("queue_workers", "group, queue", "Workers of the queue on all nodes."),
  queuePaused: gauge("queue_paused", "group, queue", "1 while the queue is paused."),
  queueProblem: gauge(
    "queue_problem",
    "group, queue, problem",
    "1 while this node reports an advisory problem, such as `failed-jobs`.",
  ),
  queueAttempts: counter(
    "queue_attempts_total",
    "group, queue, result",
    "Attempts that ended on this node. The result is `done` or `failed`.",
  ),

  streamConsumers: gauge("stream_consumers", "stream", "Consumers that this node's producer serves."),
  streamBlocked: gauge(
    "stream_blocked_seconds",
    "stream",
    "How long this node's producer has waited for a consumer that reads nothing, or 0.",
  ),
  streamValuesSent: counter("stream_values_sent_total", "stream", "Values sent, once for each consumer."),
  streamSentBytes: counter("stream_sent_bytes_total", "stream", "Bytes of values sent, once for each consumer."),
  streamValuesMissed: counter(
    "stream_values_missed_total",
    "stream",
    "Values that a consumer missed because it was too slow.",
  ),
  streamValuesReceived: counter("stream_values_received_total", "stream", "Values received by consumers on this node."),
  streamValuesInvalid: counter(
    "stream_values_invalid_total",
    "stream",
    "Received values that could not be decoded or failed schema validation.",
  ),

  serviceServers: gauge("service_servers", "service", "Servers that take calls from this node."),
  serviceFailing: gauge(
    "service_failing",
    "service",
    "1 if most recent calls or handlers of this node failed, else 0.",
  ),
  serviceCalls: counter(
    "service_calls_total",
    "service, result",
    "Finished calls from this node. The result is `ok`, an error code or `aborted`.",
  ),
  serviceCallSeconds: histogram(
    "service_call_seconds",
    "service",
    "Time from a call on this node to its reply or error, including the wait for a server.",
  ),
  serviceCallsInFlight: gauge(
    "service_calls_in_flight",
    "service",
    "Calls from this node that are waiting for a reply.",
  ),
  serviceCallsQueued: gauge("service_calls_queued", "service", "Calls from this node that are waiting for a server."),
  serviceHandlersStarted: counter(
    "service_handlers_started_total",
    "service",
    "Calls that this node's server started.",
  ),
  serviceHandlersFailed: counter(
    "service_handlers_failed_total",
    "service",
    "Handlers that threw anything but a `Rejection`, or whose reply was not sent.",
  ),
  serviceHandlersRunning: gauge("service_handlers_running", "service", "Handlers that are running on this node."),
} as const satisfies Readonly<Record<string, NetworkMetric>>;
