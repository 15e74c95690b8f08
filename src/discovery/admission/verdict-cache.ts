import { CapturedContext, type Env, LIMITS, type Logger, type ProblemReporter, type Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type AdmissionRule, areSameActivities, asList, isRestrictive } from "../options/index.ts";
import {
  ADMITTED,
  areSameCredentials,
  type Credentials,
  evaluate,
  isThenable,
  type PeerVerdict,
  QUESTION_MS_MAX,
  REFUSED_AGAIN_MS,
  UNDECIDED_AGAIN_MS,
} from "./evaluate-rule.ts";
import { cannotEvaluate, ValidatorSetup } from "./validator-setup.ts";

/**
 * How long an unneeded verdict is kept. A validator may answer after the peer was turned away, and the peer will
 * reconnect.
 */
const KEPT_MS = 60_000;
/** The limit on such verdicts, because unauthenticated peers can create any number of ids. */
const KEPT_MAX = 256;
/** The problem of an undecided validator clears unless it recurs within this time. */
const UNDECIDED_LASTS_MS = 3_000;
const NOT_ANSWERED: PeerVerdict = { type: "undecided", reason: "a validator has not answered" };

export interface VerdictCacheInit {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  /** Names the rule in problems, as in "the network's `require`". */
  readonly subject: string;
  readonly rule: AdmissionRule;
  /**
   * Whether the peer is in the catalog, or has a link. Other peers are not checked again, and are forgotten after a
   * while.
   */
  readonly isNeeded: (id: PeerId) => boolean;
  /** False if another `VerdictCache` calls `prepare` of the same validators. Default: true. */
  readonly prepares?: boolean;
  /** Called after the type of a peer's standing has changed, even from within `show`. A peer starts as undecided. */
  readonly onChange: (id: PeerId, current: PeerVerdict) => void;
}

/** One evaluation of a rule for a peer. */
interface Question {
  /** Counts the questions about this peer. */
  readonly number: number;
  readonly about: Credentials;
  /** By the monotonic clock. */
  readonly sinceMs: number;
}

/** The admission state of one peer. */
interface Case {
  shown: Credentials;
  verdict: PeerVerdict;
  /** The latest question. A peer that changes its entry gets the next one after the answer. */
  question: Question;
  /** The number of the latest question that was answered. Answers to earlier ones are ignored. */
  answered: number;
  /** When to ask again, by the monotonic clock. */
  againMs: number;
  /** The `untilMs` at which the validators were asked again. They are asked once per expiry. */
  askedAtEndMs: number | undefined;
  /** The rule that admitted the peer last. */
  admittedBy: AdmissionRule | undefined;
  /** The peer's admission expired, as opposed to being revoked. */
  hasLapsed: boolean;
  neededMs: number;
  /** Called at the next answer. */
  readonly waiters: Set<() => void>;
}

/**
 * Tracks the verdicts of one rule while peers' entries change and their tickets expire.
 *
 * 1. A peer is admitted only by a verdict, or by `assume`.
 * 2. An admission holds while a validator is asked again or is undecided, so a renewal or a key server outage
 *    disconnects no peer.
 * 3. An admission ends at most `LIMITS.ticketGraceMs` after its tickets expire. A rejection before they expire ends it
 *    immediately, as does any rejection in `replace`.
 *
 * If `network.update` gets no verdict, the tickets that the peer was admitted with are checked again, so a revoked peer
 * cannot stay by presenting an unverifiable one. New validators are left out of that check, because they may need a
 * different ticket, so a peer that only they would reject stays until its old ticket expires.
 */
export class VerdictCache {
  readonly #init: VerdictCacheInit;
  /** The oldest comes first. */
  readonly #cases = new Map<PeerId, Case>();
  #rule: AdmissionRule;
  /** The async context of the call that passed the rule, for its functions. */
  #context = new CapturedContext();
  #preparation: ValidatorSetup;
  #isClosed = false;

  constructor(init: VerdictCacheInit) {
    this.#init = init;
    this.#rule = init.rule;
    this.#preparation = this.#prepareValidators();
  }

  get rule(): AdmissionRule {
    return this.#rule;
  }

  /** Checks a peer against the rule or a part of it, without the cache. */
  evaluate(rule: AdmissionRule, shown: Credentials): PeerVerdict | Promise<PeerVerdict> {
    const { env, logger } = this.#init;
    return this.#context.run(evaluate, rule, shown, { clock: env.clock, logger });
  }

  /** False while a validator lacks its keys. */
  get isReady(): boolean {
    return this.#preparation.isReady;
  }

  /** Resolves once each validator has its keys, or has failed to fetch them. */
  get prepared(): Promise<void> {
    return this.#preparation.tried;
  }

  /** Undefined for a peer that has presented no credentials. */
  get(id: PeerId): PeerVerdict | undefined {
    return this.#cases.get(id)?.verdict;
  }

  /** Whether the peer's standing is about these credentials, or will be after the next answer. */
  isAbout(credentials: Credentials): boolean {
    const shown = this.#cases.get(credentials.id)?.shown;
    return shown !== undefined && this.#areSameCredentials(shown, credentials);
  }

  /**
   * Whether the rule cannot tell the two apart. Activities count only if it has `where`, so that opening a stream does
   * not call the validators.
   */
  #areSameCredentials(a: Credentials, b: Credentials): boolean {
    return a === b || (areSameCredentials(a, b) && (this.#rule.where === undefined || areSameActivities(a, b)));
  }

  /** Whether the peer's credentials have changed since the latest question. */
  #hasNewCredentials({ question, shown }: Case): boolean {
    return !this.#areSameCredentials(question.about, shown);
  }

  /** Whether the peer was admitted until its tickets expired. It may have newer ones that this node has not seen. */
  hasLapsed(id: PeerId): boolean {
    return this.#cases.get(id)?.hasLapsed === true;
  }

  /**
   * Records a peer's credentials, and evaluates the rule if they are new. Returns the standing, which a later answer
   * may change.
   */
  show(shown: Credentials): PeerVerdict {
    const known = this.#cases.get(shown.id);
    if (known?.shown === shown) return known.verdict;
    const held = known ?? this.#addPeerRecord(shown, NOT_ANSWERED);
    held.shown = shown;
    held.neededMs = this.#nowMs;
    if (known === undefined || (!isOpen(held) && this.#hasNewCredentials(held))) this.#requestVerdict(held);
    return held.verdict;
  }

  /**
   * Like `show`, for a peer that waits at the entrance. An old rejection is checked again. Resolves within `withinMs`.
   */
  decide(shown: Credentials, withinMs: number = LIMITS.evaluateMsMax): PeerVerdict | Promise<PeerVerdict> {
    this.show(shown);
    const held = this.#cases.get(shown.id);
    if (held === undefined) return NOT_ANSWERED;
    if (held.verdict.type === "admitted") return held.verdict;
    if (!isOpen(held) && this.#nowMs - held.question.sinceMs >= UNDECIDED_AGAIN_MS) this.#requestVerdict(held);
    if (!isOpen(held)) return held.verdict;
    return this.#awaitVerdict(held, withinMs).then(() =>
      !isOpen(held) || held.verdict.type === "admitted" ? held.verdict : NOT_ANSWERED,
    );
  }

  /**
   * Counts a peer as admitted until the rule has answered, however long that takes. For peers that joined before there
   * was a rule.
   */
  assume(shown: Credentials): void {
    this.#addPeerRecord(shown, ADMITTED);
  }

  /**
   * Checks all peers again, against a new rule or the same one. Resolves when all answers are in, or after
   * `LIMITS.evaluateMsMax`.
   */
  async replace(rule: AdmissionRule = this.#rule): Promise<void> {
    const isNew = rule !== this.#rule;
    if (isNew) {
      this.#rule = rule;
      this.#context = new CapturedContext();
      this.#preparation.close();
      this.#preparation = this.#prepareValidators();
    }
    for (const [id, held] of [...this.#cases]) {
      if (this.#init.isNeeded(id)) continue;
      // A late admission is kept for the newcomer's next dial, but a new rule discards it. Unknown peers that have left
      // are not checked again.
      const isKept = held.verdict.type === "admitted" ? !isNew : isOpen(held);
      if (!isKept) this.#cases.delete(id);
    }
    await Promise.all([...this.#cases.values()].map((held) => this.#reevaluate(held)));
  }

  /** Called about once a second. Reads the wall clock each time, because a host may sleep through a timer. */
  sweep(): void {
    const nowMs = this.#nowMs;
    let kept = 0;
    for (const held of [...this.#cases.values()].reverse()) {
      const isNeeded = this.#init.isNeeded(held.shown.id);
      if (isNeeded) held.neededMs = nowMs;
      if (isOpen(held) && nowMs - held.question.sinceMs >= QUESTION_MS_MAX)
        this.#applyValidatorResult(held, held.question, NOT_ANSWERED, true);
      if (isNeeded && !isOpen(held) && this.#needsReevaluation(held)) this.#requestVerdict(held);
      if (this.#hasAdmissionExpired(held.verdict))
        this.#setVerdict(held, { type: "refused", reason: "its ticket has expired" });
      if (!isNeeded && (++kept > KEPT_MAX || nowMs - held.neededMs >= KEPT_MS)) this.#cases.delete(held.shown.id);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#preparation.close();
    this.#cases.clear();
  }

  get #nowMs(): number {
    return this.#init.env.clock.monotonicMs();
  }

  #prepareValidators(): ValidatorSetup {
    return new ValidatorSetup({
      ...this.#init,
      validators: this.#init.prepares === false ? [] : asList(this.#rule.ticket),
    });
  }

  #addPeerRecord(shown: Credentials, current: PeerVerdict): Case {
    if (this.#cases.size >= LIMITS.verdictsMax) this.#evictOne();
    const nowMs = this.#nowMs;
    const held: Case = {
      shown,
      verdict: current,
      question: { number: 0, about: shown, sinceMs: nowMs },
      answered: 0,
      againMs: Number.POSITIVE_INFINITY,
      askedAtEndMs: undefined,
      admittedBy: undefined,
      hasLapsed: false,
      neededMs: nowMs,
      waiters: new Set(),
    };
    this.#cases.set(shown.id, held);
    return held;
  }

  /**
   * Unauthenticated peers can create any number of ids. Peers in the catalog or with a link are bounded elsewhere, so
   * they stay.
   */
  #evictOne(): void {
    for (const id of this.#cases.keys()) {
      if (this.#init.isNeeded(id)) continue;
      this.#cases.delete(id);
      return;
    }
  }

  #needsReevaluation(held: Case): boolean {
    const { verdict: current } = held;
    if (this.#nowMs >= held.againMs) return true;
    if (current.type !== "admitted" || held.askedAtEndMs === current.untilMs) return false;
    return this.#init.env.clock.wallMs() >= current.untilMs;
  }

  #hasAdmissionExpired(current: PeerVerdict): boolean {
    return current.type === "admitted" && this.#init.env.clock.wallMs() >= current.untilMs + LIMITS.ticketGraceMs;
  }

  async #reevaluate(held: Case): Promise<void> {
    const before = held.verdict;
    this.#requestVerdict(held, { hasGrace: false });
    if (isOpen(held)) await this.#awaitVerdict(held);
    if (before.type !== "admitted" || before.tickets === undefined || held.verdict !== before) return;
    // The admission holds only because there is no verdict. A revoked peer must not stay by presenting a ticket that
    // cannot be validated.
    const basis = { ...held.shown, tickets: before.tickets };
    if (areSameCredentials(basis, held.shown)) return;
    // The validators that accepted these tickets are asked, because a new one may need another of the peer's tickets.
    const classes = asList(this.#rule.ticket).map((validator) => validator.class);
    const former = asList(held.admittedBy?.ticket).filter((validator) => classes.includes(validator.class));
    this.#runValidators({ ticket: former }, basis, (verdict) => {
      if (verdict.type === "refused" && held.verdict === before) this.#setVerdict(held, verdict);
    });
  }

  #requestVerdict(held: Case, { hasGrace } = { hasGrace: true }): void {
    const { verdict: current, shown } = held;
    if (current.type === "admitted" && this.#init.env.clock.wallMs() >= current.untilMs)
      held.askedAtEndMs = current.untilMs;
    const question = { number: held.question.number + 1, about: shown, sinceMs: this.#nowMs };
    held.question = question;
    // The answer to an earlier question counts, too, because updates may arrive faster than a validator answers.
    this.#runValidators(this.#rule, shown, (verdict) => {
      if (question.number > held.answered) this.#applyValidatorResult(held, question, verdict, hasGrace);
    });
  }

  /**
   * Calls back with the verdict, synchronously if the validators allow it. The verdict is dropped if the rule was
   * replaced meanwhile.
   */
  #runValidators(by: AdmissionRule, shown: Credentials, onVerdict: (verdict: PeerVerdict) => void): void {
    const { scope } = this.#init;
    const rule = this.#rule;
    const verdict = isRestrictive(by) ? this.evaluate(by, shown) : ADMITTED;
    if (!isThenable(verdict)) return onVerdict(verdict);
    // Not a task of the scope, because a scope waits for its tasks, and a validator may never answer.
    void Promise.resolve(verdict).then((later) =>
      scope.after(0, () => rule === this.#rule && !this.#isClosed && onVerdict(later)),
    );
  }

  #applyValidatorResult(held: Case, question: Question, verdict: PeerVerdict, hasGrace: boolean): void {
    const { env, problems, subject } = this.#init;
    const { verdict: current } = held;
    held.answered = question.number;
    const waitsMs = { admitted: Number.POSITIVE_INFINITY, undecided: UNDECIDED_AGAIN_MS, refused: REFUSED_AGAIN_MS };
    held.againMs = this.#nowMs + waitsMs[verdict.type];
    if (verdict.type === "undecided" && this.isReady) {
      const lastsMs = UNDECIDED_LASTS_MS + (verdict === NOT_ANSWERED ? QUESTION_MS_MAX : 0);
      problems.begin("ticket", `undecided/${subject}`, cannotEvaluate(subject, verdict.reason), { lastsMs });
    }
    const hasEnded = current.type === "admitted" && env.clock.wallMs() >= current.untilMs;
    const isHeld =
      current.type === "admitted" &&
      (verdict.type === "undecided" || (verdict.type === "refused" && hasEnded && hasGrace));
    if (!isHeld || this.#hasAdmissionExpired(current)) this.#setVerdict(held, verdict);
    if (!isOpen(held) && this.#hasNewCredentials(held)) this.#requestVerdict(held);
    if (!isOpen(held)) for (const wake of [...held.waiters]) wake();
  }

  #setVerdict(held: Case, current: PeerVerdict): void {
    const before = held.verdict;
    held.verdict = current;
    if (current.type === "admitted") held.admittedBy = this.#rule;
    if (before.type === "admitted")
      held.hasLapsed = current.type !== "admitted" && this.#init.env.clock.wallMs() >= before.untilMs;
    else held.hasLapsed &&= current.type !== "admitted";
    if (current.type !== before.type && this.#cases.get(held.shown.id) === held)
      this.#init.onChange(held.shown.id, current);
  }

  /** Resolves when the open question is answered, or after `withinMs`. */
  async #awaitVerdict({ waiters }: Case, withinMs: number = LIMITS.evaluateMsMax): Promise<void> {
    const answered = new AbortController();
    const wake = (): void => answered.abort();
    waiters.add(wake);
    await this.#init.scope.sleep(withinMs, answered.signal).catch(() => {});
    waiters.delete(wake);
  }
}

/** Whether the latest question has no answer yet. */
function isOpen({ question, answered }: Case): boolean {
  return question.number > answered;
}
