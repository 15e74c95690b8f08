import { TicketObjection } from "../../discovery/index.ts";
import { orAborted, type RunningEnv, tryWithin, utcText, withTimeout } from "../../env/index.ts";
import { type DatedCollateral, type PlatformKind, readCollateral, undecided } from "./collateral.ts";

const FETCH_MS_MAX = 10_000;
/** The pause after a failure, and the shortest time between two fetches. */
const RETRY_MS = 3_000;
const RENEW_MS = 24 * 3_600_000;
/** The check of an admitted peer waits this long for a renewal, and then uses the old collateral. */
const RENEWAL_WAIT_MS = 1_000;
/** For this long after a failure, no check that has collateral waits for a renewal. */
const OUTAGE_MS = 60_000;
/** Collateral may be signed while it is being fetched, by a clock that is ahead of ours. */
const EARLY_MS_MAX = 60_000;

export interface CollateralSupply {
  fetch(platform: PlatformKind, signal: AbortSignal): Promise<unknown>;
  /**
   * Verifies the signatures.
   *
   * @throws TicketObjection, undecided
   */
  authenticate(collateral: DatedCollateral): Promise<void>;
}

/**
 * The collateral for one kind of platform. Only authentic, current collateral that is at least as new replaces it, so
 * it survives an outage and a lying source. At most one fetch is in flight. Nothing runs between calls, so there is
 * nothing to close.
 */
export class CollateralCache {
  readonly #platform: PlatformKind;
  readonly #supply: CollateralSupply;
  #held: DatedCollateral | undefined;
  /** Why the last fetch failed, if it did. */
  #failure: TicketObjection | undefined;
  #running: Promise<void> | undefined;
  /** On the monotonic clock. */
  #retryMs = Number.NEGATIVE_INFINITY;
  #renewMs = Number.NEGATIVE_INFINITY;

  constructor(platform: PlatformKind, supply: CollateralSupply) {
    this.#platform = platform;
    this.#supply = supply;
  }

  /** Set while the collateral that is in use cannot be renewed. */
  get warning(): string | undefined {
    if (this.#held === undefined || this.#failure === undefined) return undefined;
    return `new TDX guests have to wait from ${utcText(this.#held.untilMs)}, and revocations go unnoticed: ${this.#failure.message}`;
  }

  /**
   * Returns collateral that is valid at `atMs`.
   *
   * @param isAdmitted - the peer is admitted, so use the last collateral if no valid one can be fetched
   * @throws TicketObjection, undecided
   */
  async get(env: RunningEnv, atMs: number, isAdmitted = false): Promise<DatedCollateral> {
    const problemWith = (held: DatedCollateral): string | undefined =>
      problemWithTime(held, isAdmitted ? Math.min(atMs, held.untilMs - 1) : atMs);
    const isValid = this.#held !== undefined && problemWithTime(this.#held, atMs) === undefined;
    const isUsable = this.#held !== undefined && problemWith(this.#held) === undefined;
    if (env.clock.monotonicMs() >= this.#retryMs && (!isValid || env.clock.monotonicMs() >= this.#renewMs)) {
      this.#running ??= this.#refreshCollateral(env, atMs).finally(() => {
        this.#running = undefined;
      });
    }
    const running = this.#running;
    const isOutage = this.#failure !== undefined && env.clock.monotonicMs() < this.#retryMs + OUTAGE_MS;
    // On a quiet node the old collateral may be weeks old, so a new peer waits for the revocations since then.
    if (!isUsable || !(isAdmitted || isOutage)) await running;
    else if (running !== undefined && !isOutage)
      await tryWithin(env, { timeoutMs: RENEWAL_WAIT_MS }, (signal) => orAborted(running, signal));
    const problem = this.#held === undefined ? "there is no collateral" : problemWith(this.#held);
    if (this.#held !== undefined && problem === undefined) return this.#held;
    throw this.#failure ?? undecided(`${problem}`);
  }

  /** Never rejects. */
  async #refreshCollateral(env: RunningEnv, atMs: number): Promise<void> {
    const { fmspc } = this.#platform;
    const reason = (): Error => undecided(`the collateral for FMSPC ${fmspc} did not arrive in time`);
    try {
      const fetched = await withTimeout(env, { timeoutMs: FETCH_MS_MAX, reason }, (signal) =>
        orAborted(this.#supply.fetch(this.#platform, signal), signal),
      );
      const next = readCollateral(fetched, this.#platform);
      const problem = problemWithTime(next, atMs);
      if (problem !== undefined) throw undecided(problem);
      if (this.#held?.editions.some((edition, index) => (next.editions[index] ?? 0) < edition))
        throw undecided("the collateral is older than the one that its source returned before");
      if (next.id !== this.#held?.id) await this.#supply.authenticate(next);
      this.#held = next;
      this.#failure = undefined;
      this.#renewMs = env.clock.monotonicMs() + Math.min(RENEW_MS, (next.untilMs - atMs) / 2);
    } catch (cause) {
      // Any other error comes from the application's function, and its message may hold a secret.
      const why = TicketObjection.is(cause) ? cause.message : `the collateral for FMSPC ${fmspc} cannot be fetched`;
      this.#failure = undecided(why, cause);
    }
    this.#retryMs = env.clock.monotonicMs() + RETRY_MS;
  }
}

function problemWithTime({ fromMs, untilMs }: DatedCollateral, atMs: number): string | undefined {
  if (atMs >= untilMs) return `the collateral expired at ${utcText(untilMs)}`;
  return atMs < fromMs - EARLY_MS_MAX ? `the collateral is not valid before ${utcText(fromMs)}` : undefined;
}
