import { boolean, list, number, object, optional, peerId, text, texts } from "./schema-builders.ts";

export type ReportedProblem = ReturnType<typeof reportedProblem>;
const reportedProblem = object({
  code: text,
  /**
   * Distinguishes problems with the same code. Equal on all nodes that report the same fact, such as the id of an
   * unreachable voter.
   */
  key: text,
  /** The id of the group concerned. */
  group: optional(text),
  message: text,
  sinceMs: number,
});

const collectionReport = object({
  name: text,
  /** The kind of collection, such as `map`, `priority-queue` or `locks`. */
  kind: text,
  entries: number,
});

export type LockReport = ReturnType<typeof lockReport>;
const lockReport = object({
  /** The name of the locks that it belongs to. */
  collection: text,
  /** As text, and shortened if it is long. */
  key: optional(text),
  /** The id of the peer that holds it. Of several holders the first one. */
  holder: peerId,
  holders: number,
  /** The token of the first holder's lease, which distinguishes the locks of one collection. */
  token: number,
  /** The lock has been held at least since this time. A node keeps 15 minutes of history, in steps of 5 s. */
  sinceMs: number,
  /** Calls that wait for it. */
  waiting: number,
});

export type QueueReport = ReturnType<typeof queueReport>;
export const queueReport = object({
  name: text,
  counts: object({
    waiting: number,
    delayed: number,
    blocked: number,
    running: number,
    done: number,
    failed: number,
    cancelled: number,
  }),
  workers: number,
  isPaused: boolean,
  /** How long ago the oldest waiting job first became due. Undefined if no job is waiting. */
  oldestWaitingMs: optional(number),
  /** The items of followed lists that are not yet jobs. Undefined if it follows none. */
  lag: optional(number),
  /** Only while the queue is stalled, and only in a node's report. */
  stall: optional(
    object({
      lengthMs: number,
      /** The oldest running job. `worker` is a peer's id in a report, and its name in a summary. */
      job: optional(object({ id: text, worker: text, ageMs: number })),
    }),
  ),
});

/** Statistics of a collection group, without entries. */
export type CollectionsReport = ReturnType<typeof collectionsReport>;
const collectionsReport = object({
  /** The memory that all collections take, and the memory that they may take. */
  bytes: number,
  bytesMax: number,
  count: number,
  /** The collections with the most entries, out of `count`. */
  listed: list(collectionReport),
  lockCount: number,
  /** Some of the `lockCount` held locks: most waiters first, then longest held. */
  locks: list(lockReport),
  /** Calls that wait for any lock. */
  waiting: number,
  /** Both are undefined if the group has no job queues. */
  queueCount: optional(number),
  /** Some of the `queueCount` queues: those that lack a worker or are stalled, then those with the most jobs. */
  queues: optional(list(queueReport)),
  /**
   * Both are undefined unless this member has a gateway. The first has its own totals, and the second is the group's.
   */
  gateway: optional(
    object({
      requests: number,
      rejected: number,
      calls: number,
      repeats: number,
      openRequests: number,
      watches: number,
    }),
  ),
  sessions: optional(object({ count: number, bytes: number, isFull: boolean })),
});

export type DatabaseReport = ReturnType<typeof databaseReport>;
const databaseReport = object({
  bytes: number,
  /** Only while this member is copying the file from another one. */
  copy: optional(object({ bytes: number, totalBytes: number })),
  /** Only while a transaction holds the writer lock. See `WriterLockStats`. */
  writerLock: optional(object({ holder: optional(peerId), heldMs: number, waiters: list(peerId), waiting: number })),
});

/** The application's calls that ended on this node in the last minute. */
export type CallsReport = ReturnType<typeof callsReport>;
const callsReport = object({
  count: number,
  /** Calls that are meant to wait do not count here. */
  slowestMs: number,
  failures: list(object({ code: text, count: number })),
});

/** What this member has seen in the last five minutes. */
export type InstabilityReport = ReturnType<typeof instabilityReport>;
const instabilityReport = object({
  failovers: number,
  /** Its own leaderships that ended without a transfer. The reason is `blocked`, `cut-off` or `unknown`. */
  losses: list(object({ reason: text, count: number, blockedMs: number })),
  /** The members whose connections broke and came back most often. */
  reconnections: list(object({ peer: peerId, count: number })),
});

/**
 * One member's view of a group. A client that could not observe the group gets only the fields up to `votersConnected`.
 */
export type GroupReport = ReturnType<typeof groupReport>;
const groupReport = object({
  id: text,
  state: text,
  voters: number,
  /** Only two members may vote, so a single failure can stop the group. */
  isPair: optional(boolean),
  /** This member votes, but its disk is full or stuck. */
  cannotStore: optional(boolean),
  votersConnected: number,
  name: optional(text),
  isObserver: optional(boolean),
  term: optional(number),
  leader: optional(text),
  /** The member is not online, but its group has a leader that serves. */
  isCatchingUp: optional(boolean),
  /** The ids of the voters. */
  voterIds: optional(texts),
  /** The ids of the voters that this member cannot reach. */
  missingIds: optional(texts),
  /** A new node has the address or the name of a missing voter. */
  hasReplacedVoter: optional(boolean),
  /** This member keeps the group's data in memory, and is no observer. */
  isInMemory: optional(boolean),
  /** Commands that this member applied. */
  position: optional(number),
  /** Commands applied in a second, over the last half minute. Undefined while the member catches up. */
  perSecond: optional(number),
  /** Each is undefined if there is nothing to report. */
  calls: optional(callsReport),
  instability: optional(instabilityReport),
  /** `ageMs` counts from the last backup that this process served, or else from the first request of a continuous one. */
  backup: optional(object({ ageMs: number, intervalMs: optional(number) })),
  /** Only on the leader: committed log entries that the slowest reachable voter has not acknowledged yet. */
  lag: optional(number),
  /** Undefined if the group runs a custom state machine. */
  collections: optional(collectionsReport),
  /** Only for a SQLite database. */
  database: optional(databaseReport),
  /** The timers that are set. Only for a state machine with `onTimer`. */
  timers: optional(number),
  /** The state machine version that the group uses. */
  version: optional(number),
  /** The first of the `requiredCommandCount` commands that a build must have. Both are present with `version`. */
  requiredCommands: optional(texts),
  requiredCommandCount: optional(number),
  /**
   * A newer version that some member has. Only the leader's `waitsFor` and `inMs` count, because it decides on the
   * switch.
   */
  pendingVersion: optional(object({ version: number, waitsFor: list(peerId), inMs: optional(number) })),
});

export type PeerReport = ReturnType<typeof peerReport>;
const peerReport = object({
  id: peerId,
  name: text,
  addresses: texts,
  /** When an unreachable voter was last heard from. Undefined for other peers. */
  heardMs: optional(number),
  /** The validators' descriptions of its tickets, and their expiry. Undefined if no rule has admitted it. */
  admitted: optional(object({ by: texts, untilMs: optional(number) })),
  isRelay: optional(boolean),
  /** Only from a relay: whether it can open a circuit to this peer. */
  hasRelayLink: optional(boolean),
  /** The relays that carry links between the reporting node and this peer. */
  relayedBy: optional(list(peerId)),
  /** The two nodes have a direct connection through their NATs. */
  isPunched: optional(boolean),
});

export type StreamPeerReport = ReturnType<typeof streamPeerReport>;
const streamPeerReport = object({
  id: peerId,
  values: number,
  missed: number,
  /** Values that wait for the consumer. */
  queued: number,
  /**
   * The part of the values that the consumer got, over the last half minute, from 0 to 1. Undefined if there were none.
   */
  share: optional(number),
});

export type StreamReport = ReturnType<typeof streamReport>;
const streamReport = object({
  name: text,
  /** `producer` or `consumer`. */
  role: text,
  /** Values sent, once for each consumer, or received, since the node opened the stream. */
  values: number,
  /** Values that consumers wanted and did not get. */
  missed: number,
  /** The linked consumers of a producer, or the linked producers of a consumer. */
  peerCount: number,
  /** Some of these, the slowest ones first. */
  peers: list(streamPeerReport),
});

/** The calls of one role in the last half minute. */
export type RecentCallsReport = ReturnType<typeof recentCallsReport>;
const recentCallsReport = object({
  perSecond: number,
  /** Handlers that failed, or calls that failed or got no answer in time. */
  failedPerSecond: number,
  /** A histogram without its empty buckets. Only callers measure durations. */
  durations: list(object({ fromMs: number, toMs: number, count: number })),
});

export type ServiceReport = ReturnType<typeof serviceReport>;
const serviceReport = object({
  name: text,
  /** `server` or `caller`. */
  role: text,
  /** Calls that a server has started or a caller has finished. */
  calls: number,
  /** Handlers that failed, or calls that got no answer. A `Rejection` is not a failure. */
  failed: number,
  /** Handlers that are running, or calls that were sent and wait for their reply. */
  inFlight: number,
  /** Calls that wait for a server. Always 0 on a server. */
  queued: number,
  recent: optional(recentCallsReport),
});

export type AdmissionReport = ReturnType<typeof admissionReport>;
const admissionReport = object({
  /** Peers that this node knows of, and does not admit. */
  notAdmitted: list(
    object({
      id: peerId,
      name: text,
      /** True if a validator cannot decide right now, false if the peer is rejected. */
      isUndecided: boolean,
      reason: text,
    }),
  ),
});

export type RotationReport = ReturnType<typeof rotationReport>;
const rotationReport = object({
  /** The number of the node's secrets. */
  secrets: number,
  /**
   * `new` if the node got its first secret after the others, `old` if it got another one later, `unknown` if it got
   * them together.
   */
  first: text,
  /** The inspector has proved the node's first secret. */
  isFirstProved: boolean,
  /** The ids of linked peers that have not. */
  peersWithoutFirst: texts,
});

/** A node's report to an inspection client. Plain JSON; later versions only add fields. */
export type NodeReport = ReturnType<typeof readReport>;

/**
 * Checks a report that came from a node. Unknown fields are dropped.
 *
 * @throws DecodeError
 */
export const readReport = object({
  version: number,
  /** The wall clock of the node. */
  atMs: number,
  id: text,
  name: text,
  addresses: texts,
  isRelay: optional(boolean),
  tags: optional(texts),
  zone: optional(text),
  /** The version of mosaik. */
  software: text,
  isReady: boolean,
  /** The node's uptime. */
  upMs: number,
  /** The memory of the whole process. Undefined in a simulation. */
  memoryBytes: optional(number),
  /** The absolute path of the data directory, if the node has one. */
  dataDir: optional(text),
  /** Free space on the data directory's disk. Undefined without a data directory. */
  diskFreeBytes: optional(number),
  problems: list(reportedProblem),
  /** Problems that do not change the verdict. */
  advisories: optional(list(reportedProblem)),
  groups: list(groupReport),
  /** Other nodes that this one knows, including unreachable voters of its groups. */
  peers: list(peerReport),
  /**
   * Streams that the node produces or consumes: the first ones of `streamCount`. A stream that it does both with is
   * there twice.
   */
  streams: optional(list(streamReport)),
  streamCount: optional(number),
  /** The first services of `serviceCount`, once for each role that the node has in them. */
  services: optional(list(serviceReport)),
  serviceCount: optional(number),
  /** Undefined if the network has no `require` on this node. */
  admission: optional(admissionReport),
  /** Undefined unless the node has several secrets. */
  rotation: optional(rotationReport),
});
