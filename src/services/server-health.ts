/** How much the latest call weighs in a server's failure rate. */
const WEIGHT = 0.2;
/** The rate from which a server may be ejected. Three failures in a row exceed it. */
const EJECTED_FROM = 0.45;
/** The rate below which an ejection may be bad luck. Six failures in a row exceed it. */
const DOUBTFUL_BELOW = 0.7;
/** The rate after a successful trial. One more failure ejects the server again. */
const ON_PROBATION = 0.35;
/** The rate below which earlier ejections are forgotten. */
const RECOVERED_BELOW = 0.1;
/** The pause before a trial, in time and in calls of the client. Both must pass, and both double with each trial. */
const PAUSE = { firstMs: 1_000, maxMs: 30_000, firstCalls: 8, maxCalls: 32 } as const;

/**
 * Outlier detection for one server, as one client sees it. The failure rate moves with calls instead of time, and the
 * pause before a trial counts calls too, so a client that calls once an hour avoids a broken server as well as a busy
 * client does.
 *
 * The rate outlives a broken link, because a server that crashes loses its link with each failure.
 *
 * A server is ejected while its rate is high and more than twice that of the best one. Envoy caps the share of ejected
 * hosts instead. The relative rule can eject two broken servers of three, but never the best, and none if overload hits
 * them all. An ejected server gets trial calls at doubling intervals.
 */
export class ServerHealth {
  /** A moving average from 0 to 1. */
  failureRate = 0;
  hasLastFailed = false;
  /** When the pause before the next trial ends, in time. */
  trialAtMs = 0;
  #trials = 0;
  #trialAtCall = 0;

  /**
   * Whether the server fails much more often than the best one. The best one is therefore never ejected, and a failure
   * that all servers share, such as overload, ejects none.
   */
  isEjected(lowestRate: number): boolean {
    return this.failureRate >= EJECTED_FROM && this.failureRate > 2 * lowestRate;
  }

  /** Whether failures that all servers share, such as those of bad requests, may have hit this one by chance. */
  get isDoubtful(): boolean {
    return this.failureRate < DOUBTFUL_BELOW;
  }

  /**
   * Whether the next call should test a server that failed, even if it is ejected or looks busy.
   *
   * @param calls - all calls of the client
   */
  isTrialDue(nowMs: number, calls: number): boolean {
    return this.hasLastFailed && nowMs >= this.trialAtMs && calls > this.#trialAtCall;
  }

  /**
   * Starts the next pause if this call is a trial. For a call that would have to wait, time alone ends the pause of an
   * ejected server.
   */
  onCall(nowMs: number, calls: number): void {
    if (!this.isTrialDue(nowMs, this.failureRate >= EJECTED_FROM ? Number.POSITIVE_INFINITY : calls)) return;
    this.#trials++;
    this.#pause(nowMs, calls);
  }

  onFailure(nowMs: number, calls: number): void {
    this.failureRate += WEIGHT * (1 - this.failureRate);
    this.hasLastFailed = true;
    this.#pause(nowMs, calls);
  }

  /** Returns true if the call before this one failed. */
  onSuccess(): boolean {
    const hasRecovered = this.hasLastFailed;
    this.hasLastFailed = false;
    this.failureRate = Math.min(ON_PROBATION, this.failureRate * (1 - WEIGHT));
    if (this.failureRate < RECOVERED_BELOW) this.#trials = 0;
    return hasRecovered;
  }

  #pause(nowMs: number, calls: number): void {
    const factor = 2 ** this.#trials;
    this.trialAtMs = nowMs + Math.min(PAUSE.maxMs, PAUSE.firstMs * factor);
    this.#trialAtCall = calls + Math.min(PAUSE.maxCalls, PAUSE.firstCalls * factor);
  }
}
