/** Connections between group members: one link per pair, its handshake and frames, and the status that each member reports. */

export { awaitAnswer } from "./await-answer.ts";
export type { SeatOffer } from "./beat-frame.ts";
export type { Bond } from "./bond.ts";
export { Bonds, type BondsOptions, GROUP_PROTOCOL, type LinkDecision, StatusSender } from "./bonds.ts";
export { type KeptApart, REFUSED_US } from "./formation-blockers.ts";
export {
  chunksOf,
  DIGESTS_MAX,
  type Digest,
  FRAME_COMMANDS_MAX,
  HASH_BYTES,
  type RemovalAnswer,
  type SnapshotOffer,
  THROWN_MAX,
  type ThrownCommand,
} from "./frame-codecs.ts";
export {
  type BondFrame,
  type ComparisonFrame,
  decodeHello,
  isSyncFrame,
  LOST_TOLD_MAX,
  MAJORITY_MAX,
  type OutcomeFrame,
  type RemovalFrame,
  type SnapshotFrame,
  type SyncFrame,
  type SyncRefusal,
  UNSUPPORTED_MEMBERS_MAX,
} from "./frames.ts";
export { observersOf } from "./observer-peers.ts";
export { type Seat, SILENT_BEATS, type Sleeper } from "./pair-heartbeat.ts";
export { GROUP_FEATURE, SharedLinks } from "./shared-links.ts";
export { DISTANCE_MAX, LEFT_MAX, type MemberStatus, NO_STORE } from "./status.ts";
export { NO_STORE_HISTORY, storeHistoryOf } from "./store-history.ts";
