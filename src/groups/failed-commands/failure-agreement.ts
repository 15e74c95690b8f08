import type { PeerId } from "../../identity/index.ts";
import { ENTRY_NOOP, type Entry, type Index, type Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { type Bond, type OutcomeFrame, THROWN_MAX, type ThrownCommand } from "../bonds/index.ts";
import type { MemberContext } from "../context/index.ts";
import type { Draft, RaftDriver } from "../driver/index.ts";
import { TICK_MS } from "../driver/index.ts";
import {
  appliedIn,
  type CommandPlace,
  encodeApplied,
  encodeDoubts,
  encodeFailures,
  failuresIn,
  PLACES_MAX,
  peerOf,
  RELEASED_FORMAT,
} from "../entries/index.ts";
import type { AppliedBatch, FailedCommand, FailedCommands, Replica } from "../replica/index.ts";
import type { SessionIndex } from "../sessions/index.ts";
import { type HeldResults, keyOf } from "./held-results.ts";
import { OutcomeAnswers } from "./outcome-answers.ts";
import { ANSWER_TICKS, OutcomeQuestions } from "./outcome-questions.ts";

/** The caller of a command may have applied it itself, and have been told so. If it is not connected, the leader waits for it so long. */
const OWNER_TICKS = 2_000 / TICK_MS;
/** A member asks the leader if no entry names its failed commands within this time. */
const LONELY_TICKS = 100 / TICK_MS;
/** The leader writes into the log how far commands had their effect: after a pause of `idle`, and every `busy` while there are commands. */
const APPLIED_TICKS = { idle: 50 / TICK_MS, busy: 1_000 / TICK_MS } as const;
/** Failures of entries that are farther ahead of the own log are ignored. This member gets a snapshot long before that. */
const AHEAD_MAX = 2 ** 20;
/** Frames that are kept of members which are not known to vote. */
const UNPROVEN_MAX = 16;

type Claim = OutcomeFrame & { type: "failures" | "outcomes-ask" };

/** A command that failed here, and that no committed entry names as failed yet. */
interface OpenFailure extends FailedCommand {
  readonly session: SessionIndex;
  readonly sinceTick: number;
  /** Not asked again before this tick. */
  askAtTick: number;
}

export interface FailureAgreementOptions {
  readonly context: Pick<MemberContext, "bonds" | "selfId">;
  readonly incarnation: IncarnationId;
  readonly driver: RaftDriver;
  readonly replica: Replica;
  readonly failures: FailedCommands;
  readonly heldResults: HeldResults;
  /** The end of the stored log. A former process may have applied commands up to here, and told their callers. */
  readonly storedLast: Index;
  /** The stored log says that commands up to here had their effect, except those that it names. */
  readonly effectiveUpTo: Index;
  /** The member that this one fetches entries from. */
  readonly source: () => PeerId | undefined;
  /** The state of this member can answer queries. */
  readonly isSound: () => boolean;
  /** Stops the replica until the returned function is called. */
  readonly hold: () => () => void;
  /** The group agreed that a command failed. */
  readonly onRecorded: (failure: FailedCommand) => void;
  /** This build throws for a command that an earlier build had applied. */
  readonly onWorseCode: (failure: FailedCommand) => void;
  /** A command threw here, and took effect on another member. */
  readonly onOverruled: (failure: FailedCommand) => void;
  /** A command took effect here, and the group agreed that it failed. */
  readonly onDifference: (place: CommandPlace) => void;
}

/**
 * Agrees with the other members which commands failed, and has the log name them. Then the outcome of a command does not depend on the build that runs.
 *
 * A leader applies committed entries before it tells others that they are committed. If a command throws, the leader names it to the others before they can
 * apply it, and appends a no-op entry that names it. The caller gets its error once that entry is committed.
 *
 * If a command throws on another member, it may have taken effect elsewhere, and a caller may know that. Then the effect holds, and the member on which it threw
 * takes the state of the others. Until that is decided, this member answers nothing that comes after the command.
 */
export class FailureAgreement {
  readonly #o: FailureAgreementOptions;
  readonly #questions: OutcomeQuestions<OpenFailure>;
  readonly #outcomeAnswers: OutcomeAnswers;
  /** Claims of members that this log does not name as voters. The log may lag, so each claim is judged again later. */
  #unproven: { readonly bond: Bond; readonly frame: Claim }[] = [];
  /** Failed commands that the log does not name yet, in the order of the log. */
  readonly #open = new Map<string, OpenFailure>();
  /** Commands that threw before another member could apply them. The others have to hear of them first. */
  #first: OpenFailure[] = [];
  /** Commands for the next no-op entry. They took effect nowhere. */
  #agreed: CommandPlace[] = [];
  #term: Term = 0;
  #isLeader = false;
  /** Lets the replica go on. Set while others say that a command failed which a former process may have applied. */
  #goOn: (() => void) | undefined;
  #tick = 0;
  /** Commands up to here had their effect, except those that the log names. */
  #effectiveUpTo: Index;
  /** The last applied command: as this member saw it last, and as its log says. */
  readonly #applied = { position: 0, index: 0, tick: 0, toldIndex: 0, toldTick: 0 };
  /**
   * The state came from another member up to this index, and all of it was agreed there. A snapshot of this member itself may hold the effect of a command that
   * the others left out later.
   */
  #givenUpTo: Index = 0;
  readonly #settling = new Set<{ readonly index: Index; readonly resolve: () => void }>();

  constructor(options: FailureAgreementOptions) {
    this.#o = options;
    this.#effectiveUpTo = options.effectiveUpTo;
    this.#outcomeAnswers = new OutcomeAnswers({ ...options, hadEffect: (place) => this.#hadEffect(place) });
    this.#questions = new OutcomeQuestions({
      ask: (bond, request, failures) => this.#ask(bond, request, failures),
      onAgreed: (failures) => this.#agree(failures),
      onApplied: (failure) => options.onOverruled(failure),
    });
  }

  /** True if no command up to this position failed here that may have taken effect elsewhere. */
  isSure(upTo = Number.POSITIVE_INFINITY): boolean {
    for (const failure of this.#open.values())
      if (failure.position <= upTo && this.#o.failures.of(failure)?.standing !== "certain") return false;
    return true;
  }

  /** True if the log names all failed commands up to this position. */
  isFinal(upTo: number): boolean {
    for (const { position } of this.#open.values()) return position > upTo;
    return true;
  }

  /** Resolves once the log names all failures up to this entry. Also resolves if the state was replaced, or is no longer used. */
  settled(index: Index): Promise<void> {
    if (this.#firstOpen > index) return Promise.resolve();
    return new Promise((resolve) => this.#settling.add({ index, resolve }));
  }

  /** Called before the replica gets committed entries. It has to know their failed commands first. */
  beforeApply(entries: readonly Entry[]): void {
    for (const { bond, frame } of this.#unproven.splice(0)) this.#hear(bond, frame);
    for (const entry of entries) for (const place of failuresIn(entry)) this.#onRecorded(place);
    this.#onApplied(appliedIn(entries));
    this.#lookAtTerm(entries.at(-1)?.term);
    const { replica, context } = this.#o;
    // A leader applies its entries before it says that they are committed. Version 0.1.0 members do not understand which commands failed.
    const isReleased = context.bonds.all.some(({ machine }) => machine?.format === RELEASED_FORMAT);
    replica.firstApplierTerm = this.#isLeader && !isReleased ? this.#term : undefined;
  }

  /** Called after the replica got committed entries. It may have applied them already. */
  afterApply(entries: readonly Entry[]): void {
    this.#o.replica.firstApplierTerm = undefined;
    if (entries.at(-1)?.term === this.#o.driver.raft.term) this.#resume();
  }

  /** Called before messages leave. The first messages of a new leader may tell others what is committed. */
  onSending(): void {
    const { raft, isLeader } = this.#o.driver;
    if (isLeader !== this.#isLeader || raft.term > this.#term) this.update();
  }

  /** Called when the replica applied a batch with failed commands. */
  onFailed({ session, failed = [] }: AppliedBatch): void {
    const { failures, heldResults, onRecorded } = this.#o;
    for (const command of failed) {
      if (failures.isRecorded(command)) {
        onRecorded(command);
        continue;
      }
      const failure = { ...command, session, sinceTick: this.#tick, askAtTick: 0 };
      this.#open.set(keyOf(failure), failure);
      heldResults.begin(failure);
      if (this.#isWrong(failure)) {
        this.#onWorseCode(failure);
        continue;
      }
      if (this.#isFirst(failure)) failures.add(failure, "certain");
      if (this.#isLeader && failures.of(failure)?.standing === "certain") this.#first.push(failure);
    }
  }

  #onApplied(index: Index): void {
    if (index <= this.#effectiveUpTo) return;
    this.#effectiveUpTo = index;
    const wrong = [...this.#open.values()].find((failure) => this.#isWrong(failure));
    if (wrong !== undefined) this.#onWorseCode(wrong);
  }

  /** True if a command threw here, and had its effect elsewhere. A command that the log names was not run. */
  #isWrong({ index, thrown }: OpenFailure): boolean {
    return index <= this.#effectiveUpTo && thrown !== undefined;
  }

  #hadEffect(place: CommandPlace): boolean {
    const failure = this.#open.get(keyOf(place));
    if (failure !== undefined) return this.#isWrong(failure);
    return place.index <= this.#effectiveUpTo && !this.#o.failures.has(place);
  }

  /** The effect of the command holds. Another member may have a state with it. */
  #onWorseCode(failure: OpenFailure): void {
    failure.askAtTick = Number.POSITIVE_INFINITY;
    this.#o.onWorseCode(failure);
  }

  /** A command left a damaged state, which is rebuilt now. The others are told, so that they need not do the same. */
  onDamage(place: CommandPlace): void {
    const { failures } = this.#o;
    if (failures.of(place) === undefined || !this.#isFirst(place)) return;
    failures.add(place, "certain");
    for (const bond of this.#fellows) this.#send(bond, [place], this.#term, []);
  }

  /** Called after entries were applied, and before others learn that they are committed. So the others hear first which commands failed. */
  update(): void {
    this.#lookAtTerm();
    this.#outcomeAnswers.update();
    if (!this.#isLeader || this.#open.size === 0) return;
    this.#tellFirst();
    // A member that takes the state of others knows only that a command had its effect.
    if (!this.#o.isSound()) return;
    const due = [...this.#open.values()].filter(({ askAtTick }) => askAtTick <= this.#tick);
    for (let at = 0; at < due.length; at += PLACES_MAX) this.#askAll(due.slice(at, at + PLACES_MAX));
  }

  tick(count: number): void {
    this.#tick += count;
    this.update();
    if (!this.#isLeader && this.#o.isSound()) this.#askLeader();
    this.#questions.tick(count);
    const { position, index } = this.#o.replica;
    if (position !== this.#applied.position) Object.assign(this.#applied, { position, index, tick: this.#tick });
    if (this.#isAppliedDue) this.#o.driver.wake();
  }

  /** The state was replaced by one that holds all entries up to this index. */
  onRestored(index: Index): void {
    this.#givenUpTo = index;
    for (const [key, failure] of this.#open) if (failure.index <= index) this.#open.delete(key);
    this.#o.failures.onRestored(index);
    this.#goOn = undefined;
    this.#o.heldResults.clear();
    this.#settle();
  }

  /** Asks all members anew. No member has a state in which the command had its effect, and the one that told of it may be gone for ever. */
  askAgain(): void {
    for (const failure of this.#open.values()) if (!this.#isWrong(failure)) failure.askAtTick = 0;
  }

  /** A member connected. It may have forgotten what it was told. */
  onBond(bond: Bond): void {
    if (!this.#isLeader) return;
    this.#tellSure(bond, bond.status.index);
    if (this.#isAsked(bond)) this.#questions.onBond(bond);
  }

  /** Called before this peer learns that entries after `after`, up to `upTo`, are committed. This member need not be the leader. */
  tell(bond: Bond, after: Index, upTo: Index): void {
    const { failures } = this.#o;
    const doubtful = failures.between(after, upTo).filter((place) => failures.of(place)?.standing === "doubtful");
    this.#send(bond, doubtful, 0, []);
    this.#tellSure(bond, after, upTo);
  }

  onFrame(bond: Bond, frame: OutcomeFrame & { type: "failures" | "outcomes-ask" | "outcomes" }): void {
    if (frame.incarnation !== this.#o.incarnation) return;
    if (frame.type === "outcomes") return this.#questions.onAnswer(bond, frame.request, frame.applied);
    this.#hear(bond, frame);
    if (frame.type !== "outcomes-ask") return;
    // Questions of readers about uncommitted commands are ignored. They would take the places of questions that voters ask.
    const { last } = this.#o.driver.raft;
    if (this.#isTrusted(bond) || frame.failed.every(({ index }) => index <= last.index))
      this.#outcomeAnswers.onAsk({ ...frame, bond });
  }

  /** Judges a claim. A reader must not make commands of others fail. */
  #hear(bond: Bond, frame: Claim): void {
    if (this.#isTrusted(bond)) return this.#heed(frame);
    const { replica } = this.#o;
    const mayCount = frame.type === "failures" || frame.leadsIn > 0;
    const isNews = mayCount && frame.failed.some(({ index }) => index > replica.index);
    if (isNews && this.#unproven.length < UNPROVEN_MAX) this.#unproven.push({ bond, frame });
  }

  #isTrusted({ member, peer }: Bond): boolean {
    const { driver, source } = this.#o;
    const { voters, leader } = driver.raft;
    return voters.includes(member) || leader === member || source() === peer;
  }

  #heed(frame: Claim): void {
    const { failures } = this.#o;
    const term = Math.max(this.#term, 1);
    if (frame.type === "outcomes-ask") {
      for (const place of frame.failed) this.#believe(place, frame.leadsIn >= term ? "doubtful" : undefined);
      return;
    }
    for (const place of frame.failed) this.#believe(place, frame.certainIn >= term ? "certain" : "doubtful");
    for (const { cause, ...place } of frame.thrown) if (failures.has(place)) failures.add(place, "doubtful", { cause });
  }

  onBondDown(bond: Bond): void {
    this.#unproven = this.#unproven.filter((claim) => claim.bond !== bond);
    this.#questions.onBondDown(bond);
    this.#outcomeAnswers.onBondDown(bond);
  }

  get hasDrafts(): boolean {
    return this.#agreed.length > 0 || this.#isAppliedDue;
  }

  /** The entries of a leader: some name failed commands, and one says how far all others had their effect. */
  takeDrafts(): readonly Draft[] {
    const drafts: Draft[] = [];
    for (let at = 0; at < this.#agreed.length; at += PLACES_MAX) {
      const places = this.#agreed.slice(at, at + PLACES_MAX);
      // The process that ran before this one may have applied these with another build, and crashed before the log said so.
      const doubts = places.filter(({ index }) => index <= this.#o.storedLast);
      if (doubts.length > 0) drafts.push({ kind: ENTRY_NOOP, data: encodeDoubts(doubts) });
      drafts.push({ kind: ENTRY_NOOP, data: encodeFailures(places) });
    }
    this.#agreed = [];
    if (this.#isAppliedDue) drafts.push({ kind: ENTRY_NOOP, data: encodeApplied(this.#takeApplied()) });
    return drafts;
  }

  stop(): void {
    this.#open.clear();
    this.#questions.clear();
    this.#settle();
  }

  /** Called before this member ends. Its log then says how far commands had their effect. */
  noteApplied(): void {
    this.#applied.tick = Number.NEGATIVE_INFINITY;
    const { position, index } = this.#o.replica;
    if (position !== this.#applied.position) Object.assign(this.#applied, { position, index });
    if (this.#isAppliedDue) this.#o.driver.wake();
  }

  get #isAppliedDue(): boolean {
    const { index, tick, toldIndex, toldTick } = this.#applied;
    const isTime = this.#tick - tick >= APPLIED_TICKS.idle || this.#tick - toldTick >= APPLIED_TICKS.busy;
    return isTime && this.#isLeader && Math.min(index, this.#firstOpen - 1) > toldIndex && this.#o.isSound();
  }

  #takeApplied(): Index {
    const { replica } = this.#o;
    this.#applied.toldTick = this.#tick;
    const index = Math.min(replica.index, this.#firstOpen - 1);
    this.#applied.toldIndex = index;
    return index;
  }

  get #firstOpen(): Index {
    for (const { index } of this.#open.values()) return index;
    return Number.POSITIVE_INFINITY;
  }

  get #fellows(): readonly Bond[] {
    const { context, incarnation } = this.#o;
    return context.bonds.all.filter(({ status }) => status.incarnation === incarnation);
  }

  /** True if no other member can have applied the command, since this leader committed it just now. */
  #isFirst({ index }: CommandPlace): boolean {
    const { replica, driver } = this.#o;
    return replica.firstApplierTerm !== undefined && driver.raft.termAt(index) === replica.firstApplierTerm;
  }

  /** Begins the agreement anew in a new term. */
  #lookAtTerm(ofEntry: Term = 0): void {
    const { driver, failures } = this.#o;
    const { raft, isLeader } = driver;
    const term = Math.max(raft.term, ofEntry);
    if (term <= this.#term && isLeader === this.#isLeader) return;
    this.#term = Math.max(term, this.#term);
    this.#isLeader = isLeader;
    this.#questions.clear();
    this.#first = [];
    this.#agreed = [];
    failures.onLeaderChange();
    this.askAgain();
    if (!isLeader) return;
    this.#heedLog();
    for (const bond of this.#fellows) this.#tellSure(bond, bond.status.index);
  }

  /** Commands that the uncommitted log names need no further question. They wait for the commit alone. */
  #heedLog(): void {
    const { driver, failures, replica } = this.#o;
    const { raft } = driver;
    for (const entry of raft.entriesFrom(raft.commit + 1, raft.last.index, Number.MAX_SAFE_INTEGER)) {
      for (const place of failuresIn(entry)) {
        // The command had its effect here, until the entry is committed.
        if (place.index <= replica.index && !failures.has(place)) continue;
        failures.add(place, "certain");
        const failure = this.#open.get(keyOf(place));
        if (failure !== undefined) failure.askAtTick = Number.POSITIVE_INFINITY;
      }
    }
  }

  #tellFirst(): void {
    const first = this.#first;
    if (first.length === 0) return;
    this.#first = [];
    for (const failure of first) failure.askAtTick = Number.POSITIVE_INFINITY;
    for (const bond of this.#fellows) this.#send(bond, first, this.#term, this.#thrownFor(bond, first));
    this.#propose(first);
  }

  #propose(failures: readonly CommandPlace[]): void {
    for (const { index, ordinal } of failures) {
      this.#agreed.push({ index, ordinal });
      this.#o.failures.add({ index, ordinal }, "certain");
    }
    this.#o.driver.wake();
  }

  /** Tells a member all known failures, also those that the log names. It gets the log in pieces, and must not apply a command before its failure. */
  #tellSure(bond: Bond, after: Index, upTo: Index = Number.MAX_SAFE_INTEGER): void {
    const { failures } = this.#o;
    const sure = failures.between(after, upTo).filter((place) => failures.of(place)?.standing !== "doubtful");
    this.#send(bond, sure, this.#term, []);
  }

  #send(bond: Bond, failed: readonly CommandPlace[], certainIn: Term, thrown: readonly ThrownCommand[]): void {
    const { incarnation } = this.#o;
    const frame = { type: "failures", incarnation, certainIn } as const;
    for (let at = 0; at < failed.length; at += PLACES_MAX) {
      bond.send({ ...frame, failed: failed.slice(at, at + PLACES_MAX), thrown: [] });
    }
    for (let at = 0; at < thrown.length; at += THROWN_MAX) {
      bond.send({ ...frame, failed: [], thrown: thrown.slice(at, at + THROWN_MAX) });
    }
  }

  #thrownFor(bond: Bond, failures: readonly OpenFailure[]): readonly ThrownCommand[] {
    const own = failures.filter((failure) => this.#ownerOf(failure) === bond.peer);
    return own.flatMap(thrownOf);
  }

  /** True for voters, and for the callers of open failures. `#askAll` asks the same ones. */
  #isAsked({ peer, member }: Bond): boolean {
    if (this.#o.driver.raft.voters.includes(member)) return true;
    return [...this.#open.values()].some((failure) => this.#ownerOf(failure) === peer);
  }

  /** The leader asks the voters and the callers of these commands. */
  #askAll(failures: readonly OpenFailure[]): void {
    const { voters } = this.#o.driver.raft;
    const owners = new Set(failures.map((failure) => this.#ownerOf(failure)));
    for (const failure of failures) failure.askAtTick = Number.POSITIVE_INFINITY;
    this.#questions.begin(
      failures,
      this.#fellows.filter(({ peer, member }) => voters.includes(member) || owners.has(peer)),
    );
  }

  /** Tells the leader of failures that it may not know. A reader without a connection to the leader asks the voters that it knows. */
  #askLeader(): void {
    const { context, driver, failures } = this.#o;
    const due = [...this.#open.values()].filter((failure) => {
      const isCertain = failures.of(failure)?.standing === "certain";
      const sinceTick = failure.sinceTick + (isCertain ? LONELY_TICKS : 0);
      return sinceTick <= this.#tick && failure.askAtTick <= this.#tick;
    });
    if (due.length === 0) return;
    const { leader } = driver.raft;
    const bond = leader === undefined ? undefined : context.bonds.get(peerOf(leader));
    const asked = bond === undefined ? this.#fellows.filter(({ status }) => status.role === "voter") : [bond];
    for (const failure of due) failure.askAtTick = this.#tick + ANSWER_TICKS;
    this.#questions.begin(due.slice(0, PLACES_MAX), asked);
  }

  #ask(bond: Bond, request: number, failures: readonly OpenFailure[]): void {
    const { incarnation, storedLast } = this.#o;
    this.#send(bond, [], 0, this.#thrownFor(bond, failures));
    // A former process may have applied the command with another build, so the others have to try it themselves.
    const isOurs = failures.every(({ index, thrown }) => index > storedLast || thrown === undefined);
    const leadsIn = this.#isLeader && isOurs ? this.#term : 0;
    bond.send({ type: "outcomes-ask", incarnation, request, leadsIn, failed: failures });
  }

  /** No connected member applied these commands. Only a leader may conclude that they failed. */
  #agree(failures: readonly OpenFailure[]): void {
    if (!this.#isLeader) return;
    const open = failures.filter((failure) => this.#open.has(keyOf(failure)));
    const isReady = (failure: OpenFailure): boolean => !this.#isOwnerAway(failure);
    for (const failure of open) if (!isReady(failure)) failure.askAtTick = this.#tick + ANSWER_TICKS;
    this.#propose(open.filter(isReady));
  }

  #isOwnerAway(failure: OpenFailure): boolean {
    const owner = this.#ownerOf(failure);
    const { bonds, selfId } = this.#o.context;
    if (owner === undefined || owner === selfId || bonds.get(owner) !== undefined) return false;
    return this.#tick - failure.sinceTick < OWNER_TICKS;
  }

  #ownerOf({ session }: OpenFailure): PeerId | undefined {
    return this.#o.replica.sessions.ownerOf(session);
  }

  /**
   * Believes that a command failed, unless this member has applied it. If a former process may have applied it, the replica waits: a caller may know of its
   * effect.
   *
   * @param standing - undefined if the claim does not decide anything
   */
  #believe(place: CommandPlace, standing: "doubtful" | "certain" | undefined): void {
    const { failures, replica, storedLast, driver } = this.#o;
    if (!failures.has(place)) {
      if (place.index <= replica.index || place.index > driver.raft.last.index + AHEAD_MAX) return;
      if (standing === undefined || (standing === "doubtful" && place.index <= storedLast)) return this.#wait();
    }
    if (standing !== undefined) failures.add(place, standing);
  }

  /** Stops the replica until an entry of this term is committed. Until then a log that names the command may win, and answers would be wrong. */
  #wait(): void {
    const { raft } = this.#o.driver;
    if (raft.termAt(raft.commit) !== raft.term) this.#goOn ??= this.#o.hold();
  }

  #resume(): void {
    this.#goOn?.();
    this.#goOn = undefined;
  }

  #onRecorded(place: CommandPlace): void {
    const { failures, replica, heldResults } = this.#o;
    const hasEffect = place.index <= replica.index && place.index > this.#givenUpTo && !failures.has(place);
    failures.add(place, "recorded");
    const key = keyOf(place);
    const failure = this.#open.get(key);
    this.#open.delete(key);
    if (failure !== undefined) this.#o.onRecorded(failure);
    heldResults.end(place);
    this.#settle();
    if (hasEffect) this.#o.onDifference(place);
  }

  #settle(): void {
    for (const waiter of this.#settling) {
      if (this.#firstOpen <= waiter.index) continue;
      this.#settling.delete(waiter);
      waiter.resolve();
    }
  }
}

function thrownOf({ index, ordinal, thrown }: OpenFailure): ThrownCommand[] {
  return thrown === undefined ? [] : [{ index, ordinal, cause: thrown.cause }];
}
