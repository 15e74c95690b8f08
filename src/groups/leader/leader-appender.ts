import { assert, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { ENTRY_NOOP, type Entry, type Index, type MemberId, type Term } from "../../raft/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { Draft } from "../driver/raft-driver.ts";
import type { NumberedBatch } from "../log/batch-codec.ts";
import { EntryArena } from "../log/entry-arena.ts";
import {
  decodeVersion,
  ENTRY_COMMANDS,
  ENTRY_CONFIGURATION,
  ENTRY_OPEN,
  ENTRY_SESSION,
  ENTRY_SESSION_END,
  ENTRY_VERSION,
  encodeConfiguration,
  encodeOpen,
  encodeRun,
  encodeSession,
  encodeSessionEnd,
  encodeTime,
  encodeVersion,
  TIME_MS_MAX,
  timeOf,
} from "../log/entry-codec.ts";
import { encodeTermBase } from "../log/failure-records.ts";
import type { SessionIndex } from "../log/session-table.ts";
import type { Support } from "../log/version-agreement.ts";
import { encodeWallOffset } from "../log/wall-offset-record.ts";
import type { Replica } from "../replica/replica.ts";
import { AppendedSessions } from "./appended-sessions.ts";
import type { GroupClock } from "./group-clock.ts";
import type { MachineRecorder } from "./machine-recorder.ts";
import { RequestQueue } from "./request-queue.ts";

/** Finds the session to evict for a new one. Sessions that are already ending do not count. */
export type OldestSession = (isEnding: (session: SessionIndex) => boolean) => SessionIndex | undefined;

/** Passed if the log must show this clock for each command. See `MachineRuntime.wallOffsetSince`. */
type WallClock = { stamp(): number };

/**
 * Turns requests into log entries during one term of leadership.
 * It appends each session's batches exactly once, in order and without gaps, and stamps them with the group's time. It
 * also opens a new group's incarnation. On election, it reads the state of the sessions from the replica and from the
 * unapplied entries.
 */
export class LeaderAppender {
  readonly term: Term;
  readonly #sessions: AppendedSessions;
  readonly #nowMs: () => number;
  /** The sum of the jumps in this term. */
  #jumpedMs = 0;
  /** Sessions to open, with key and owner. */
  readonly #sessionsToOpen = new Map<string, PeerId>();
  /** Sessions to end. */
  readonly #sessionsToEnd = new Set<SessionIndex>();
  /** Batches that wait for the next step. */
  readonly #queue = new RequestQueue();
  readonly #arena: EntryArena;
  /** Appended commands that are not committed yet. */
  readonly #uncommitted: { readonly index: Index; readonly bytes: number }[] = [];
  #uncommittedBytes = 0;
  #openAt: Index | undefined;
  /**
   * The index of the second *open* entry. The leader acknowledges nothing until it is committed. It proves to later
   * leaders that all initial voters had the log, which a lost voter can no longer confirm.
   */
  #establishedAt: Index | undefined;
  #wantsOpen = false;
  #wantsEstablished = false;
  #wantsTime = false;
  /** The last one that this leader has appended. */
  #wallOffsetMs: number | undefined;
  #change: readonly MemberId[] | undefined;
  /** The last agreement on commands in the log, applied or not. */
  #agreed: Support | undefined;
  #nextAgreed: Support | undefined;
  #nextTermBase: number | undefined;
  #nextJoinOrder: Uint8Array | undefined;
  readonly #recorder: MachineRecorder | undefined;
  #isServing = false;

  /** @param tail - the log after what the replica applied */
  constructor(
    term: Term,
    replica: Replica,
    tail: readonly Entry[],
    clock: GroupClock,
    recorder?: MachineRecorder,
    arena = new EntryArena(),
  ) {
    this.#arena = arena;
    this.#recorder = recorder;
    this.term = term;
    this.#sessions = new AppendedSessions(replica, tail);
    const stamped = tail.findLast((entry) => timeOf(entry) > 0);
    this.#nowMs = clock.lead(stamped === undefined ? replica.stamp : { term: stamped.term, timeMs: timeOf(stamped) });
    const opens = [replica.openIndex, replica.establishedIndex].filter((index) => index !== undefined);
    opens.push(...tail.filter((entry) => entry.kind === ENTRY_OPEN).map(({ index }) => index));
    [this.#openAt, this.#establishedAt] = opens;
    const version = tail.findLast(({ kind }) => kind === ENTRY_VERSION);
    this.#agreed = version === undefined ? replica.agreed : decodeVersion(version.data);
  }

  /** This leader accepts commands and strong reads. Once true, it stays true for the rest of the term. */
  get isServing(): boolean {
    return this.#isServing;
  }
  /**
   * The group's time. Within a term it follows this leader's monotonic clock, and only `advanceTimeTo` can make it
   * jump.
   */
  get timeMs(): number {
    return Math.min(this.#nowMs() + this.#jumpedMs, TIME_MS_MAX);
  }
  /** An entry that carries the time is waiting. */
  get wantsStamp(): boolean {
    return this.#wantsTime || this.#queue.count > 0;
  }
  /** The next step has something to append. */
  get wantsToAppend(): boolean {
    if (this.#change !== undefined || this.#nextAgreed !== undefined || this.#nextTermBase !== undefined) return true;
    if (this.#wantsOpen && this.#openAt === undefined) return true;
    if (this.#wantsEstablished && this.#establishedAt === undefined) return true;
    if (this.#establishedAt !== undefined && this.#recorder?.isDue === true) return true;
    if (!this.#isServing || this.#recorder?.blocksCommands === true) return false;
    if (this.#wantsTime || this.#nextJoinOrder !== undefined) return true;
    if (this.#sessionsToOpen.size > 0 || (this.#queue.count > 0 && this.#appendableBytes > 0)) return true;
    return this.#sessionsToEnd.size > 0 && [...this.#sessionsToEnd].some((session) => !this.#queue.has(session));
  }
  get hasOpenEntry(): boolean {
    return this.#openAt !== undefined;
  }

  /**
   * Opens a session with the next step. Ignored while this leader does not serve or is full, because the owner repeats
   * its request.
   *
   * @param oldest - finds the session that must end first if there are too many
   */
  openSession(key: string, owner: PeerId, oldest: OldestSession = () => undefined): void {
    if (!this.#isServing || this.#sessionsToOpen.has(key)) return;
    if (this.#sessions.size + this.#sessionsToOpen.size - this.#sessionsToEnd.size >= LIMITS.sessionsMax) {
      const session = oldest((ended) => this.#sessionsToEnd.has(ended) || this.#sessions.lastOf(ended) === undefined);
      if (session === undefined) return;
      this.#sessionsToEnd.add(session);
    }
    this.#sessionsToOpen.set(key, owner);
  }

  /** A session with this key is open, or will be with the next step. */
  hasSession(key: string): boolean {
    return this.#sessionsToOpen.has(key) || this.#sessions.indexOf(key) !== undefined;
  }

  /** Closes a session for its owner, after the batches that wait. Ignored if it belongs to another peer. */
  closeSession(key: string, owner: PeerId): void {
    const session = this.#sessions.indexOf(key);
    if (this.#isServing && session !== undefined && this.#sessions.ownerOf(session) === owner)
      this.#sessionsToEnd.add(session);
  }

  /** Ends sessions with the next step. */
  endSessions(sessions: readonly SessionIndex[]): void {
    if (this.#isServing) for (const session of sessions) this.#sessionsToEnd.add(session);
  }

  /** Ends the sessions of a peer with the next step, and opens none that it has asked for. */
  endSessionsOf(owner: PeerId): void {
    for (const [key, asker] of this.#sessionsToOpen) if (asker === owner) this.#sessionsToOpen.delete(key);
    this.endSessions(this.#sessions.ownedBy(owner));
  }

  /** Opens the incarnation in the next step, unless it is open. The leader accepts no commands until then. */
  wantOpen(): void {
    this.#wantsOpen = true;
  }

  /** Writes the group's time into the log with the next step. Ignored while this leader does not serve. */
  wantTime(): void {
    this.#wantsTime = this.#isServing;
  }

  /** @returns false if the group's time has already reached `timeMs` */
  advanceTimeTo(timeMs: number): boolean {
    const behindMs = timeMs - this.timeMs;
    if (behindMs > 0) this.#jumpedMs += behindMs;
    return behindMs > 0;
  }

  /**
   * Accepts the batches that fit.
   *
   * @returns the number that the session must resume from, if not all were accepted. 0 if the session is unknown here
   * or has ended
   * @throws DecodeError if the session belongs to another peer
   */
  takeBatches(session: SessionIndex, owner: PeerId, batches: readonly NumberedBatch[]): number | undefined {
    const last = this.#sessions.lastOf(session);
    if (last === undefined || this.#sessionsToEnd.has(session)) return 0;
    if (this.#sessions.ownerOf(session) !== owner)
      throw new DecodeError("received commands for another peer's session");
    let expected = (this.#queue.lastOf(session) ?? last) + 1;
    for (const batch of batches) {
      if (batch.number < expected) continue;
      if (batch.number > expected || !this.#queue.push(session, batch)) return expected;
      expected++;
    }
    return undefined;
  }

  /** Entries were committed, so more may be appended. */
  onCommit(commit: Index): void {
    let count = 0;
    for (const { index, bytes } of this.#uncommitted) {
      if (index > commit) break;
      this.#uncommittedBytes -= bytes;
      count++;
    }
    if (count > 0) this.#uncommitted.splice(0, count);
  }

  /**
   * Starts serving once the incarnation is open and all its initial voters have the log.
   *
   * @param view - `holders` counts the voters that have the log up to an index, the leader included
   */
  updateServing(view: {
    readonly commit: Index;
    readonly holders: (index: Index) => number;
    readonly voters: number;
    readonly isLone: boolean;
    /** No other incarnation can open. See `OpeningCheck`. */
    readonly mayOpen: boolean;
  }): void {
    if (this.#isServing) return;
    if (this.#openAt === undefined) {
      if (view.mayOpen && !view.isLone && view.holders(1) === view.voters) this.#wantsOpen = true;
      return;
    }
    if (view.commit < this.#openAt) return;
    if (this.#establishedAt === undefined) this.#wantsEstablished = view.holders(this.#openAt) === view.voters;
    else this.#isServing = view.commit >= this.#establishedAt;
  }

  /** Changes the voters with the next step. The last change must be committed, and so must an entry of this term. */
  changeVoters(voters: readonly MemberId[]): void {
    this.#change = voters;
  }

  /** The commands that the log may hold. */
  get agreed(): Support | undefined {
    return this.#agreed;
  }

  /** Agrees on commands with the next step. All voters and learners must know them. */
  agreeOn(support: Support): void {
    if (this.#establishedAt === undefined) return;
    // Queued batches were validated against the previous agreement. Their owners resend them.
    if (this.#agreed?.commands.some((name) => !support.commands.includes(name))) this.#queue.clear();
    this.#nextAgreed = support;
    this.#agreed = support;
  }

  /** Raises the base of the public term with the next step. */
  raiseTermBase(base: number): void {
    this.#nextTermBase = Math.max(base, this.#nextTermBase ?? 0);
  }

  /** Appends a record of `JoinOrder` with the next step. */
  recordJoinOrder(data: Uint8Array): void {
    this.#nextJoinOrder = data;
  }

  /** The entries of the next step. The first one gets `firstIndex`. */
  takeDrafts(firstIndex: Index, wallClock?: WallClock): readonly Draft[] {
    const drafts: Draft[] = [];
    if (this.#wantsOpen && this.#openAt === undefined) {
      this.#openAt = firstIndex;
      drafts.push({ kind: ENTRY_OPEN, data: encodeOpen() });
    }
    if (this.#wantsEstablished && this.#establishedAt === undefined) {
      this.#establishedAt = firstIndex + drafts.length;
      drafts.push({ kind: ENTRY_OPEN, data: encodeOpen() });
    }
    if (this.#nextTermBase !== undefined) {
      drafts.push({ kind: ENTRY_NOOP, data: encodeTermBase(this.#nextTermBase) });
      this.#nextTermBase = undefined;
    }
    if (this.#change !== undefined) {
      drafts.push({ kind: ENTRY_CONFIGURATION, data: encodeConfiguration(this.#change) });
      this.#change = undefined;
    }
    if (this.#nextAgreed !== undefined) {
      drafts.push({ kind: ENTRY_VERSION, data: encodeVersion(this.#nextAgreed) });
      this.#nextAgreed = undefined;
    }
    if (this.#establishedAt !== undefined && this.#recorder?.isDue === true)
      drafts.push(...this.#recorder.takeDrafts());
    if (!this.#isServing || this.#recorder?.blocksCommands === true) return drafts;
    if (this.#wantsTime) drafts.push({ kind: ENTRY_COMMANDS, data: encodeTime(this.timeMs) });
    this.#wantsTime = false;
    if (this.#nextJoinOrder !== undefined) drafts.push({ kind: ENTRY_NOOP, data: this.#nextJoinOrder });
    this.#nextJoinOrder = undefined;
    if (this.#queue.count > 0) this.#draftCommandEntries(firstIndex, drafts, wallClock);
    // Session ends come after those sessions' last commands, and before new sessions take their slots.
    this.#draftSessionEnds(drafts);
    this.#draftSessionOpenings(firstIndex, drafts);
    return drafts;
  }

  /** Bytes that may be appended before more is committed. Slow followers must not make the log grow without bound. */
  get #appendableBytes(): number {
    return LIMITS.leaderUncommittedBytesMax - this.#uncommittedBytes;
  }

  #draftSessionEnds(drafts: Draft[]): void {
    if (this.#sessionsToEnd.size === 0) return;
    // A session with waiting batches ends after them.
    const due = [...this.#sessionsToEnd].filter((session) => !this.#queue.has(session));
    for (const session of due) this.#sessionsToEnd.delete(session);
    const sessions = due.filter((session) => this.#sessions.lastOf(session) !== undefined);
    sessions.sort((a, b) => a - b);
    for (let at = 0; at < sessions.length; at += LIMITS.sessionEndsMax) {
      const some = sessions.slice(at, at + LIMITS.sessionEndsMax);
      drafts.push({ kind: ENTRY_SESSION_END, data: encodeSessionEnd(some) });
    }
    for (const session of sessions) this.#sessions.end(session);
  }

  #draftSessionOpenings(firstIndex: Index, drafts: Draft[]): void {
    for (const [key, owner] of this.#sessionsToOpen) {
      if (this.#sessions.indexOf(key) !== undefined) continue;
      this.#sessions.begin(firstIndex + drafts.length, key, owner);
      drafts.push({ kind: ENTRY_SESSION, data: encodeSession(key, owner) });
    }
    this.#sessionsToOpen.clear();
  }

  /** Both clocks are rounded, so their difference flickers between two values. The log keeps the higher one. */
  #draftWallOffset(offsetMs: number, drafts: Draft[]): void {
    if (offsetMs === this.#wallOffsetMs || offsetMs + 1 === this.#wallOffsetMs) return;
    this.#wallOffsetMs = offsetMs;
    drafts.push({ kind: ENTRY_NOOP, data: encodeWallOffset(offsetMs) });
  }

  /** Creates an entry for each run of batches, up to the limit on uncommitted bytes. */
  #draftCommandEntries(firstIndex: Index, drafts: Draft[], wallClock: WallClock | undefined): void {
    const { timeMs } = this;
    if (wallClock !== undefined) this.#draftWallOffset(wallClock.stamp() - timeMs, drafts);
    for (const { session, batches } of this.#queue.take(this.#appendableBytes)) {
      const number = (this.#sessions.lastOf(session) ?? Number.NaN) + 1;
      if (batches[0]?.number !== number) continue;
      assert(batches.at(-1)?.number === number + batches.length - 1, "the queued batches of a session have no gaps");
      const data = encodeRun({ session, number, timeMs, batches }, this.#arena);
      this.#uncommitted.push({ index: firstIndex + drafts.length, bytes: data.length });
      this.#uncommittedBytes += data.length;
      drafts.push({ kind: ENTRY_COMMANDS, data });
      this.#sessions.advance(session, number + batches.length - 1);
    }
  }
}
