// Two builds that disagree about the log never serve side by side, and the later one continues from the state of the
// earlier one.
//
// For example, build 1 sells five tickets at 200 cents, and A saves that state when it closes. Build 2 charges 299. A
// replays its log, finds that the result differs from the saved state, and waits, while B and C serve. If A is rolled
// back, nothing has changed. If B and C get build 2 as well, they wait too. The leader then logs a *takeover*, which
// names the voter that closed last. That voter makes its saved state its snapshot, and all other members copy it. Old
// tickets cost 200 cents, and new ones 299.
import { MosaikError } from "../../env/index.ts";
import { ENTRY_NOOP, type Entry, type Index, type SnapshotMark } from "../../raft/index.ts";
import type { SavedState, StoreContent } from "../catch-up/load-store.ts";
import type { Draft } from "../driver/raft-driver.ts";
import { ENTRY_COMMANDS, holdsCommands } from "../log/entry-codec.ts";
import { encodeTakeover, lastTakeoverIn, type Takeover } from "../log/takeover-record.ts";
import type { HistoryStatus } from "../peers/history-status-codec.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { machineFailed } from "../replica/replica.ts";
import {
  acceptanceNumber,
  CONTINUED,
  COPIED,
  haltText,
  isAccepted,
  renameIn,
  savedDifferenceText,
  TAKEOVER_PENDING,
  waitText,
} from "./changed-history.ts";
import { HistoryReports } from "./history-reports.ts";
import { removeSavedState } from "./saved-state.ts";
import { compareWithSaved, type ReplayVerdict } from "./saved-state-check.ts";
import { StateReplacement, type StateReplacementOptions } from "./state-replacement.ts";

/** If all members restart together, they usually continue within this time, so a shorter wait is no problem. */
const QUIET_MS = 5_000;
/** A member that has copied a state reports the change for this long, so that an alert can fire. */
const COPY_REPORTED_MS = 3_600_000;

export interface HistoryGuardOptions extends Omit<StateReplacementOptions, "onBuildFailed"> {
  /** Pauses the replica until the returned function is called, or the state is replaced. */
  readonly hold: () => () => void;
  readonly isPaused: () => boolean;
  /** What the comparison with the digests in the log has shown. */
  readonly digests: () => "pending" | "matched" | "none";
}

interface Difference {
  readonly text: string;
  /** Where the replay stopped. A later takeover ends the wait. */
  readonly index: Index;
  /** The member copies a running member's state, instead of waiting for the other voters. */
  readonly mayCopy: boolean;
}

/**
 * Keeps a member from serving a state that a changed build has replayed. It blocks the replica in three cases, which
 * can overlap: while the replay is checked against the saved state, once a check has found a difference, and from the
 * commit of a takeover until this member has that state. A blocked member still stores the log and votes.
 */
export class HistoryGuard {
  readonly replacement: StateReplacement;
  /** The previous build's names are known, so the digests need not show a renamed field. */
  readonly knowsFields: boolean;
  readonly #options: HistoryGuardOptions;
  readonly #group: HistoryReports;
  readonly #storedLast: Index;
  /** Set while the file exists, and the log has its entry. */
  #saved: SavedState | undefined;
  #hasFile: boolean;
  /** The member saved its state at its last stop, so no earlier process has applied a later command. */
  readonly #hadSaved: boolean;
  #check: "replaying" | "comparing" | undefined;
  /** The commands that this start has replayed are known to have their old effect. */
  #isVerified: boolean;
  #mayCopy: boolean;
  #digestsFrom: Index;
  #difference: Difference | undefined;
  #takeover: Takeover | undefined;
  #resume: (() => void) | undefined;
  #blockedSinceMs = 0;
  #refusal: MosaikError | undefined;
  #isTakeoverDue = false;

  constructor(options: HistoryGuardOptions, { saved, entries, base, snapshot }: StoreContent) {
    this.#options = options;
    const { context, driver, replica } = options;
    this.replacement = new StateReplacement({ ...options, onBuildFailed: (cause) => this.#onBuildFailed(cause) });
    this.#group = new HistoryReports(options, () => this.status);
    this.#storedLast = entries.at(-1)?.index ?? base.index;
    this.#hasFile = saved !== undefined;
    const isReadable =
      replica.machine.plainState !== undefined && (saved?.shapeVersion ?? 1) <= context.runtime.version;
    this.knowsFields = saved !== undefined;
    // An older copy of the log may never reach the saved state.
    const isInLog =
      saved !== undefined && saved.index >= replica.index && driver.raft.termAt(saved.index) === saved.term;
    this.#saved = isReadable && isInLog ? saved : undefined;
    this.#hadSaved = this.#saved !== undefined;
    this.#isVerified = !entries.some(
      (one) => one.index > replica.index && one.kind === ENTRY_COMMANDS && holdsCommands(one),
    );
    // Without a log of its own, a member has nothing that a wait would protect.
    this.#mayCopy = snapshot === undefined && this.#storedLast <= 1;
    // Members migrate at different positions, which can give a `Map` a different order, and so a different digest.
    const isMigrated = this.#saved !== undefined && this.#saved.shapeVersion !== replica.shapeVersion;
    this.#digestsFrom = isMigrated ? Number.POSITIVE_INFINITY : (this.#saved?.index ?? 0);
    const isSameShape = isReadable && saved?.shapeVersion === replica.shapeVersion;
    const rename = isSameShape && !this.accepts ? renameIn(saved.fields, replica.plainFields.current) : undefined;
    if (rename !== undefined) this.halt(rename);
  }

  /** Called once the replica can get entries. */
  start(): void {
    const { driver, replica } = this.#options;
    const saved = this.#saved;
    if (replica.failure !== undefined) return;
    if (saved === undefined) return this.#removeFile();
    this.#check = "replaying";
    // The saved state proves that its entries are committed. A leader might replace them with a snapshot instead.
    driver.enqueue({ type: "learn", prev: saved, entries: [], commit: saved.index });
    this.onApplied(replica);
  }

  /** The state must not be read, saved or sent. */
  get isBlocking(): boolean {
    return this.#check !== undefined || this.#difference !== undefined || this.#takeover !== undefined;
  }

  /** The check is in progress, and ends without help, so a snapshot from another member must wait for it. */
  get isChecking(): boolean {
    return this.#check === "comparing" || (this.#check === "replaying" && !this.#options.isPaused());
  }

  /** No voter could apply a command. An observer with the previous build would, and a takeover would then change it. */
  get blocksCommands(): boolean {
    return this.isBlocking && !this.#group.hasSoundVoter;
  }

  /** The index after which the state will be compared with the saved one. */
  get checkedIndex(): Index | undefined {
    return this.#check === "replaying" ? this.#saved?.index : undefined;
  }

  /** Digests up to this index are not checked. */
  get digestsFrom(): Index {
    return this.#digestsFrom;
  }

  /** The error for calls, while only an operator can end the wait. */
  get refusal(): MosaikError | undefined {
    return this.#refusal;
  }

  /** Why this member waits, if it does. */
  get reason(): string | undefined {
    const text = this.#difference?.text ?? (this.#takeover && TAKEOVER_PENDING);
    return text && waitText(text, this.#number);
  }

  /** An operator has accepted this change of the history. */
  get accepts(): boolean {
    return isAccepted(this.#options.context, this.#number);
  }

  get status(): HistoryStatus {
    const { replica, storage, digests } = this.#options;
    const { takeoverIndex } = replica;
    if (this.#difference !== undefined || this.#takeover !== undefined) {
      const keptIndex = replica.failure === undefined ? ((this.#saved ?? storage.snapshot)?.index ?? 0) : 0;
      const isExact = this.#hadSaved && this.#difference !== undefined && this.#takeover === undefined;
      return { stage: "differs", takeoverIndex, keptIndex, isExact, accepts: this.accepts };
    }
    const isChecking = this.#check !== undefined || digests() === "pending" || !this.#hasReplayed;
    const stage = replica.failure !== undefined ? "halted" : isChecking ? "checking" : "sound";
    return { stage, takeoverIndex, keptIndex: 0, isExact: this.#isVerified || digests() === "matched", accepts: false };
  }

  /** The state includes every command that an earlier process has applied. */
  get maySave(): boolean {
    return !this.isBlocking && (this.#hadSaved || this.#hasReplayed);
  }

  get #hasReplayed(): boolean {
    const { replica, driver } = this.#options;
    return replica.index >= Math.min(this.#storedLast, driver.raft.last.index);
  }

  get #number(): number {
    return acceptanceNumber(this.#options.incarnation, this.#options.replica.takeoverIndex);
  }

  /**
   * A backup and a recovery replay the store with this build too.
   *
   * @throws `machine-failed`; the reason of `signal`, or of the member's end
   */
  async assertReplayable(signal: AbortSignal | undefined): Promise<void> {
    if (this.isChecking) await this.#options.context.conditions.until(() => !this.isChecking || undefined, signal);
    if (this.reason !== undefined && !this.accepts) throw this.#error(this.reason);
  }

  /** Called before the replica receives these entries, so that it never passes a takeover. */
  onCommitted(entries: readonly Entry[]): void {
    const { context, replica } = this.#options;
    const takeover = lastTakeoverIn(entries);
    if (takeover === undefined || takeover.index <= replica.index) return;
    this.#group.onTakeover(takeover);
    if (replica.failure !== undefined) return;
    this.#block();
    this.#takeover = takeover;
    this.#check = undefined;
    this.#followTakeover(takeover);
    context.scope.after(0, () => this.tick());
  }

  #followTakeover({ index, source }: Takeover): void {
    const isSource = ({ status }: MemberConnection): boolean => (status.history?.takeoverIndex ?? 0) >= index;
    const isOwn = source === this.#options.context.selfId;
    this.replacement.follow(
      isOwn ? { type: "build", index, saved: this.#saved, isTakeover: true } : { type: "copy", index, isSource },
    );
  }

  onApplied({ index }: Pick<Entry, "index">): void {
    const { context, storage, replica } = this.#options;
    const saved = this.#saved;
    if (this.#check !== "replaying" || index !== saved?.index) return;
    this.#check = undefined;
    if (replica.failure !== undefined) return;
    this.#block();
    this.#check = "comparing";
    const hasReplayed = replica.position !== (replica.restoredFrom?.position ?? 0);
    context.scope.spawn(async () => {
      let verdict: ReplayVerdict | undefined;
      try {
        if (hasReplayed) verdict = await compareWithSaved(context, storage, replica, saved);
      } catch (cause) {
        if (context.scope.isClosed || this.#check !== "comparing") return;
        context.logger.warn({ group: context.name, cause }, "could not compare the replay with the saved state");
      }
      if (this.#check === "comparing") await this.#onVerdict(verdict, saved);
    });
  }

  async #onVerdict(verdict: ReplayVerdict | undefined, saved: SavedState): Promise<void> {
    this.#isVerified ||= verdict !== undefined;
    if (verdict?.type === "differs") return this.onDifference(savedDifferenceText(verdict.path));
    if (verdict?.type === "unusable")
      return this.halt("this build cannot restore the state that the previous one saved: see `cause`", verdict.cause);
    // A digest cannot tell rounding from a change, so it must not stop a deploy that has passed the better check.
    this.#mayCopy ||= verdict !== undefined;
    if (verdict?.type === "rounded") {
      // Every later replay would round differently too, so the saved state becomes the snapshot.
      this.#digestsFrom = Number.POSITIVE_INFINITY;
      this.replacement.follow({ type: "build", index: saved.index, saved, isTakeover: false });
      return this.replacement.tick();
    }
    await this.#pass();
  }

  /** The file goes first, because it tells the next start that this member has applied nothing after it. */
  async #pass(): Promise<void> {
    this.#saved = undefined;
    this.#hasFile = false;
    await removeSavedState(this.#options.storage);
    if (this.#check !== "comparing") return;
    this.#check = undefined;
    this.#unblock();
  }

  /** The replay has given a different state than the saved one, or than a digest describes. */
  onDifference(text: string): void {
    const { context, replica } = this.#options;
    if (this.#difference !== undefined || replica.failure !== undefined) return;
    this.#block();
    this.#check = undefined;
    this.#difference = { text, index: replica.index, mayCopy: this.#mayCopy };
    context.scope.after(0, () => {
      this.tick();
      context.onChange();
    });
  }

  /** Ends the checks for a reason that no other member can fix. */
  halt(text: string, cause?: unknown): void {
    const { context, replica } = this.#options;
    context.problems.begin("history-changed", this.#problemKey, text, { isLogged: true });
    replica.halt(cause, "?", text);
    this.#check = undefined;
    this.#takeover = undefined;
    this.replacement.follow(undefined);
    context.scope.after(0, () => this.#unblock());
  }

  #onBuildFailed(cause: unknown): void {
    const { context } = this.#options;
    const takeover = this.#takeover;
    if (takeover === undefined) {
      this.replacement.follow(undefined);
      return context.scope.spawn(() => this.#pass());
    }
    if (MosaikError.is(cause, "storage-full", "closed")) return;
    if (this.#saved === undefined || !this.accepts)
      return this.halt(
        haltText("this member cannot supply the state that the group continues from", this.#number),
        cause,
      );
    this.#saved = undefined;
    this.#followTakeover(takeover);
  }

  /** Called after a snapshot has replaced the state, which has resumed the replica. */
  onRestored({ index }: SnapshotMark): void {
    const { context, replica } = this.#options;
    const [difference, takeover, { plan }] = [this.#difference, this.#takeover, this.replacement];
    if (replica.failure !== undefined) return;
    const wasBlocking = this.isBlocking;
    this.#resume = undefined;
    this.#saved = undefined;
    this.#check = undefined;
    const isTakenOver = replica.takeoverIndex > (difference?.index ?? index);
    if (plan === undefined ? difference !== undefined && !isTakenOver : index < plan.index) {
      // The snapshot has the old effects, but this build is still not the one that the others run.
      if (takeover !== undefined) this.#followTakeover(takeover);
      return this.#block();
    }
    this.#difference = undefined;
    this.#takeover = undefined;
    this.#refusal = undefined;
    this.replacement.follow(undefined);
    this.#removeFile();
    if (!wasBlocking) return;
    this.#isVerified = true;
    context.problems.withdraw("history-changed", this.#problemKey);
    if (difference !== undefined && (isTakenOver || !difference.mayCopy))
      context.logger.warn({ group: context.name }, `${difference.text}. ${CONTINUED}`);
    else if (difference !== undefined)
      context.problems.begin("history-changed", this.#problemKey, `${difference.text}. ${COPIED}`, {
        lastsMs: COPY_REPORTED_MS,
      });
    context.scope.after(0, () => context.onChange());
  }

  tick(): void {
    const { driver, replica } = this.#options;
    if (driver.isLeader && this.#group.chooseSource() !== undefined) {
      this.#isTakeoverDue = true;
      driver.wake();
    }
    if (replica.failure !== undefined || (this.#difference === undefined && this.#takeover === undefined)) return;
    if (this.replacement.plan === undefined) this.#copyIfAllowed();
    this.replacement.tick();
    this.#reportWait();
  }

  get hasDrafts(): boolean {
    return this.#isTakeoverDue;
  }

  takeDrafts(): readonly Draft[] {
    const source = this.#isTakeoverDue ? this.#group.chooseSource() : undefined;
    this.#isTakeoverDue = false;
    return source === undefined ? [] : [{ kind: ENTRY_NOOP, data: encodeTakeover(source) }];
  }

  stop(): void {
    this.#check = undefined;
    this.replacement.follow(undefined);
  }

  /** The leader may not know of a non-voter, so one that accepts the change needs no takeover. */
  #copyIfAllowed(): void {
    const isAllowed = this.#difference?.mayCopy === true || (this.accepts && !this.#group.isVoter);
    const index = isAllowed ? this.#group.soundCommit : undefined;
    if (index === undefined) return;
    this.replacement.follow({ type: "copy", index, isSource: (connection) => this.#group.isSound(connection) });
  }

  #reportWait(): void {
    const { context } = this.#options;
    const [difference, reason] = [this.#difference, this.reason as string];
    const isMoving = this.replacement.plan !== undefined || difference?.mayCopy === true;
    const isStuck = difference !== undefined && !isMoving && this.#group.isStuck(difference.index);
    // Without a saved state, a member has nothing to offer to a later takeover.
    if (isStuck && !this.#hadSaved) return this.halt(haltText(difference.text, this.#number));
    if (isStuck || context.env.clock.monotonicMs() - this.#blockedSinceMs >= QUIET_MS)
      context.problems.begin("history-changed", this.#problemKey, reason);
    if (isStuck === (this.#refusal !== undefined)) return;
    this.#refusal = isStuck ? this.#error(reason) : undefined;
    context.onChange();
  }

  #block(): void {
    if (this.#difference === undefined && this.#takeover === undefined)
      this.#blockedSinceMs = this.#options.context.env.clock.monotonicMs();
    this.#resume ??= this.#options.hold();
  }

  #unblock(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
    this.#options.context.onChange();
  }

  #removeFile(): void {
    const { context, storage } = this.#options;
    if (this.#hasFile) context.scope.spawn(() => removeSavedState(storage));
    this.#hasFile = false;
  }

  #error(text: string): MosaikError {
    const failure = { position: this.#options.replica.position + 1, command: "?", cause: undefined, neededBuild: text };
    return machineFailed(failure, "not-applied");
  }

  /** The metric for the alert counts only `plain`. */
  get #problemKey(): string {
    return this.#options.replica.machine.plainState === undefined ? "custom" : "plain";
  }
}
