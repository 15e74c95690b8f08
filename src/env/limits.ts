import { assert } from "./assert.ts";

const KiB = 1024;
const MiB = 1024 * KiB;

/** Every bound of the library. The assertions below check the relations between them when the module loads. */
export const LIMITS = {
  // ── Wire ──
  /** One frame on a discovery link, without its header. */
  discoveryFrameBytesMax: 256 * KiB,
  /** One frame on a bond, the link of two members of a group. */
  groupFrameBytesMax: 4 * MiB,
  /** The hello or the close frame on any link. */
  helloBytesMax: 16 * KiB,
  /** The proof in a hello that its sender knows the network's secret. */
  helloProofBytesMax: 256,
  /** Secrets that a node proves on an open link, during a rotation. */
  secretProofsMax: 8,
  /** The text of a close reason, in UTF-8. A longer one is cut. */
  closeReasonBytesMax: 256,
  /** Levels of nesting in one value. */
  valueDepthMax: 512,
  /** Estimated memory of a decoded value with many items. The limit protects from small frames that decode to huge values. */
  valueMemoryBytesMax: 64 * MiB,
  /** Bytes that a link queues for a slow peer before `send` reports that the link is full. */
  linkHighWaterBytes: 1 * MiB,
  /** As `linkHighWaterBytes`, for the link to a consumer of a stream. These bytes come on top of the consumer's own queue. */
  consumerLinkBytes: 512 * KiB,
  /** Bytes that a link queues for a slow peer before it closes as `too-slow`. */
  linkQueuedBytesMax: 64 * MiB,

  // ── Links ──
  /** Frames of one link that are handled before all other links have a turn. A small frame takes about 2 us. */
  framesBeforeRestMax: 1_024,
  /** Dial, TLS and hello together. */
  handshakeTimeoutMs: 5_000,
  /** A peer that does not accept our close within this time is cut off. */
  closeTimeoutMs: 2_000,
  /** An idle link is probed after the first time without traffic, and closed after the second. */
  keepAliveIntervalMs: 2_000,
  keepAliveTimeoutMs: 8_000,
  /**
   * Connections whose peer has not proved yet that it belongs to the network. One remote address (IPv6: one /64) may
   * have a quarter of them.
   */
  handshakesInProgressMax: 512,
  handshakesPerAddressMax: 128,
  /** Handshakes that begin in one turn of the event loop. Each blocks it twice, for about a millisecond. */
  handshakesPerTurnMax: 4,
  /** Dials of one node at a time. The longer they take, the fewer run at once. */
  dialsAtOnceMin: 8,
  dialsAtOnceMax: 256,
  /** Incoming connections. One address may belong to several processes, each with all the consumers it may have. */
  connectionsPerAddressMax: 5_120,
  connectionsMax: 8_192,
  /** Bytes that a connection queues for a slow peer before `write` reports that it is full. */
  streamHighWaterBytes: 256 * KiB,
  /**
   * Two nodes use a connection of its own for a group if they share fewer groups than this with lower ids. So a program
   * with few groups needs no carrier, and its groups do not wait for each other.
   */
  ownConnectionsMax: 8,
  /** Carriers between this node and one peer. One is enough; more arise from dials that cross and from broken connections. */
  carriersPerPeerMax: 4,
  /** Carried links of all peers whose hello has not arrived. Each may hold a part of one. */
  carriedHandshakesMax: 4_096,
  /** Streams of one peer on a carrier: one for each group, and one more while a link is replaced. */
  carriedStreamsMax: 1_024,
  /** The receive window of a carried stream, and its minimum on a slow line. */
  carriedWindowBytes: 256 * KiB,
  carriedWindowBytesMin: 32 * KiB,
  /**
   * Bytes of one carried stream that are sent before the others have their turn. With its header such a frame is one
   * TLS record, so it arrives in one buffer.
   */
  carriedPieceBytes: 16 * KiB - 10,
  /** One frame of a carrier, without its header. Other versions may send longer pieces. */
  carrierFrameBytesMax: 64 * KiB,
  /** A carrier without streams is closed after this time. */
  carrierIdleMs: 5_000,
  /** Addresses behind one host name, such as the pods of a service. All of them may be peers. */
  resolvedAddressesMax: 1_024,
  /** Peers whose last good address a node remembers. */
  reachedAddressesMax: 4_096,

  // ── Discovery ──
  /** One signed catalog entry. */
  entryBytesMax: 16 * KiB,
  attributesBytesMax: 4 * KiB,
  tagsMax: 64,
  tagBytesMax: 128,
  nodeNameBytesMax: 128,
  addressesMax: 32,
  addressBytesMax: 280,
  entryGroupsMax: 256,
  entryStreamsMax: 256,
  ticketsMax: 16,
  ticketBytesMax: 8 * KiB,
  /** Keys of one validator. A token that names no key is tried with each. */
  ticketKeysMax: 64,
  /** Certificates in one ticket: the leaf and its intermediates. */
  ticketCertificatesMax: 5,
  /** A file of certificates or keys, and an answer of a key server. */
  ticketSourceBytesMax: 1024 * KiB,
  /** An admitted peer stays for this time after the end of its ticket. Its next ticket may be on its way, and clocks differ. */
  ticketGraceMs: 30_000,
  /** A newcomer is judged within this time, or told to come again. A 0.1.0 member forms its own group after two seconds without a reply. */
  judgeMsMax: 500,
  /** The entrance waits this long for a verdict on a peer with the feature `admission`, which founds nothing meanwhile. A link takes four verdicts, and each that is late costs a dial. */
  entranceJudgeMsMax: 2_000,
  /** Peers on which one rule keeps a verdict. It is above `catalogEntriesMax`, and the rest is for strangers. */
  standingsMax: 16_384,
  /** Links of peers that are not admitted yet. The oldest one gives way. */
  entrantsMax: 256,
  catalogEntriesMax: 10_000,
  /** Entries of departed or forgotten peers that are remembered, so that old gossip cannot bring them back. */
  tombstonesMax: 10_000,
  /** Contents of one discovery frame. A digest item has at most 58 bytes. */
  frameEntriesMax: 256,
  frameDigestItemsMax: 4_096,
  frameRangesMax: 64,
  /** Open discovery links, incoming and outgoing. */
  discoveryLinksMax: 1_024,
  bootstrapMax: 64,
  /** Peers whose newest entry is remembered as verified, for the other nodes of the same process. */
  provenEntriesMax: 4_096,
  /** Concurrent dials to peers that should learn of this node. */
  introductionsMax: 16,
  /**
   * Round trips that this node measures at a time, peers that may measure theirs to it at a time, and pings on one link
   * of such a peer.
   */
  probesMax: 8,
  probeLinksMax: 64,
  probePingsMax: 16,
  /** Visitors that look at one node at a time. If one more comes, the one that was silent for longest is closed. */
  visitorsMax: 8,
  /** The time between two answers to one visitor, and the time after which an idle visitor is closed. */
  visitorIntervalMs: 100,
  visitorIdleMs: 30_000,
  /** Events that a node remembers for visitors, a few for each group, and points of the history of each group, one in so much time. */
  eventsKept: 1_024,
  historyPointsMax: 180,
  historyIntervalMs: 5_000,
  /** One answer to a visitor, and the frames that carry it. */
  inspectionAnswerBytesMax: 4 * MiB,
  inspectionPieceBytes: 60 * KiB,
  inspectionFrameBytesMax: 64 * KiB,
  /** Why a node refuses a question. A group without a leader names all voters that are missing. */
  refusalReasonBytesMax: 1 * KiB,
  /** Operators that a node answers at a time, the request of one, and a line of its answer. */
  operatorsMax: 8,
  operatorRequestBytesMax: 4 * KiB,
  operatorLineBytesMax: 64 * KiB,
  /** An operator that sends no request, or does not read its answer, is ended after this time. */
  operatorIdleMs: 60_000,
  /** Nodes that one visitor asks, and how many at a time. */
  surveyNodesMax: 512,
  surveyVisitsAtOnceMax: 32,
  /**
   * Signatures verified in one turn of the event loop, from all senders, and the time between two such turns. A
   * signature takes 0.1 to 0.25 ms.
   */
  verificationsPerTurnMax: 16,
  verificationTurnMs: 5,
  /** An entry's timestamp may be ahead of the local clock by this much. */
  clockDriftMsMax: 50_000,

  // ── Storage ──
  /** Ids of earlier openings of a store that are kept. Peers recognize the store by them. */
  openingIdsMax: 256,
  /** The encoded voters that belong to a snapshot. */
  snapshotConfigurationBytesMax: 64 * KiB,
  /** One chunk of a snapshot's data, on disk and in memory. */
  snapshotChunkBytes: 256 * KiB,
  /** Chunks of one snapshot: 16 GiB. */
  snapshotChunksMax: 65_536,
  /** A snapshot is taken after this much applied data, however few entries it has. As much of the log is kept before it. */
  snapshotEveryBytes: 64 * MiB,
  /** One encoded value that a machine's `snapshot` yields. */
  snapshotPartBytesMax: 16 * MiB,
  /**
   * The size of the log's first segment. Each later one is twice as large, up to the maximum, or as large as a single
   * write needs.
   */
  segmentBytesMin: 1 * MiB,
  segmentBytesMax: 16 * MiB,
  /** The end of each segment is reserved for terms and votes, so that a member with a full disk can still vote. */
  segmentReserveBytes: 64 * KiB,
  /** One encoded write, which is one record. */
  storageWriteBytesMax: 256 * MiB,
  /** Writes that wait for the disk share one sync, up to about this size. */
  storageBatchBytesMax: 4 * MiB,

  // ── Groups ──
  /** One encoded command. */
  commandBytesMax: 1 * MiB,
  /** One encoded batch of `executeMany`, which is one log entry. */
  batchBytesMax: 2 * MiB,
  batchCommandsMax: 65_536,
  /** Batches that share one log entry. Further ones join while the entry is smaller than `runBytesMax`. */
  runBatchesMax: 1_024,
  runBytesMax: 64 * KiB,
  /** One log entry: a batch, the batches that share the entry, and the log's own fields. */
  entryDataBytesMax: 2 * MiB + 128 * KiB,
  /**
   * Open sessions of a group. Beyond this number the sessions end whose owners were away longest. As many ended
   * sessions are remembered.
   */
  sessionsMax: 10_000,
  /** Sessions that one log entry ends. */
  sessionEndsMax: 1_024,
  /** Results that are kept for `outcomeOf`, of commands whose callers gave up waiting. */
  outcomesMax: 256,
  /** Commands of one member that are sent and not answered. */
  windowEntriesMax: 4_096,
  windowBytesMax: 16 * MiB,
  /** Capacity beyond the window that only renewals, releases and expiry may use. A leader keeps as many bytes for sessions with nothing queued. */
  reservedEntriesMax: 256,
  reservedBytesMax: 4 * MiB,
  /** The size of one append message, and the bytes in flight to one follower. */
  appendBytesMax: 1 * MiB,
  appendEntriesMax: 1_024,
  inflightBytesMax: 8 * MiB,
  /** Raft messages in one frame. */
  raftMessagesMax: 64,
  /** Requests that a leader has accepted and not appended yet. It appends once a turn. */
  leaderRequestsMax: 16_384,
  leaderRequestBytesMax: 64 * MiB,
  /** Bytes that a leader has appended and not committed. Further requests wait. */
  leaderUncommittedBytesMax: 16 * MiB,
  /** Bonds of one member: links to other members of its group. */
  bondsMax: 1_024,
  /** Bonds to observers that follow the log, of a member, and of a leader, which has other work. */
  observersMax: 64,
  leaderObserversMax: 16,
  /** Bonds of a leader to observers that have commands or strong reads for it. */
  observersWithRequestsMax: 512,
  /** Members without a vote that fetch committed entries from one member, and from a leader. */
  fetchersMax: 32,
  leaderFetchersMax: 8,
  /** Strong reads of one member that wait for a leader. */
  readsMax: 65_536,
  /** Decoders of log entries use it too, so older members refuse a larger group. */
  votersMax: 5,
  expectMax: 5,
  groupsPerNetworkMax: 256,
  nameBytesMax: 256,
  /** Commands of one machine, and as many queries; and the length of their names. */
  machineHandlersMax: 256,
  handlerNameBytesMax: 128,

  // ── Collections ──
  /** A key, encoded. */
  collectionKeyBytesMax: 1 * KiB,
  /** Calls of one process that took items and ended with `outcome-unknown`, until `outcomeOf` returns them; and the bytes of those items. */
  unclaimedItemsMax: 10_000,
  unclaimedBytesMax: 16 * MiB,
  /** Other answers that a process keeps for `outcomeOf`. */
  lateAnswersMax: 1_024,
  /** Operations and notes of one transaction. */
  transactionStepsMax: 131_072,
  /** Calls of all processes that wait in line for keys that others write as well. Members have to agree on it, so it never changes. */
  linePlacesMax: 10_000,
  /** Writes of one process that wait until their group's version is known. */
  heldWritesMax: 10_000,
  /** Calls that wait for a lock, in one group. It never changes either. */
  lockWaitersMax: 10_000,
  /** Calls that hold one lock at a time. */
  lockPermitsMax: 10_000,
  /** Changes of a map, set or cell that wait for one watcher. Beyond it only the last change of each key is kept. */
  watchBytesMax: 32 * MiB,
  secretCharactersMin: 16,
  /** Open problems of one node. Further ones are not reported. */
  problemsMax: 512,
  // ── Streams ──
  /** One encoded value of a stream. */
  streamValueBytesMax: 4 * MiB,
  /** Values that are sent in one turn share a frame. A new frame begins after these bytes. */
  streamChunkBytes: 64 * KiB,
  /** Buffers of full frames that a producer keeps for reuse. Each has twice `streamChunkBytes`. */
  streamSpareBuffersMax: 16,
  streamFrameBytesMax: 4 * MiB + 128 * KiB,
  /**
   * Values that one consumer reads in a turn, from all its links, though its schema refuses them. A thorough schema
   * takes about 5 us for each.
   */
  streamRefusedBeforeRestMax: 1_024,
  /** The encoded criteria of a consumer. */
  streamCriteriaBytesMax: 4 * KiB,
  /**
   * Defaults for the values, and their bytes, that wait for one consumer at the producer, and for the program at the
   * consumer.
   */
  streamQueuedMax: 1_024,
  streamQueuedBytesMax: 8 * MiB,
  /** Distinct criteria that one producer counts separately: those of its consumers, and those of consumers that may come back. */
  streamLanesMax: 4_160,
  /** Calls of `send` that wait at one producer. */
  streamSendsMax: 16_384,
  /**
   * After the last consumer with some criteria is gone, the producer counts on for this time, so that a consumer that
   * comes back learns how many values it missed.
   */
  streamLaneKeptMs: 60_000,
  /** Such criteria of one producer. */
  streamLanesKeptMax: 64,
  /** Recently lost producers whose position a consumer remembers. */
  streamProgressMax: 4_096,
  consumersPerNetworkMax: 1_024,
  /** Links of one producer. */
  streamConsumersMax: 4_096,
  /** A closing producer waits this long for its consumers to take the queued values. */
  streamDrainTimeoutMs: 5_000,

  /** Events that may wait for a slow reader of a subscription. Beyond this number it gets a `reset` instead. */
  subscriptionItemsMax: 1_024,
} as const;

assert(LIMITS.commandBytesMax < LIMITS.batchBytesMax, "a batch holds at least one command");
assert(LIMITS.streamValueBytesMax * 16 <= LIMITS.valueMemoryBytesMax, "a long series of numbers fits its memory");
assert(LIMITS.batchBytesMax + 64 * KiB < LIMITS.groupFrameBytesMax, "a frame holds the largest entry and its envelope");
assert(
  LIMITS.batchBytesMax + LIMITS.runBytesMax + 8 * LIMITS.runBatchesMax + KiB < LIMITS.entryDataBytesMax,
  "an entry holds the largest batch and those before it",
);
assert(
  LIMITS.appendBytesMax + LIMITS.entryDataBytesMax + 64 * KiB < LIMITS.groupFrameBytesMax,
  "an append may overshoot by one entry",
);
assert(
  LIMITS.inflightBytesMax <= LIMITS.leaderUncommittedBytesMax,
  "what a follower may have in flight may also be appended",
);
assert(LIMITS.windowBytesMax * 2 <= LIMITS.leaderRequestBytesMax, "one member alone does not fill a leader's room");
assert(LIMITS.appendBytesMax <= LIMITS.inflightBytesMax, "the window holds at least one append");
assert(LIMITS.entryBytesMax * 8 <= LIMITS.discoveryFrameBytesMax, "a frame holds several entries");
assert(LIMITS.attributesBytesMax < LIMITS.entryBytesMax, "an entry holds its attributes");
assert(LIMITS.ticketBytesMax + LIMITS.attributesBytesMax < LIMITS.entryBytesMax, "an entry holds a large ticket too");
assert(LIMITS.frameDigestItemsMax * 58 + 8 * KiB < LIMITS.discoveryFrameBytesMax, "a frame holds its digest items");
assert(LIMITS.frameEntriesMax <= LIMITS.frameDigestItemsMax, "what is asked for in one frame was listed in one");
assert(LIMITS.discoveryLinksMax < LIMITS.connectionsMax, "discovery leaves connections to the others");
assert(LIMITS.helloProofBytesMax + 512 < 1 * KiB, "a hello holds proof and envelope beside its payload");
assert(LIMITS.closeReasonBytesMax + 64 < LIMITS.helloBytesMax, "a close frame holds its reason");
assert(LIMITS.handshakesPerAddressMax * 4 <= LIMITS.handshakesInProgressMax, "one address cannot take all handshakes");
assert(LIMITS.handshakesInProgressMax <= LIMITS.connectionsMax, "a handshake counts as a connection");
assert(LIMITS.streamHighWaterBytes <= LIMITS.linkHighWaterBytes, "a connection is full before its link is");
assert(LIMITS.streamHighWaterBytes <= LIMITS.consumerLinkBytes, "also before that of a stream is");
assert(
  LIMITS.carriedPieceBytes * 2 <= LIMITS.carriedWindowBytesMin,
  "a stream goes on while its receiver gives it room",
);
assert(LIMITS.carriedPieceBytes + 4 <= LIMITS.carrierFrameBytesMax, "a frame holds a piece and its stream's id");
assert(LIMITS.keepAliveIntervalMs * 2 < LIMITS.keepAliveTimeoutMs, "a probe is answered before the link is given up");
assert(LIMITS.segmentReserveBytes * 4 <= LIMITS.segmentBytesMin, "a segment is mostly for entries");
assert(LIMITS.openingIdsMax * 16 * 2 < LIMITS.segmentReserveBytes, "a segment's first record is small");
assert(LIMITS.segmentBytesMin <= LIMITS.segmentBytesMax, "segments grow");
assert(LIMITS.storageBatchBytesMax < LIMITS.segmentBytesMax, "a large segment holds several batches");
assert(LIMITS.entryDataBytesMax + KiB < LIMITS.storageWriteBytesMax, "a write holds the largest entry");
assert(
  LIMITS.snapshotChunksMax * 32 + LIMITS.snapshotConfigurationBytesMax + KiB < LIMITS.groupFrameBytesMax,
  "a frame holds what is known of the largest snapshot",
);
assert(LIMITS.snapshotChunkBytes + KiB < LIMITS.groupFrameBytesMax, "a frame holds a chunk");
assert(LIMITS.leaderFetchersMax < LIMITS.fetchersMax, "a leader feeds fewer than others do");
assert(
  LIMITS.observersMax + LIMITS.observersWithRequestsMax < LIMITS.bondsMax,
  "observers leave bonds to voters and spares",
);
assert(LIMITS.groupsPerNetworkMax * 2 <= LIMITS.carriedStreamsMax, "a carrier has room for all groups, twice");
assert(LIMITS.expectMax <= LIMITS.votersMax, "founders are voters");
assert(
  LIMITS.linkHighWaterBytes + LIMITS.groupFrameBytesMax < LIMITS.linkQueuedBytesMax,
  "a frame fits a link that is not full",
);
assert(
  LIMITS.streamChunkBytes + LIMITS.streamValueBytesMax + KiB < LIMITS.streamFrameBytesMax,
  "a frame of values may overshoot by one",
);
assert(LIMITS.streamValueBytesMax < LIMITS.streamQueuedBytesMax, "a queue holds the largest value");
assert(
  LIMITS.streamConsumersMax + LIMITS.streamLanesKeptMax <= LIMITS.streamLanesMax,
  "each consumer may have criteria of its own",
);
assert(
  LIMITS.streamConsumersMax + LIMITS.consumersPerNetworkMax <= LIMITS.connectionsPerAddressMax,
  "one address may have all consumers of a producer, and room for others",
);
assert(
  LIMITS.connectionsPerAddressMax + LIMITS.bondsMax + LIMITS.discoveryLinksMax < LIMITS.connectionsMax,
  "one address leaves room for the bonds and links of others",
);
assert(LIMITS.inflightBytesMax < LIMITS.linkQueuedBytesMax, "replication alone never closes a link");
