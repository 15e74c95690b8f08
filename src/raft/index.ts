/**
 * The pure Raft core.
 *
 * `Raft.step` takes everything that can happen to a member (ticks, messages, proposals, reads, completed writes), and
 * returns the resulting work (a write, messages, committed entries, confirmed reads). It never waits, and uses no
 * clock, socket or file, so a step can be printed, replayed and simulated.
 *
 * The driver must guarantee:
 *
 * - Writes complete in order, and are reported with `persisted`.
 * - `sendAfterPersist` is sent only after its step's write and all earlier writes.
 * - A member restarts with exactly the state that was durable.
 * - A store that lost data never reuses its member id. A leader that notices a breach reports the follower as
 *   `rolled-back`.
 *
 * Messages may be lost, duplicated and reordered.
 *
 * `raft.ts` dispatches inputs to the roles. `log.ts`, `plan-append.ts` (how a follower compares its log), `progress.ts`
 * and `replication.ts` (a leader's followers), `election.ts`, `read-index.ts`, `configuration.ts`, `durability.ts` and
 * `quorum.ts` each implement one part. `hibernation-heartbeat.ts` replaces the heartbeats of hibernating groups.
 * `vouching.ts` lets a follower commit without the leader's notice.
 * `docs/internals/raft.md` explains the design.
 */

export { type Beat, HibernationHeartbeat, type RestSession, type SeatChange } from "./hibernation-heartbeat.ts";
export { decodeLeaderAnnouncement } from "./lease.ts";
export { bytesOf, isBehind } from "./log.ts";
export { mergePendingMessages } from "./pending-messages.ts";
export { majority } from "./quorum.ts";
export { Raft } from "./raft.ts";
export * from "./types.ts";
