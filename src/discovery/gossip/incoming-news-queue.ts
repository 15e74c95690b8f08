import { LIMITS, type Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { DecodeError, type Link } from "../../wire/index.ts";
import type { NewsVerdict } from "./gossip.ts";
import type { UnverifiedNews } from "./messages.ts";

/**
 * The costs of other work, where verifying one signature costs 1: looking at a known entry, answering a frame,
 * comparing one id.
 */
const CHECK_COST = 1 / 32;
const ANSWER_COST = 1 / 4;
const COMPARE_COST = 1 / 256;

export interface NewsQueueInit {
  readonly scope: Scope;
  /**
   * As `Gossip.classify`. Called when the item is dequeued, because the same news may have arrived from another
   * neighbour meanwhile.
   * @throws DecodeError
   */
  readonly classify: (news: UnverifiedNews) => NewsVerdict;
  /**
   * As `Gossip.take`.
   *
   * @throws DecodeError
   */
  readonly take: (from: PeerId, news: UnverifiedNews, verdict: NewsVerdict) => void;
  /** Called if queued news cannot be decoded. */
  readonly onViolation: (link: Link, cause: DecodeError) => void;
  /** Called after each tick that processed queued news. */
  readonly onProgress: () => void;
}

/** The news of one frame. Those before `next` are done. */
interface Waiting {
  readonly list: readonly UnverifiedNews[];
  next: number;
}

/**
 * The queue of news waiting to enter the catalog.
 *
 * Verifying a signature takes at least a tenth of a millisecond. A whole frame would block the process long enough to
 * delay heartbeats, and a malicious member can send frames endlessly. Therefore:
 *
 * 1. Each tick verifies only a few signatures, for all links together. The rest of the process works between ticks.
 * 2. A link with queued news is paused, so at most one frame of each link waits here. The order of its news is kept.
 * 3. Waiting links are served round robin, one signature each. So a flood on one link delays each other link by one
 *    signature a round.
 *
 * No link is closed for sending too much. Honest neighbours forward a flood, and would be disconnected instead of its
 * source.
 */
export class NewsQueue {
  readonly #init: NewsQueueInit;
  /** The links with queued news. The first one is served next. */
  readonly #waiting = new Map<Link, Waiting>();
  /** What this tick may still spend, in verifications. */
  #left: number = LIMITS.verificationsPerTurnMax;
  #isTurnDue = false;

  constructor(init: NewsQueueInit) {
    this.#init = init;
  }

  /** The number of links that are paused. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /**
   * Processes as much news as this tick allows. The rest waits, and the link is paused.
   *
   * @throws DecodeError
   */
  push(link: Link, list: readonly UnverifiedNews[]): void {
    const news: Waiting = { list, next: 0 };
    while (news.next < list.length && this.#processNext(link, news));
    if (news.next < list.length || this.#left <= 0) this.#pauseLink(link, news);
  }

  /**
   * Charges a link for an answer.
   *
   * @param ids - the number of ids that were compared for it
   */
  answered(link: Link, ids: number): void {
    this.#spendBudget(ANSWER_COST + ids * COMPARE_COST);
    if (this.#left <= 0) this.#pauseLink(link, { list: [], next: 0 });
  }

  /** Returns false if nothing is left to process, or this tick's budget is spent. */
  #processNext(link: Link, news: Waiting): boolean {
    const item = news.list[news.next];
    if (item === undefined || this.#left <= 0) return false;
    const verdict = this.#init.classify(item);
    this.#spendBudget(verdict === "news" || verdict === "self" ? 1 : CHECK_COST);
    news.next += 1;
    this.#init.take(link.remoteId, item, verdict);
    return true;
  }

  #spendBudget(cost: number): void {
    this.#left -= cost;
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#init.scope.after(LIMITS.verificationTurnMs, () => this.#refillBudgetAndResume());
  }

  #pauseLink(link: Link, news: Waiting): void {
    link.pause();
    this.#waiting.set(link, news);
  }

  #refillBudgetAndResume(): void {
    this.#isTurnDue = false;
    this.#left = LIMITS.verificationsPerTurnMax;
    if (this.#waiting.size === 0) return;
    for (const [link, news] of this.#waiting) {
      if (this.#left <= 0) break;
      this.#waiting.delete(link);
      this.#processNewsOfLink(link, news);
    }
    this.#init.onProgress();
  }

  /**
   * Processes news until it has cost one signature. The rest goes to the end of the queue, which this tick may reach
   * again.
   */
  #processNewsOfLink(link: Link, news: Waiting): void {
    const floor = this.#left - 1;
    try {
      while (this.#left > floor && this.#processNext(link, news));
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
      this.#init.onViolation(link, cause);
      return;
    }
    if (news.next < news.list.length) this.#waiting.set(link, news);
    else link.resume();
  }
}
