import { assert, type Env, LIMITS, type MosaikError, mosaikError, queueMicrotask } from "../../env/index.ts";
import {
  type Entry,
  type Envelope,
  type HardState,
  type Index,
  type Input,
  type LogPosition,
  type MemberId,
  mergePendingMessages,
  type Persist,
  Raft,
  type Ready,
  type SnapshotMark,
  type Term,
} from "../../raft/index.ts";
import type { Storage } from "../../storage/index.ts";
import { votersOf } from "../entries/index.ts";
import type { ReplicaState } from "../replica/index.ts";
import type { FetchedSnapshot } from "../snapshots/index.ts";
import type { GroupMonitor, MonitorSource } from "./group-monitor.ts";
import { StoreWriter } from "./store-writer.ts";
import { TICK_MS, ticks } from "./ticks.ts";

/** A voter campaigns within this time after the link to its leader closed. */
const LINK_CLOSED_CAMPAIGN_MS = 150;

export interface Timing {
  readonly heartbeatIntervalMs: number;
  /** The shortest election timeout. Each wait is drawn between it and its double. */
  readonly electionTimeoutMs: number;
  /** A reluctant member waits so many times longer before it campaigns. Usually 1. */
  readonly electionFactor: number;
  /** The member votes. It leads only to hand over to a voter that lacks its entries. */
  readonly neverLeads?: boolean | undefined;
  /** A spare is connected for so long before it becomes a voter. */
  readonly promoteAfterMs: number;
  /** A voter is silent for so long before a spare takes its place. */
  readonly removeDeadAfterMs: number;
  /** A session ends when its owner was away for so long. */
  readonly sessionTtlMs: number;
}

/** One write to the store, or several that end together. */
interface Write {
  readonly writing: Promise<void>;
  readonly done: Promise<void>;
  /** What the last of these writes holds. */
  persist: Persist;
  /** Messages that may leave once the write is done. */
  messagesAfter: readonly Envelope[];
}

/** An entry before the log has given it an index. */
export interface Draft {
  readonly kind: number;
  readonly data: Uint8Array;
}

/**
 * So many steps, and for this time, follow each other before the event loop has a turn. A lone member with a store in memory needs no I/O between two writes, so
 * without this bound a program that writes in a loop would keep timers and sockets waiting for ever.
 */
const IN_TURN_MAX = { steps: 16, us: 10_000 } as const;

/** Implemented in `RaftNode.#makeDriver`. Committed entries go on to `ReplicaRunner.onCommitted`. */
export interface RaftDriverEvents {
  send(envelopes: readonly Envelope[]): void;
  onCommitted(entries: readonly Entry[]): void;
  /** A snapshot replaced the log. Its state is in force before any entry that is committed next. */
  onRestored(place: SnapshotMark, state: ReplicaState): void;
  /** The leader's log no longer has the next entry. This member needs a snapshot of this position or a later one. */
  onSnapshotWanted(place: LogPosition): void;
  onReads(reads: Ready["reads"], refused: readonly number[]): void;
  /** Role, term, leader or commit index may have changed. This is the last call of each step. @param hasTicked - the step had a tick */
  onStep(hasTicked: boolean): void;
  /** Returns the entries that a leader wants to append. Called in each step in which this member leads and may append. */
  takeDrafts(firstIndex: Index): readonly Draft[];
  /** The disk has become full, or has room again. */
  onRoom(): void;
  /** The store failed. This member must promise nothing more. */
  onStorageFailure(cause: unknown): void;
  /** The Raft core broke an invariant. That is a bug, and this member must stop. */
  onBug(cause: unknown): void;
}

/**
 * Drives one Raft core. Only this loop connects the core to time, disk and network.
 *
 * Inputs gather in an inbox. At the end of the turn one step takes them all, so that it costs one disk write and one message to each peer.
 * The loop never waits for the disk: a finished write is one more input.
 */
export class RaftDriver {
  readonly raft: Raft;
  readonly #env: Env;
  readonly #self: MemberId;
  readonly #timing: Timing;
  readonly #events: RaftDriverEvents;
  readonly #probe: GroupMonitor | undefined;
  readonly #source: MonitorSource;
  #inbox: Input[] = [];
  /** Tells Raft the time, as the first input of each step. */
  readonly #time = { type: "time" as const, nowMs: 0 };
  #isScheduled = false;
  #hasTicked = false;
  /** When the event loop had its last turn, as far as is known. */
  #turnUs = 0;
  #stepsInTurn = 0;
  #isStopped = false;
  readonly #writer: StoreWriter;
  /** The newest write of a hard state that is under way. Earlier ones end first. */
  #lastHardState: Write | undefined;
  /** The newest write that is under way. Earlier ones end first. */
  #lastWrite: Write | undefined;
  /** Calls of `written`. They also end when the disk becomes full. */
  readonly #awaitingWrite = new Set<() => void>();
  /** A snapshot from another member that Raft has yet to judge. */
  #fetched: FetchedSnapshot | undefined;
  /** The log on disk begins after this index, or is about to. */
  #base: Index;
  #commit: Index = 0;
  #wasLeader = false;

  constructor(options: {
    env: Env;
    self: MemberId;
    storage: Storage;
    hardState: HardState;
    entries: readonly Entry[];
    base: LogPosition;
    snapshot: SnapshotMark | undefined;
    timing: Timing;
    events: RaftDriverEvents;
    probe: GroupMonitor | undefined;
    source: MonitorSource;
  }) {
    this.#env = options.env;
    this.#self = options.self;
    this.#writer = new StoreWriter(options.env, options.storage, () => {
      for (const resolve of this.#awaitingWrite) resolve();
      this.#awaitingWrite.clear();
      options.events.onRoom();
      this.wake();
    });
    this.#timing = options.timing;
    this.#events = options.events;
    this.#probe = options.probe;
    this.#source = options.source;
    this.#base = options.base.index;
    this.#commit = options.snapshot?.index ?? 0;
    this.raft = new Raft({
      self: options.self,
      hardState: options.hardState,
      entries: options.entries,
      base: options.base,
      snapshot: options.snapshot,
      votersOf,
      electionTicks: this.#drawElectionTicks(),
      electionTicksMin: ticks(this.#timing.electionTimeoutMs),
      heartbeatTicks: ticks(this.#timing.heartbeatIntervalMs),
      neverLeads: this.#timing.neverLeads,
      leaseMs: this.#timing.electionTimeoutMs,
      nowMs: this.#nowMs,
      appendBytesMax: LIMITS.appendBytesMax,
      appendEntriesMax: LIMITS.appendEntriesMax,
      inflightBytesMax: LIMITS.inflightBytesMax,
    });
  }

  get isLeader(): boolean {
    return this.raft.role === "leader";
  }

  /**
   * This member leads, and no other member can act for the group. False one tick before the lease ends, so that a caller may look once a tick.
   */
  get hasLease(): boolean {
    const { lease } = this.raft;
    if (lease === undefined) return false;
    const nowMs = this.#nowMs;
    return lease.fromMs <= nowMs && nowMs + TICK_MS < lease.untilMs;
  }

  /** The reason why writes wait for room on the disk. Undefined while there is room. */
  get refusal(): MosaikError | undefined {
    return this.#writer.refusal;
  }

  /** So much waits for room that this member should take no more entries. Two full windows of a leader fit. */
  get isOverfull(): boolean {
    return this.refusal !== undefined && this.#writer.waitingBytes > 2 * LIMITS.inflightBytesMax;
  }

  /** Adds an input to the step at the end of this turn. */
  enqueue(input: Input): void {
    if (this.#isStopped) return;
    if (this.#inbox.length === 0) this.#inbox.push(this.#time);
    this.#inbox.push(input);
    this.wake();
  }

  /** Asks for a step at the end of this turn, also without an input: a leader has entries to append. */
  wake(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    const step = (): void => {
      try {
        this.#flush();
      } catch (cause) {
        this.stop();
        this.#events.onBug(cause);
      }
    };
    const { clock } = this.#env;
    const isFew = ++this.#stepsInTurn < IN_TURN_MAX.steps;
    if (isFew || clock.monotonicUs() - this.#turnUs < IN_TURN_MAX.us) return queueMicrotask(step);
    this.#env.after(0, () => {
      this.#onTurn();
      step();
    });
  }

  tick(count: number): void {
    this.#onTurn();
    this.#hasTicked = true;
    this.enqueue({ type: "tick", count, electionTicks: this.#drawElectionTicks() });
  }

  #onTurn(): void {
    this.#turnUs = this.#env.clock.monotonicUs();
    this.#stepsInTurn = 0;
  }

  /** Begins an election. @param isLastResort - also if this member never leads otherwise */
  campaign(isLastResort = false): void {
    this.enqueue({ type: "campaign", electionTicks: this.#drawElectionTicks(), isLastResort });
  }

  /**
   * Makes this leader begin a term that is later than `term` and its own. The others vote for it at once, as if it had handed over to itself, so no
   * election timeout passes. Does nothing unless this member leads.
   */
  leadAfter(term: Term): void {
    if (!this.isLeader) return;
    const from = this.#self;
    const next = Math.max(term, this.raft.term) + 1;
    this.enqueue({ type: "message", from, message: { type: "vote-reply", term: next, granted: false } });
    this.enqueue({ type: "message", from, message: { type: "timeout-now", term: next } });
  }

  onLinkClosed(peer: MemberId): void {
    const campaignTicks = this.#env.random.below(ticks(LINK_CLOSED_CAMPAIGN_MS) + 1);
    this.enqueue({ type: "link-closed", peer, campaignTicks });
  }

  /** A snapshot is durable, so the log up to `upTo` may be deleted. */
  compact(snapshot: Index, upTo: Index): void {
    this.enqueue({ type: "compact", snapshot, upTo });
  }

  /** Hands Raft a snapshot from another member. It replaces the log if this member needs it, and is discarded if not. */
  install(fetched: FetchedSnapshot): void {
    this.#discard();
    this.#fetched = fetched;
    this.enqueue({ type: "installed", snapshot: fetched.mark });
  }

  /** Resolves when all that was written until now is durable. @throws `storage-full` the disk is full; `closed` the driver stopped */
  async written(): Promise<void> {
    const write = this.#lastWrite;
    if (write !== undefined && this.refusal === undefined) {
      await new Promise<void>((resolve) => {
        this.#awaitingWrite.add(resolve);
        void write.done.then(() => {
          this.#awaitingWrite.delete(resolve);
          resolve();
        });
      });
    }
    if (this.#isStopped) throw mosaikError("closed", "the driver is stopped");
    if (this.refusal !== undefined) throw this.refusal;
  }

  /** Ignores all inputs from now on. Writes that are under way go on. */
  stop(): void {
    this.#isStopped = true;
    this.#inbox = [];
    this.#writer.stop();
    this.#discard();
  }

  get #nowMs(): number {
    return this.#env.clock.monotonicUs() / 1_000;
  }

  #flush(): void {
    this.#isScheduled = false;
    if (this.#isStopped) return;
    const inputs = this.#inbox;
    this.#inbox = [];
    this.#time.nowMs = this.#nowMs;
    if (inputs.length > 0) this.#handle(this.raft.step(inputs));
    if (this.#fetched !== undefined && inputs.some(({ type }) => type === "installed")) this.#discard();
    this.#prune();
    if (this.isLeader && !this.raft.isHandingOver) {
      const drafts = this.#events.takeDrafts(this.raft.last.index + 1);
      if (drafts.length > 0) {
        const ready = this.raft.step([{ type: "propose", entries: drafts }]);
        assert(ready.dropped.length === 0, "a leader that does not hand over appends");
        this.#handle(ready);
      }
    }
    const hasTicked = this.#hasTicked;
    this.#hasTicked = false;
    if (!this.#isStopped) this.#events.onStep(hasTicked);
  }

  #handle(ready: Ready): void {
    const { isLeader } = this;
    const { snapshot } = ready.persist ?? {};
    const fetched = snapshot && this.#takeFetched(snapshot);
    this.#tellProbe(ready);
    if (ready.persist !== undefined) this.#write(ready.persist, fetched);
    // A leader applies entries before its messages tell others that they are committed, so that it can first name the commands that failed.
    if (isLeader && ready.committed.length > 0) this.#events.onCommitted(ready.committed);
    if (ready.send.length > 0) this.#events.send(ready.send);
    if (ready.sendAfterHardState.length > 0) this.#sendAfter(this.#lastHardState, ready.sendAfterHardState);
    if (ready.sendAfterPersist.length > 0) this.#sendAfter(this.#lastWrite, ready.sendAfterPersist);
    if (fetched !== undefined) this.#events.onRestored(fetched.mark, fetched.state);
    if (ready.snapshotWanted !== undefined) this.#events.onSnapshotWanted(ready.snapshotWanted);
    if (!isLeader && ready.committed.length > 0) this.#events.onCommitted(ready.committed);
    if (ready.reads.length > 0 || ready.readsRefused.length > 0) this.#events.onReads(ready.reads, ready.readsRefused);
  }

  #write(persist: Persist, fetched: FetchedSnapshot | undefined): void {
    this.#probe?.onWrite(this.#source, persist);
    const { hardState, all } = this.#writer.write(persist, fetched?.writer);
    if (persist.hardState !== undefined) {
      this.#lastHardState = this.#joined(this.#lastHardState, hardState, persist, (write) => {
        if (this.#lastHardState === write) this.#lastHardState = undefined;
        const { writeId, hardState } = write.persist;
        if (hardState !== undefined) this.#probe?.onHardStateDurable(this.#source, writeId, hardState);
        this.enqueue({ type: "hard-state-persisted", writeId });
      });
    }
    this.#lastWrite = this.#joined(this.#lastWrite, all, persist, (write) => {
      if (this.#lastWrite === write) this.#lastWrite = undefined;
      const { writeId } = write.persist;
      this.#probe?.onDurable(this.#source, writeId);
      this.enqueue({ type: "persisted", writeId });
    });
  }

  /** Joins a write that ends with the last one. @param onDone - called unless the driver stopped before */
  #joined(last: Write | undefined, writing: Promise<void>, persist: Persist, onDone: (write: Write) => void): Write {
    if (last?.writing === writing) {
      last.persist = persist;
      return last;
    }
    const done = writing.then(
      () => {
        if (!this.#isStopped) onDone(write);
      },
      (cause: unknown) => this.#onWriteFailure(cause),
    );
    const write: Write = { writing, done, persist, messagesAfter: [] };
    return write;
  }

  /** The snapshot that Raft has just accepted. */
  #takeFetched(snapshot: SnapshotMark): FetchedSnapshot {
    const fetched = this.#fetched;
    assert(fetched?.mark.index === snapshot.index, "the snapshot that replaces the log is the one that came");
    this.#fetched = undefined;
    this.#base = snapshot.index;
    return fetched;
  }

  #discard(): void {
    this.#fetched?.writer.discard().catch(() => undefined);
    this.#fetched = undefined;
  }

  /** Deletes entries on disk that the log in memory no longer has. */
  #prune(): void {
    const { index } = this.raft.base;
    if (index <= this.#base || this.#writer.isInstalling) return;
    this.#base = index;
    this.#writer.prune(index).catch((cause: unknown) => this.#onWriteFailure(cause));
    this.#probe?.onCompact(this.#source, index, this.raft.snapshot?.index ?? 0);
  }

  /** Stops at once, since no message that waited for the write may leave while others handle the failure. */
  #onWriteFailure(cause: unknown): void {
    if (this.#isStopped) return;
    this.stop();
    this.#events.onStorageFailure(cause);
  }

  /** Sends messages once all writes before them are durable. After a failed write they are never sent. */
  #sendAfter(write: Write | undefined, envelopes: readonly Envelope[]): void {
    if (write === undefined) return this.#leave(envelopes);
    const isFirst = write.messagesAfter.length === 0;
    write.messagesAfter = isFirst ? envelopes : mergePendingMessages(write.messagesAfter, envelopes);
    if (isFirst)
      void write.done.then(() => this.#leave(write.messagesAfter.filter((envelope) => isDue(envelope, write))));
  }

  #leave(envelopes: readonly Envelope[]): void {
    if (this.#isStopped || envelopes.length === 0) return;
    this.#tellVotes(envelopes);
    this.#events.send(envelopes);
  }

  #drawElectionTicks(): number {
    const min = ticks(this.#timing.electionTimeoutMs);
    return Math.round((min + this.#env.random.below(min + 1)) * this.#timing.electionFactor);
  }

  #tellProbe(ready: Ready): void {
    const probe = this.#probe;
    if (probe === undefined) return;
    const { persist } = ready;
    if (persist?.snapshot !== undefined) {
      this.#commit = persist.snapshot.index;
      probe.onRestore(this.#source, persist.snapshot);
    }
    if (persist?.truncateFrom !== undefined) probe.onTruncate(this.#source, persist.truncateFrom);
    if (persist !== undefined && persist.entries.length > 0) probe.onAppend(this.#source, persist.entries);
    if (this.isLeader && !this.#wasLeader) probe.onLeader(this.#source, this.raft.term, this.raft.voters);
    this.#wasLeader = this.isLeader;
    if (this.raft.commit > this.#commit) {
      this.#commit = this.raft.commit;
      probe.onCommit(this.#source, this.#commit, this.raft.term);
    }
  }

  #tellVotes(envelopes: readonly Envelope[]): void {
    if (this.#probe === undefined) return;
    for (const { to, message } of envelopes) {
      if (message.type === "vote-reply" && message.granted) this.#probe.onVote(this.#source, message.term, to);
    }
  }
}

/** False for a vote of a term that ended before the vote was written. */
function isDue({ message }: Envelope, { persist: { hardState } }: Write): boolean {
  return message.type !== "vote-reply" || hardState === undefined || message.term >= hardState.term;
}
