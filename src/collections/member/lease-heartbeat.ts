import type { Clock, Env, Timer } from "../../env/index.ts";
import { ShortestTime } from "../min-duration.ts";
import type { LeaseName, RenewalChecks } from "./renewal-checks.ts";

/** The part of `Env` that a gateway's client has too. */
export type LeaseEnv = Pick<Env, "after"> & { readonly clock: Pick<Clock, "monotonicUs" | "wallMs"> };

/** A reading of both of this host's clocks. The monotonic clock may stop while the host is suspended. */
export interface ClockReading {
  readonly us: number;
  readonly wallMs: number;
}

export function readClocks({ clock }: LeaseEnv): ClockReading {
  return { us: clock.monotonicUs(), wallMs: clock.wallMs() };
}

/** Renewals per lease period, chosen so that one may fail. */
const RENEWALS_PER_LEASE = 3;
/** A renewal that failed is tried again after this time. */
const AGAIN_AFTER_MS = 1_000;
/**
 * This process considers a lease lost after this share of its duration, because its clock may be slower than the
 * leader's.
 */
const SAFE_PART = 0.9;
/** `refresh` renews a lease of which this share has passed. */
const FRESH_PART = 0.1;
/**
 * The voters are asked about a renewal each time that this share of the lease passes before this member's replica has
 * applied it.
 */
const ASK_PART = 0.1;

/** A lock or a job that the application holds. */
export interface ExtendableLease {
  readonly name: LeaseName;
  readonly leaseMs: number;
  /** When the last renewal was sent that a voter has confirmed for this lease. */
  extendedFrom: ClockReading | undefined;
}

export interface LeaseHeartbeatOptions {
  readonly env: LeaseEnv;
  /**
   * Sends a command, which renews all leases of this process. Never rejects.
   *
   * @param onSent - gets the number of the command
   * @returns whether this member's replica has confirmed it
   */
  readonly renew: (timeoutMs: number, onSent: (call: number) => void) => Promise<boolean>;
  /** The leases between their `hold` and their `drop`. */
  readonly held: () => Iterable<ExtendableLease>;
  /** Must end each held lease that `isOver`. */
  readonly onSilent: () => void;
  /** Undefined if there are no other members to ask. */
  readonly checks?: RenewalChecks | undefined;
}

/**
 * Renews this process's leases. Any of its commands renews all of them.
 *
 * The group measures a lease from when it applied the last command. This process cannot know that time, so it measures
 * from when it sent the command, which is earlier.
 *
 * A command that this member's replica has applied counts for all leases, because the replica also shows which have
 * ended. While the replica is behind, a voter can confirm a renewal instead. That counts only for the held leases that
 * the voter names, and never for a new one.
 */
export class LeaseHeartbeat {
  /** The durations of the leases that need renewing. */
  readonly renewed = new ShortestTime(() => this.#onShorterLease());
  /** The durations of the leases that expire without a renewal. */
  readonly #held = new ShortestTime();
  readonly #options: LeaseHeartbeatOptions;
  /** When the last command was sent that this member's replica has confirmed. */
  #heard: ClockReading = { us: Number.MIN_SAFE_INTEGER, wallMs: Number.MIN_SAFE_INTEGER };
  /** When the last renewal was sent that a voter has confirmed. */
  #extendedUs = Number.MIN_SAFE_INTEGER;
  /** When the last renewal started. */
  #renewedUs = Number.MIN_SAFE_INTEGER;
  /** Renewals in flight. Each times out with the lease, so there are only a few. */
  #renewing = 0;
  #hasFailed = false;
  #timer: Timer | undefined;
  #timerUs = 0;
  #isStopped = false;

  constructor(options: LeaseHeartbeatOptions) {
    this.#options = options;
  }

  /** The application got a lease of this duration. */
  hold(leaseMs: number): void {
    this.#held.add(leaseMs);
    this.#wakeAt(endUsOf(leaseMs, this.#heard.us));
  }

  drop(leaseMs: number): void {
    this.#held.remove(leaseMs);
  }

  /**
   * Whether the group may already have expired a lease of this duration.
   *
   * @param extendedFrom - that of a lease which is already held
   */
  isOver(leaseMs: number, extendedFrom?: ClockReading): boolean {
    return this.leftMs(leaseMs, extendedFrom) === 0;
  }

  /** The minimum time for which the group keeps a lease of this duration. */
  leftMs(leaseMs: number, extendedFrom?: ClockReading): number {
    const from = extendedFrom !== undefined && extendedFrom.us > this.#heard.us ? extendedFrom : this.#heard;
    return Math.max(0, leaseMs * SAFE_PART - this.#msSince(from));
  }

  /** This member's replica has applied a command that was sent then. */
  record(sent: ClockReading): void {
    // A lost lease stays lost, even if a renewal gets through again.
    this.#endLostLeases();
    if (sent.us > this.#heard.us) this.#heard = sent;
  }

  /** Renews early, so that nearly the whole lease is left for work that blocks the event loop. Never rejects. */
  async refresh(): Promise<void> {
    if (!this.#isStopped && this.#msSince(this.#heard) > this.renewed.ms * FRESH_PART) await this.#renewLeases();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #msSince(reading: ClockReading): number {
    const { us, wallMs } = readClocks(this.#options.env);
    return Math.max((us - reading.us) / 1_000, wallMs - reading.wallMs);
  }

  #endLostLeases(): void {
    if (this.isOver(this.#held.ms)) this.#options.onSilent();
  }

  get #nextLossUs(): number {
    const heardUs = this.#heard.us;
    if (this.#extendedUs <= heardUs) return endUsOf(this.#held.ms, heardUs);
    let lossUs = Number.POSITIVE_INFINITY;
    for (const { leaseMs, extendedFrom = this.#heard } of this.#options.held())
      lossUs = Math.min(lossUs, endUsOf(leaseMs, Math.max(heardUs, extendedFrom.us)));
    return lossUs;
  }

  get #nextRenewalUs(): number {
    // A renewal does not wait for the previous one, which may be queued behind this process's own writes.
    const everyMs = this.renewed.ms / RENEWALS_PER_LEASE;
    const delayMs = this.#hasFailed && this.#renewing === 0 ? Math.min(everyMs, AGAIN_AFTER_MS) : everyMs;
    return Math.max(this.#heard.us, this.#renewedUs) + delayMs * 1_000;
  }

  #onShorterLease(): void {
    // The command that requests the first lease is in flight, and counts as a renewal.
    if (this.#timer === undefined && this.#renewing === 0) this.#renewedUs = this.#options.env.clock.monotonicUs();
    this.#scheduleTimer();
  }

  #scheduleTimer(): void {
    this.#wakeAt(Math.min(this.#nextRenewalUs, this.#nextLossUs));
  }

  #wakeAt(dueUs: number): void {
    if (dueUs === Number.POSITIVE_INFINITY || this.#isStopped) return;
    if (this.#timer !== undefined && this.#timerUs <= dueUs) return;
    this.#timer?.cancel();
    this.#timerUs = dueUs;
    const leftMs = (dueUs - this.#options.env.clock.monotonicUs()) / 1_000;
    this.#timer = this.#options.env.after(Math.max(1, leftMs), () => this.#onTimer());
  }

  #onTimer(): void {
    this.#timer = undefined;
    this.#endLostLeases();
    if (this.#nextRenewalUs <= this.#options.env.clock.monotonicUs()) void this.#renewLeases();
    this.#scheduleTimer();
  }

  async #renewLeases(): Promise<void> {
    this.#renewing++;
    const sent = readClocks(this.#options.env);
    const { ms } = this.renewed;
    this.#renewedUs = sent.us;
    let stopAsking: (() => void) | undefined;
    this.#hasFailed = !(await this.#options.renew(ms, (call) => {
      const leases = (): Iterable<LeaseName> => this.#heldWithout(sent).map(({ name }) => name);
      const onConfirmed = (isHeld: (lease: LeaseName) => boolean): void => this.#extendLeases(sent, isHeld);
      stopAsking = this.#options.checks?.start({ call, leases, onConfirmed }, ms * ASK_PART);
    }));
    stopAsking?.();
    this.#renewing--;
    this.#scheduleTimer();
  }

  /** The held leases for which no voter has confirmed the renewal that was sent then, or a later one. */
  #heldWithout(sent: ClockReading): ExtendableLease[] {
    return [...this.#options.held()].filter(({ extendedFrom = this.#heard }) => extendedFrom.us < sent.us);
  }

  #extendLeases(sent: ClockReading, isHeld: (lease: LeaseName) => boolean): void {
    // The timer may be late, and `isHeld` may already have returned false to the application.
    this.#endLostLeases();
    this.#extendedUs = Math.max(this.#extendedUs, sent.us);
    for (const lease of this.#heldWithout(sent)) if (isHeld(lease.name)) lease.extendedFrom = sent;
  }
}

function endUsOf(leaseMs: number, fromUs: number): number {
  return fromUs + leaseMs * SAFE_PART * 1_000;
}
