/** Connections between group members: one link per pair, its handshake and frames, and the status that each member reports. */

export { awaitAnswer } from "./await-answer.ts";
export type { SeatOffer } from "./beat-frame.ts";
export type { Bond } from "./bond.ts";
export { Bonds, type BondsOptions, GROUP_PROTOCOL, type LinkDecision, StatusSender } from "./bonds.ts";
export { type ComparisonFrame, DIGESTS_MAX, type Digest, MAJORITY_MAX } from "./comparison-frames.ts";
export { type KeptApart, REFUSED_US } from "./formation-blockers.ts";
export { type BondFrame, decodeHello, FRAME_COMMANDS_MAX, LOST_TOLD_MAX, UNSUPPORTED_MEMBERS_MAX } from "./frames.ts";
export { observersOf } from "./observer-peers.ts";
export { type OutcomeFrame, THROWN_MAX, type ThrownCommand } from "./outcome-frames.ts";
export { type Seat, SILENT_BEATS, type Sleeper } from "./pair-heartbeat.ts";
export type { RemovalAnswer, RemovalFrame } from "./removal-frames.ts";
export { GROUP_FEATURE, SharedLinks } from "./shared-links.ts";
export { chunksOf, HASH_BYTES, type SnapshotFrame, type SnapshotOffer } from "./snapshot-frames.ts";
export { DISTANCE_MAX, LEFT_MAX, type MemberStatus, NO_STORE } from "./status.ts";
export { NO_STORE_HISTORY, storeHistoryOf } from "./store-history.ts";
export { isSyncFrame, type SyncFrame, type SyncRefusal } from "./sync-frames.ts";
