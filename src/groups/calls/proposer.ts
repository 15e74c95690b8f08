import { assert, LIMITS, LinkedList, type ListNode, type MosaikError, type Receipt } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index } from "../../raft/index.ts";
import { bytesOf, type CommandBatch, type NumberedBatch } from "../log/batch-codec.ts";
import { encodeReceipt } from "../log/receipt-codec.ts";
import type { SessionIndex, SessionTable } from "../log/session-table.ts";
import type { CommandSupport } from "../log/version-agreement.ts";
import { FRAME_COMMANDS_MAX } from "../peers/frame-codecs.ts";
import { type AppliedBatch, type AppliedRepeats, repeatAt } from "../replica/replica.ts";
import { BacklogLimit, type RouteWindows } from "./backlog-limit.ts";
import { CallPack } from "./call-pack.ts";
import { type CallDeadline, endUsOf } from "./default-timeout.ts";
import {
  closedBeforeSending,
  DEFAULT_NO_LEADER_REASON,
  heldForCopy,
  type NoLeaderReason,
  noLeaderBeforeDeadline,
  outcomeForgotten,
  outcomeUnknown,
  overloaded,
  rejectedWithoutReason,
  resultUnavailable,
  storageFull,
  unsupported,
  writeRefused,
} from "./proposer-errors.ts";
import { SentBatches } from "./sent-batches.ts";

/** The connection to the current leader, which is this node or a connected one. */
export interface LeaderConnection extends RouteWindows {
  /** The link's send queue is backed up. More would only pile up there and be resent later. */
  readonly isFull: boolean;
  /**
   * Undefined while the leader can append. If disks are full, the path of this node's store, or an empty string if its
   * disk is not one of them.
   */
  readonly noRoomAt: string | undefined;
  /** Commands that were not sent yet must wait. See `WriteHold`. */
  readonly isHeld?: boolean;
  openSession(key: string): void;
  closeSession(key: string): void;
  /**
   * Sends batches.
   *
   * @returns false on backpressure; `pump` is called again when it clears
   */
  send(session: Index, batches: readonly NumberedBatch[]): boolean;
}

/** The commands of one call to `execute` or one of its variants. */
export interface Submission extends CallDeadline {
  batch: CommandBatch;
  /** Chooses `batch` when it gets its number. Undefined if the bytes do not depend on the group's agreement. */
  readonly readableBatch?: (() => CommandBatch) | undefined;
  /** The caller's values, handed back when the call fails. */
  readonly values: readonly unknown[];
  /**
   * Checks whether its commands may be sent, and returns an error if they never may. Undefined if no check is needed.
   *
   * @param isLate - the deadline has passed
   */
  readonly support?: ((isLate: boolean) => CommandSupport | MosaikError) | undefined;
  /** The caller does not ask for the results. */
  readonly ignoresResults?: boolean;
  /** Its command has an idempotency key. */
  readonly isKeyed?: boolean;
  onApplied(batch: AppliedBatch): void;
  onFailed(error: MosaikError): void;
}

/** A submission that the proposer has accepted. */
export interface ProposedBatch {
  readonly call: Submission;
  readonly bytes: number;
  /** The number of the batch in its session. 0 until it is sent. */
  number: number;
  /** The batch's place in the queue of unsent batches. */
  place: ListNode<Proposed> | undefined;
  /**
   * The call has already settled. The batch is still resent, because a session's numbers must have no gaps. A keyed one
   * ends the session instead.
   */
  isAbandoned: boolean;
  /**
   * The members that cannot apply it, according to the leader. The call fails once the session has ended without this
   * batch.
   */
  unsupportedBy: readonly PeerId[] | undefined;
  /** Why the leader denies this node's writes. The call fails once the session has ended without this batch. */
  refusedFor: string | undefined;
}

export type Proposed = ProposedBatch | CallPack;

/** The leader can replicate a frame only once all of it has arrived, which takes a while on a slow link. */
const FRAME_BYTES_MAX = 256 * 1024;
const NO_VALUES: readonly unknown[] = [];
const RESEND_AFTER_US = 1_000_000;
/** A batch is repeated only once a link of 1 Mbit/s would have delivered it. */
const SLOW_LINK_US_PER_BYTE = 8;
/**
 * A leader with a full disk transfers leadership to a voter that has space. If that takes longer than this, no voter
 * has any.
 */
const NO_ROOM_AFTER_US = 2_000_000;

/**
 * Sends this node's commands to the leader. Batches are numbered when first sent, go out in order, and are resent to
 * each new leader until the local replica has applied them.
 *
 * The group may expire the session of a node that was away for a long time. Once the local replica has applied the
 * expiry, it is certain which batches were applied, and that the rest never will be. Those whose callers are still
 * waiting are renumbered and sent in a new session.
 *
 * Invariants:
 * - The numbers of a session have no gaps.
 * - The outcome of a sent command is `unknown` until this node's replica has applied it, or the end of its session.
 *   That of a command that was not sent is `not-applied`.
 * - A command is in one session at a time. It enters the next one only after the end of the last was applied here.
 * - A keyed command is not resent after its call has settled, because a repeat may have run, and its key expired.
 * - Waiting and sent commands together stay within `LIMITS.windowEntriesMax` and `windowBytesMax`, plus the reserve.
 */
export class Proposer {
  readonly #mayUseReserve: (command: unknown) => boolean;
  readonly #newKey: () => string;
  readonly #offline: () => NoLeaderReason;
  readonly #nowUs: () => number;
  readonly #backlog: BacklogLimit;
  #key: string;
  #session: Index | undefined;
  #connection: LeaderConnection | undefined;
  #isOpening = false;
  #isClosing = false;
  /** The last number sent over the current connection. */
  #sentUpTo = 0;
  /** When a command of this node was last applied, as of the last sweep. */
  #progressUs = 0;
  #hasProgress = false;
  /** When the leader ran out of disk space. */
  #noRoomSinceUs: number | undefined;
  #bytes = 0;
  /** Why no call is accepted any more. */
  #end: MosaikError | undefined;
  /** A session is wanted, even if there is nothing to send. */
  #wantsSession = false;
  /** A pack is here once for each of its calls. */
  #sent = new SentBatches<Proposed>();
  readonly #waiting = new LinkedList<Proposed>();
  /** The calls of the waiting packs, without the first of each. */
  #packedCount = 0;
  #openPack: CallPack | undefined;
  /** The outcomes of commands whose callers gave up waiting, by receipt. */
  readonly #outcomes = new Map<string, AppliedBatch>();

  /**
   * @param drawKey - makes 32 random hex digits for each session
   * @param offline - explains why there is no leader
   * @param mayUseReserve - true for commands that may use the reserve when the window is full
   */
  constructor(
    drawKey: () => string,
    nowUs: () => number,
    offline: () => NoLeaderReason = () => DEFAULT_NO_LEADER_REASON,
    mayUseReserve: (command: unknown) => boolean = () => false,
  ) {
    this.#mayUseReserve = mayUseReserve;
    this.#newKey = drawKey;
    this.#offline = offline;
    this.#key = drawKey();
    this.#nowUs = nowUs;
    this.#backlog = new BacklogLimit(nowUs);
  }

  get pending(): number {
    return this.#sent.size + this.#waiting.size + this.#packedCount;
  }
  /** There is something for a leader to do. */
  get isBusy(): boolean {
    return this.pending > 0 || this.#wantsSession;
  }
  /**
   * A new command, such as the renewal of a lease, would wait long behind those that are on their way to the leader.
   */
  get isBacklogged(): boolean {
    return this.#connection !== undefined && this.#backlog.isReachedBy(this.#bytes, this.#connection);
  }
  /** The last waiting item, if it is a pack that more calls may join. */
  get openPack(): CallPack | undefined {
    return this.#openPack;
  }
  get session(): SessionIndex | undefined {
    return this.#session;
  }

  /** True if a call with these commands, of this size when encoded, would be accepted now. */
  hasRoomFor(values: readonly unknown[], bytes: number): boolean {
    const entriesOver = this.pending + 1 - LIMITS.windowEntriesMax;
    const bytesOver = this.#bytes + bytes - LIMITS.windowBytesMax;
    if (entriesOver <= 0 && bytesOver <= 0) return true;
    const fits = entriesOver <= LIMITS.reservedEntriesMax && bytesOver <= LIMITS.reservedBytesMax;
    return fits && values.length > 0 && values.every(this.#mayUseReserve);
  }

  /** The outcome of a command whose caller gave up waiting. Undefined if it is not known, or no longer. */
  outcomeOf(receipt: string): AppliedBatch | undefined {
    return this.#outcomes.get(receipt);
  }

  /**
   * Opens a session even if there is nothing to send. The group then ends the sessions of this peer's previous
   * processes.
   */
  wantSession(): void {
    if (this.#session !== undefined || this.#end !== undefined) return;
    this.#wantsSession = true;
    this.pump();
  }

  /**
   * Accepts a call.
   *
   * @returns the argument for `abandon`
   * @throws `overloaded`; after `fail` or `close`, their error
   */
  enqueue(submission: Submission): ProposedBatch {
    if (this.#end !== undefined) throw this.#end;
    const bytes = bytesOf(submission.batch);
    if (!this.hasRoomFor(submission.values, bytes)) throw overloaded(submission.values);
    this.closePack();
    const proposed = proposedBatch(submission, bytes, 0);
    this.#bytes += bytes;
    proposed.place = this.#waiting.push(proposed);
    return proposed;
  }

  /** True if a packed call of this size would be accepted now. It never uses the reserve. */
  acceptsPacked(bytes: number): boolean {
    return this.#end === undefined && this.hasRoomFor(NO_VALUES, bytes);
  }

  /** Accepts the call that was just added to this pack, which is new or still open. Check `acceptsPacked` first. */
  enqueuePacked(pack: CallPack, bytes: number): void {
    assert(pack.number === 0, "a call cannot join a pack that was sent");
    assert(this.pending < LIMITS.windowEntriesMax, "a packed call must fit into the window");
    this.#bytes += bytes;
    if (pack === this.#openPack) {
      this.#packedCount++;
      return;
    }
    this.closePack();
    this.#openPack = pack;
    pack.place = this.#waiting.push(pack);
  }

  /** Lets no more calls join the open pack. That happens before anything else is queued or sent. */
  closePack(): void {
    this.#openPack?.close(this.#nowUs());
    this.#openPack = undefined;
  }

  /** Ends the caller's wait early. */
  abandon(proposed: ProposedBatch, cause: unknown): void {
    this.#abandonCall(proposed, "group-offline", cause);
  }

  /** Called when the leader or the connection to it has changed. All commands that are not applied are sent again. */
  setConnection(connection: LeaderConnection | undefined): void {
    this.#connection = connection;
    this.#rewindForResend(0);
    this.#progressUs = this.#nowUs();
    this.#isOpening = this.#isClosing = false;
    this.pump();
  }

  /** Sends what can be sent. */
  pump(): void {
    this.closePack();
    if (this.#connection === undefined || (this.pending === 0 && !this.#wantsSession)) return;
    if (this.#connection.noRoomAt !== undefined) return;
    if (this.#session === undefined) {
      if (!this.#isOpening) {
        this.#isOpening = true;
        this.#progressUs = this.#nowUs();
        this.#connection.openSession(this.#key);
      }
      return;
    }
    // If this node leads, `send` may end the session.
    while (this.#session !== undefined && !this.#connection.isFull) {
      const batches = this.#nextFrame();
      if (batches.length === 0) return this.#closeSessionIfStuck(this.#connection);
      if (!this.#connection.send(this.#session, batches)) return;
    }
  }

  /** A session cannot skip a number, so the calls behind a batch that must not be resent continue in a new one. */
  #closeSessionIfStuck(connection: LeaderConnection): void {
    if (this.#isClosing || !mustNotResend(this.#nextUnsent())) return;
    this.#isClosing = true;
    connection.closeSession(this.#key);
  }

  /** Called when this node's replica has applied the opening of a session. */
  onSession(key: string, session: Index): void {
    if (key !== this.#key || this.#session !== undefined) return;
    assert(this.#sent.next === 1, "a session cannot start before the batches of the previous one are settled");
    this.#session = session;
    this.#wantsSession = false;
    this.pump();
  }

  /** Called when this node's replica has applied the end of a session, whose last batch was `last`. */
  onSessionEnd(session: SessionIndex, last: number): void {
    if (session !== this.#session) return;
    this.#failWithoutResult(last, (proposed) => outcomeForgotten(this.#makeReceipt(proposed), proposed.call.values, 0));
    this.#requeueForNewSession();
  }

  /**
   * Called when the local replica has loaded a snapshot, which records which batches were applied but not their
   * results.
   *
   * @param position - the position of that state
   */
  onRestored(table: SessionTable, position: number): void {
    if (this.#session === undefined) {
      const opened = table.indexOf(this.#key);
      if (opened !== undefined) this.onSession(this.#key, opened);
      return;
    }
    const session = this.#session;
    const record = table.open.get(session) ?? table.ended.get(session);
    if (record?.key !== this.#key) return this.onSessionLost();
    this.#failWithoutResult(record.last, (proposed) => {
      const { number, call } = proposed;
      const fate = table.outcomeOf(session, this.#key, number);
      if (fate.type !== "applied" || fate.position === undefined)
        return outcomeForgotten(this.#makeReceipt(proposed), call.values, position);
      return fate.isRejected
        ? rejectedWithoutReason(fate.position, call.batch.count)
        : resultUnavailable(fate.position);
    });
    if (!table.open.has(session)) this.#requeueForNewSession();
    else this.pump();
  }

  /**
   * Called when the log with this session is gone, or the group has forgotten the session. The outcome of sent commands
   * can no longer be determined.
   */
  onSessionLost(): void {
    for (const proposed of this.#sentBatches()) {
      this.#abandonCall(proposed, "group-offline", undefined);
      this.#bytes -= proposed.bytes;
    }
    this.#sent.clear();
    this.#requeueForNewSession();
  }

  /** True if a caller on this node waits for the results of this batch. */
  isAwaited(session: SessionIndex, number: number): boolean {
    if (session !== this.#session) return false;
    const proposed = this.#sent.get(number);
    return proposed !== undefined && (proposed instanceof CallPack || proposed.call.ignoresResults !== true);
  }

  /** Called when this node's replica has applied a batch of any session. */
  onBatch(batch: AppliedBatch): void {
    if (batch.session !== this.#session) return;
    const proposed = this.#sent.get(batch.number);
    if (proposed === undefined) return;
    if (proposed instanceof CallPack) return this.#onPackedBatch(proposed, batch);
    this.#sent.delete(batch.number);
    this.#onProgress(proposed.bytes);
    if (!proposed.isAbandoned) return proposed.call.onApplied(batch);
    this.#outcomes.set(this.#makeReceipt(proposed), batch);
    if (this.#outcomes.size > LIMITS.outcomesMax) this.#outcomes.delete(this.#outcomes.keys().next().value as string);
  }

  /** Like `onBatch` for each. */
  onRepeats(repeats: AppliedRepeats): void {
    const { session, number, position, results } = repeats;
    if (session !== this.#session) return;
    for (let at = 0; at < results.length; at++) {
      const pack = this.#sent.get(number + at);
      if (pack instanceof CallPack && pack.number === number + at)
        this.#onPackedResult(pack, position + at, results[at]);
      else this.onBatch(repeatAt(repeats, at));
    }
  }

  /**
   * Called when the leader is missing an earlier batch. `GroupMember.#resendPendingCalls` resends it on the next tick,
   * because resending immediately to an overloaded leader would loop forever.
   */
  onRefused(session: Index, expected: number): void {
    if (session !== this.#session || expected === 0) return;
    this.#rewindForResend(expected - 1);
  }

  /**
   * Called when some members cannot apply a batch. The leader ends the session. Only then is it certain that no member
   * will apply the batch.
   */
  onUnsupported(session: SessionIndex, number: number, members: readonly PeerId[]): void {
    const proposed = session === this.#session ? this.#sentBatches().find((one) => one.number === number) : undefined;
    if (proposed !== undefined) proposed.unsupportedBy ??= members;
  }

  /**
   * Called when the leader denies this node's writes. Unsent calls fail immediately. A previous leader may have
   * appended the others, so they wait for the end of the session, which the leader appends.
   */
  onWriteRefused(reason: string): void {
    for (const proposed of this.#sentBatches()) proposed.refusedFor = reason;
    for (const proposed of this.#waitingBatches())
      this.#rejectUnsentCall(proposed, writeRefused(proposed.call.values, reason));
    this.#wantsSession = false;
    this.#isOpening = false;
  }

  /**
   * Called every tick while calls are pending. Ends calls that are past their deadline, and checks whether the leader
   * has dropped commands.
   */
  sweep(waitedUntilUs = Number.NEGATIVE_INFINITY): void {
    const now = this.#nowUs();
    // While commands cannot leave this node, missing progress does not mean that the leader dropped them.
    const hasNoRoom = this.#connection?.noRoomAt !== undefined;
    if (this.#hasProgress || hasNoRoom || this.#connection?.isFull === true) this.#progressUs = now;
    this.#hasProgress = false;
    this.#noRoomSinceUs = hasNoRoom ? (this.#noRoomSinceUs ?? now) : undefined;
    const isUnrepairable = now - (this.#noRoomSinceUs ?? now) >= NO_ROOM_AFTER_US;
    const isOver = (one: Proposed): boolean => {
      if (!(one instanceof CallPack) && one.isAbandoned) return false;
      return (
        now >= endUsOf(one instanceof CallPack ? one : one.call, waitedUntilUs) || (isUnrepairable && one.number === 0)
      );
    };
    if (this.#sent.toArray().some(isOver) || this.#waiting.some(isOver)) {
      for (const proposed of [...this.#sentBatches(), ...this.#waitingBatches()])
        if (isOver(proposed)) this.#abandonCall(proposed, "group-offline", undefined);
    }
    if (this.isBusy) this.#repeatLastBatchIfOverdue(now);
  }

  /**
   * An open connection loses nothing, but a leader may drop batches without a reply. It then answers the last one with
   * the number that it expects.
   */
  #repeatLastBatchIfOverdue(nowUs: number): void {
    const number = this.#sentUpTo;
    const last = this.#sent.get(number);
    const bytes =
      last instanceof CallPack ? bytesOf(last.batchOf(last.number, number - last.number)) : (last?.bytes ?? 0);
    if (nowUs - this.#progressUs <= RESEND_AFTER_US + bytes * SLOW_LINK_US_PER_BYTE) return;
    this.#progressUs = nowUs;
    this.#isOpening = this.#isClosing = false;
    this.#rewindForResend(Math.max(0, number - 1));
    this.pump();
  }

  /**
   * Called when this node's state machine has halted and can no longer report the outcome of any command.
   *
   * @param sent - the error for commands that were sent
   * @param unsent - the error for the others, and for later calls
   */
  fail(sent: MosaikError, unsent: MosaikError): void {
    this.#end ??= unsent;
    const ends = this.#sentBatches().map((proposed) => ({ proposed, error: sent }));
    for (const proposed of this.#waitingBatches()) ends.push({ proposed, error: unsent });
    this.#sent.clear();
    this.#waiting.clear();
    this.#bytes = 0;
    for (const { proposed, error } of ends) {
      if (proposed.isAbandoned) continue;
      proposed.isAbandoned = true;
      proposed.call.onFailed(error);
    }
  }

  /** Fails the calls that have not been sent, but no later ones. */
  rejectUnsent(error: MosaikError): void {
    for (const proposed of [...this.#waitingBatches()])
      if (!proposed.isAbandoned) this.#rejectUnsentCall(proposed, error);
  }

  /**
   * Fails all calls: sent commands have an unknown outcome, and the others were not applied. Also closes the session,
   * so that the outcomes become final soon.
   */
  close(cause: unknown): void {
    this.#end ??= closedBeforeSending(cause);
    if (this.#session !== undefined) this.#connection?.closeSession(this.#key);
    for (const proposed of [...this.#sentBatches(), ...this.#waitingBatches()])
      this.#abandonCall(proposed, "closed", cause);
    this.#waiting.clear();
    this.#sent.clear();
  }

  /** Ends the calls up to batch `last`. They were applied, but their results never reach this node. */
  #failWithoutResult(last: number, errorOf: (proposed: ProposedBatch) => MosaikError): void {
    for (const proposed of this.#sentBatches()) {
      if (proposed.number > last) break;
      this.#sent.delete(proposed.number);
      this.#bytes -= proposed.bytes;
      if (proposed.isAbandoned) continue;
      proposed.isAbandoned = true;
      proposed.call.onFailed(errorOf(proposed));
    }
  }

  /**
   * Starts a new session after the previous one ended. The remaining batches were not applied, and are resent if their
   * callers are still waiting. A caller with a receipt can use it to learn that its command was not applied.
   */
  #requeueForNewSession(): void {
    const later = this.#waitingBatches();
    this.#waiting.clear();
    for (const proposed of this.#sentBatches()) {
      proposed.number = 0;
      this.#bytes -= proposed.bytes;
      if (proposed.isAbandoned) continue;
      if (proposed.unsupportedBy !== undefined) {
        proposed.isAbandoned = true;
        proposed.call.onFailed(unsupported(proposed.call.values, proposed.unsupportedBy));
      } else if (proposed.refusedFor !== undefined) {
        proposed.isAbandoned = true;
        proposed.call.onFailed(writeRefused(proposed.call.values, proposed.refusedFor));
      } else {
        this.#bytes += proposed.bytes;
        proposed.place = this.#waiting.push(proposed);
      }
    }
    for (const proposed of later) proposed.place = this.#waiting.push(proposed);
    this.#sent = new SentBatches();
    this.#key = this.#newKey();
    this.#session = undefined;
    this.#isOpening = this.#isClosing = false;
    this.#sentUpTo = 0;
    this.pump();
  }

  #onPackedBatch(pack: CallPack, batch: AppliedBatch): void {
    const outcome = batch.outcomes[0];
    if (outcome?.type === "applied" && pack.number === batch.number)
      return this.#onPackedResult(pack, batch.position, outcome.result);
    this.#splitPack(pack);
    this.onBatch(batch);
  }

  #onPackedResult(pack: CallPack, position: number, result: unknown): void {
    this.#sent.delete(pack.number);
    this.#onProgress(pack.onApplied(position, result));
  }

  #onProgress(appliedBytes: number): void {
    this.#hasProgress = true;
    this.#bytes -= appliedBytes;
    this.#backlog.onApplied(appliedBytes);
  }

  #splitPack(pack: CallPack): void {
    for (const one of split(pack)) this.#sent.replace(one.number, one);
  }

  /** The sent batches. Packs are split first, because the caller decides about each call. */
  #sentBatches(): ProposedBatch[] {
    for (let number = this.#sent.first; number < this.#sent.next; number++) {
      const pack = this.#sent.get(number);
      if (pack instanceof CallPack) this.#splitPack(pack);
    }
    return this.#sent.toArray() as ProposedBatch[];
  }

  /** Like `#sentBatches`, for those that are not sent yet. */
  #waitingBatches(): ProposedBatch[] {
    this.closePack();
    const batches = this.#waiting.toArray().flatMap((one) => (one instanceof CallPack ? split(one) : one));
    this.#waiting.clear();
    this.#packedCount = 0;
    for (const proposed of batches) proposed.place = this.#waiting.push(proposed);
    return batches;
  }

  #rewindForResend(to: number): void {
    this.#sentUpTo = Math.min(this.#sentUpTo, to);
  }

  #nextFrame(): NumberedBatch[] {
    const batches: NumberedBatch[] = [];
    let bytes = 0;
    let commands = 0;
    const isHeld = this.#connection?.isHeld === true;
    for (let proposed = this.#nextUnsent(); proposed !== undefined; proposed = this.#nextUnsent()) {
      if ((isHeld && proposed.number === 0) || mustNotResend(proposed)) break;
      const batch = this.#batchOf(proposed);
      commands += batch.count;
      const isFull = bytes + bytesOf(batch) > FRAME_BYTES_MAX || commands > FRAME_COMMANDS_MAX;
      if (batches.length > 0 && isFull) break;
      if (proposed.number === 0) {
        if (!(proposed instanceof CallPack)) {
          const support = proposed.call.support?.(false) ?? "agreed";
          if (support === "waiting") break;
          if (support !== "agreed") {
            this.#rejectUnsentCall(proposed, support);
            continue;
          }
        }
        this.#assignNumber(proposed);
        assert(proposed.number === batch.number, "a batch must be sent with the next number of its session");
      }
      batches.push(batch);
      bytes += bytesOf(batch) + 8;
      this.#sentUpTo = batch.number;
      if (batches.length >= LIMITS.appendEntriesMax) break;
    }
    return batches;
  }

  /** The next batch to send of this call or pack, with the number that it has or is about to get. */
  #batchOf(proposed: Proposed): NumberedBatch {
    const first = proposed.number === 0 ? this.#sent.next : proposed.number;
    if (proposed instanceof CallPack) return proposed.batchOf(first, Math.max(0, this.#sentUpTo + 1 - first));
    const { call } = proposed;
    if (call.readableBatch !== undefined && proposed.number === 0) call.batch = call.readableBatch();
    const { count, bytes, start, end } = call.batch;
    return { number: first, count, bytes, start, end };
  }

  /** The first batch that the current connection has not carried. */
  #nextUnsent(): Proposed | undefined {
    const sent = this.#sent;
    for (let number = Math.max(sent.first, this.#sentUpTo + 1); number < sent.next; number++) {
      const proposed = sent.get(number);
      if (proposed !== undefined) return proposed;
    }
    return this.#waiting.first;
  }

  /** @returns false if the batch was not waiting */
  #removeFromWaiting({ place }: Proposed): boolean {
    return place !== undefined && this.#waiting.remove(place);
  }

  #assignNumber(proposed: Proposed): void {
    if (this.#sent.size === 0) this.#progressUs = this.#nowUs();
    const wasWaiting = this.#removeFromWaiting(proposed);
    assert(wasWaiting, "only a waiting call can get a number");
    proposed.number = this.#sent.add(proposed);
    if (!(proposed instanceof CallPack)) return;
    this.#packedCount -= proposed.size - 1;
    for (let count = proposed.size; count > 1; count--) this.#sent.add(proposed);
  }

  /** Fails an unsent call, because some members cannot apply it or this node may not write. */
  #rejectUnsentCall(proposed: ProposedBatch, reason: readonly PeerId[] | MosaikError): void {
    assert(proposed.number === 0, "a call that was sent cannot fail as not applied");
    this.#removeFromWaiting(proposed);
    this.#bytes -= proposed.bytes;
    proposed.isAbandoned = true;
    proposed.call.onFailed(reason instanceof Error ? reason : unsupported(proposed.call.values, reason));
  }

  /** The error for a command that could not be sent before its deadline. */
  explainUnsent(values: readonly unknown[], cause?: unknown): MosaikError {
    const connection = cause === undefined ? this.#connection : undefined;
    if (connection?.noRoomAt !== undefined) return storageFull(values, connection.noRoomAt);
    return connection?.isHeld === true ? heldForCopy(values) : noLeaderBeforeDeadline(values, this.#offline(), cause);
  }

  #abandonCall(proposed: ProposedBatch, code: "group-offline" | "closed", cause: unknown): void {
    if (proposed.isAbandoned) return;
    const support = code === "group-offline" && cause === undefined ? proposed.call.support?.(true) : undefined;
    if (proposed.number === 0 && typeof support === "object") return this.#rejectUnsentCall(proposed, support);
    proposed.isAbandoned = true;
    if (this.#removeFromWaiting(proposed)) {
      assert(proposed.number === 0, "a waiting call cannot be in a session");
      this.#bytes -= proposed.bytes;
      const { values } = proposed.call;
      proposed.call.onFailed(code === "closed" ? closedBeforeSending(cause) : this.explainUnsent(values, cause));
    } else if (this.#sent.get(proposed.number) !== undefined) {
      const offline = code === "group-offline" ? this.#offline() : undefined;
      proposed.call.onFailed(outcomeUnknown(this.#makeReceipt(proposed), proposed.call.values, cause, offline));
    }
  }

  #makeReceipt({ number, call }: ProposedBatch): Receipt {
    assert(this.#session !== undefined && number > 0, "only a call that was sent has a receipt");
    return encodeReceipt({ key: this.#key, session: this.#session, number, count: call.batch.count });
  }
}

function proposedBatch(call: Submission, bytes: number, number: number): ProposedBatch {
  return { call, bytes, number, place: undefined, isAbandoned: false, unsupportedBy: undefined, refusedFor: undefined };
}

function mustNotResend(proposed: Proposed | undefined): boolean {
  return !(proposed instanceof CallPack) && proposed?.isAbandoned === true && proposed.call.isKeyed === true;
}

function split(pack: CallPack): ProposedBatch[] {
  const { number } = pack;
  return pack.split().map((call, at) => proposedBatch(call, bytesOf(call.batch), number === 0 ? 0 : number + at));
}
