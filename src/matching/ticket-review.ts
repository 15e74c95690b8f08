import {
  compareVersions,
  type EntryVersion,
  QUESTION_MS_MAX,
  REFUSED_AGAIN_MS,
  UNDECIDED_AGAIN_MS,
} from "../discovery/index.ts";

/**
 * The result of `evaluateTickets`, with the expiry on the monotonic clock. `validUntilMs` is undefined if the tickets
 * never expire.
 */
export type TicketVerdict = { readonly validUntilMs: number | undefined } | "refused" | "undecided";

/**
 * Minimum time between two checks. Clocks differ a little, so a ticket that is about to expire would otherwise be
 * checked in a tight loop.
 */
const BETWEEN_MS_MIN = 100;

/**
 * The verdict on the tickets of one peer, while its entry changes and its tickets expire.
 *
 * At most one question is open. While valid tickets are checked again the old verdict stands, so renewing a ticket does
 * not close a link. It stands for at most `QUESTION_MS_MAX`, even if the peer keeps changing its entry.
 */
export class TicketReview {
  /**
   * Verdicts on the versions from `#from` to `#to` count, because validators see no difference between these versions.
   */
  #from: EntryVersion;
  #to: EntryVersion;
  #verdict: "unknown" | "valid" | "refused" = "unknown";
  /** Whether `#verdict` is a verdict on the peer's current credentials. */
  #isOfNow = false;
  #isUndecided = false;
  /** The open question was asked before `again`, so another one follows its answer. */
  #isAskedTooEarly = false;
  #endsAtMs = Number.POSITIVE_INFINITY;
  #askAtMs = Number.NEGATIVE_INFINITY;
  #asked: EntryVersion | undefined;
  /**
   * When the oldest question without a counting answer was asked. An answer about an outdated version does not count.
   */
  #openSinceMs: number | undefined;

  constructor(version: EntryVersion) {
    this.#from = version;
    this.#to = version;
  }

  /**
   * Stays `valid` while valid tickets are checked again. A rejection becomes `unknown` when the peer presents different
   * credentials, or when a new check starts.
   */
  get status(): "unknown" | "valid" | "refused" {
    return this.#verdict;
  }

  /** Whether the standing is `refused` only because a validator cannot decide now. */
  get isUndecided(): boolean {
    return this.#verdict === "refused" && this.#isUndecided;
  }

  /** Whether the tickets are valid and need no new check. */
  isSettled(nowMs: number): boolean {
    return this.#verdict === "valid" && this.#isOfNow && nowMs < this.#endsAtMs;
  }

  /** @param isSame - whether validators see no difference to the previous version */
  onVersion(version: EntryVersion, isSame: boolean): void {
    this.#to = version;
    // A peer that was forgotten and came back may have restarted its version count.
    if (!isSame || compareVersions(version, this.#from) < 0) this.#from = version;
    if (isSame) return;
    this.#isOfNow = false;
    this.#askAtMs = Number.NEGATIVE_INFINITY;
    if (this.#verdict === "refused") this.#verdict = "unknown";
  }

  /** Asks again although the credentials are unchanged, because the validators' answer may differ now. */
  again(): void {
    this.#isAskedTooEarly = this.#asked !== undefined;
    this.#askAtMs = Number.NEGATIVE_INFINITY;
    if (this.#verdict === "refused") this.#verdict = "unknown";
  }

  /** Whether a question is open. */
  get isAsked(): boolean {
    return this.#asked !== undefined;
  }

  isWanted(nowMs: number): boolean {
    return this.#asked === undefined && nowMs >= this.#askAtMs;
  }

  /** Records that the driver asks the validators about the newest version. */
  ask(nowMs: number): void {
    this.#asked = this.#to;
    this.#isAskedTooEarly = false;
    this.#openSinceMs ??= nowMs;
    if (this.#verdict === "refused") this.#verdict = "unknown";
  }

  answer(version: EntryVersion, verdict: TicketVerdict, nowMs: number): void {
    if (this.#asked !== undefined && compareVersions(version, this.#asked) === 0) this.#asked = undefined;
    const counts = compareVersions(version, this.#from) >= 0 && compareVersions(version, this.#to) <= 0;
    if (!counts) return;
    this.#applyVerdict(verdict, nowMs);
    if (this.#isAskedTooEarly) this.#askAtMs = nowMs + BETWEEN_MS_MIN;
  }

  #applyVerdict(verdict: TicketVerdict, nowMs: number): void {
    if (verdict === "undecided") return this.#keepUndecided(nowMs);
    const endsAtMs = verdict === "refused" ? nowMs : (verdict.validUntilMs ?? Number.POSITIVE_INFINITY);
    // Negated, so that NaN counts as expired.
    if (!(endsAtMs > nowMs)) this.#markRejected(nowMs);
    else {
      this.#setVerdict("valid");
      this.#endsAtMs = endsAtMs;
      this.#askAtMs = Math.max(endsAtMs, nowMs + BETWEEN_MS_MIN);
    }
  }

  /**
   * A validator that takes too long counts as rejecting the tickets. Otherwise a peer could stay for as long as a
   * validator hangs.
   */
  tick(nowMs: number): void {
    if (this.#openSinceMs === undefined || nowMs < this.#openSinceMs + QUESTION_MS_MAX) return;
    this.#asked = undefined;
    this.#markRejected(nowMs);
  }

  /**
   * Called while the peer has no slot. If no question is open, none will be asked, so the timeout must not reject the
   * peer.
   */
  rest(): void {
    if (this.#asked === undefined) this.#openSinceMs = undefined;
  }

  /** When to call `tick` or `ask`. Infinity: no need. */
  get nextAtMs(): number {
    if (this.#openSinceMs === undefined) return this.#askAtMs;
    return this.#openSinceMs + QUESTION_MS_MAX;
  }

  /** Valid tickets stay valid until they expire. Others count as rejected until the next question. */
  #keepUndecided(nowMs: number): void {
    if (this.#verdict === "valid" && nowMs < this.#endsAtMs) this.#setVerdict("valid");
    else this.#markRejected(nowMs);
    this.#isUndecided = true;
    this.#askAtMs = nowMs + UNDECIDED_AGAIN_MS;
  }

  #markRejected(nowMs: number): void {
    this.#isUndecided = false;
    this.#setVerdict("refused");
    this.#endsAtMs = nowMs;
    this.#askAtMs = nowMs + REFUSED_AGAIN_MS;
  }

  #setVerdict(verdict: "valid" | "refused"): void {
    this.#verdict = verdict;
    this.#isOfNow = true;
    this.#openSinceMs = undefined;
  }
}
