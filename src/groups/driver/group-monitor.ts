import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { Entry, HardState, Index, LogPosition, MemberId, Persist, SnapshotMark, Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";

/** The member that an event belongs to. */
export interface MonitorSource {
  readonly peer: PeerId;
  readonly group: UniqueId;
  /** The peer and its store. A new store is a new member. */
  readonly member: MemberId;
  /** Undefined while the store belongs to no incarnation. */
  readonly incarnation: IncarnationId | undefined;
}

/** The position after which a store's log starts, and the snapshot of everything before it. */
export interface LogStart {
  readonly base: LogPosition;
  readonly snapshot: SnapshotMark;
}

/** Lets a test choose the leader. No invariant depends on it. */
export interface LeaderChoice {
  /** Starts an election now. Voters that are in contact with a leader still deny their vote. */
  campaign(): void;
  /** Transfers leadership to `to`, if this voter is the leader. */
  transfer(to: MemberId): void;
}

/** Reports the end of a call, with its error if it failed. */
export type EndCall = (error?: unknown) => void;
/** Reports the start of a write or a strong read. */
export type StartCall = (name: string) => EndCall;

/**
 * Receives the events of a group's members, for the simulator's invariants. The calls are synchronous, and come in the
 * order in which things happen on that member. An implementation must not throw, and must not call the driver.
 */
export interface GroupMonitor {
  /** A member is being created. `roleOf` may be called between events, and returns undefined once it has closed. */
  readonly onMember?: ((peer: PeerId, group: string, roleOf: () => string | undefined) => StartCall) | undefined;
  /** The driver starts, with the content of its store. This is the first call for a store. */
  onStart(source: MonitorSource, hardState: HardState, entries: readonly Entry[], start?: LogStart): void;
  /** This member may vote. `steering` lets a test choose the leader. */
  onVoter(source: MonitorSource, steering: LeaderChoice): void;
  /** The driver passed this write to the store, after all earlier ones. */
  onWrite(source: MonitorSource, persist: Persist): void;
  /** This hard state is durable. Called before any message that depends on it is sent. */
  onHardStateDurable(source: MonitorSource, writeId: number, hardState: HardState): void;
  /** The whole write is durable. Called before any message that depends on it is sent. */
  onDurable(source: MonitorSource, writeId: number): void;
  /** This member is sending a granted vote. */
  onVote(source: MonitorSource, term: Term, candidate: MemberId): void;
  /** The in-memory log was truncated starting at `from`. The write may still be in flight. */
  onTruncate(source: MonitorSource, from: Index): void;
  /** These entries were appended to the in-memory log. The write may still be in flight. */
  onAppend(source: MonitorSource, entries: readonly Entry[]): void;
  /** This member leads the term, with these voters. */
  onLeader(source: MonitorSource, term: Term, voters: readonly MemberId[]): void;
  /** This leader advanced the group's time to the voters' wall clocks. */
  onClockJump?(source: MonitorSource, timeMs: number): void;
  /** This member learned that all entries up to `index` are committed. `term` is its current term. */
  onCommit(source: MonitorSource, index: Index, term: Term): void;
  /** The replica applied this entry. `position` is the number of commands applied after it. */
  onApply(source: MonitorSource, entry: Entry, position: number, isHalted?: boolean): void;
  /** A snapshot of this position replaced the log and the state. */
  onRestore(source: MonitorSource, snapshot: SnapshotMark): void;
  /** The replica copied another member's state at this position. The log is unchanged. */
  onRepair(source: MonitorSource, place: SnapshotMark): void;
  /** The log now starts after `upTo`. The member's snapshot covers everything up to `snapshot`. */
  onCompact(source: MonitorSource, upTo: Index, snapshot: Index): void;
  /**
   * A recovery starts the incarnation of `later` with the state that this whole log produces. Called before that driver
   * starts.
   */
  onRecover(
    former: MonitorSource,
    later: MonitorSource,
    log: { readonly base: Index; readonly entries: readonly Entry[] },
  ): void;
  /** The member quarantined its store. No more calls follow for that store. */
  onSetAside(source: MonitorSource): void;
  /** The application discards its closed store of this group, so the group may start again empty. */
  onDiscard?(group: UniqueId): void;
}
