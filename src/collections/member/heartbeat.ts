import type { Env, Timer } from "../../env/index.ts";
import { ShortestTime } from "../shortest-time.ts";

/** Both clocks of this machine at one moment. While it is suspended, its monotonic clock may stand still. */
export interface ClockReading {
  readonly us: number;
  readonly wallMs: number;
}

export function readClocks({ clock }: Env): ClockReading {
  return { us: clock.monotonicUs(), wallMs: clock.wallMs() };
}

/** A lease is renewed so often within its time, so that one renewal may fail. */
const RENEWALS_PER_LEASE = 3;
/** A renewal that failed is tried again after this time. */
const AGAIN_AFTER_MS = 1_000;
/** This process takes a lease for lost after this part of its time, since its clock may be slower than the leader's. */
const SAFE_PART = 0.9;

export interface HeartbeatOptions {
  readonly env: Env;
  /** Sends a command, which renews all leases of this process. Never rejects. @returns whether the group has confirmed it */
  readonly renew: (timeoutMs: number) => Promise<boolean>;
  /** The group may have ended the shortest lease of `held`. */
  readonly onSilent: () => void;
}

/**
 * Shows the group that this process lives, however many leases it has: any command of its leases renews them all.
 *
 * The group counts a lease from when it applied the last command. This process cannot know that time, so it counts from when it sent the command, which is
 * earlier.
 */
export class Heartbeat {
  /** Times of the leases that have to be renewed. */
  readonly renewed = new ShortestTime(() => this.#onRenewed());
  /** Times of the leases that end if the group hears nothing. */
  readonly held = new ShortestTime(() => this.#plan());
  readonly #o: HeartbeatOptions;
  /** When the last command was sent that the group has confirmed. */
  #heard: ClockReading = { us: Number.MIN_SAFE_INTEGER, wallMs: Number.MIN_SAFE_INTEGER };
  /** When the last renewal began. */
  #renewedUs = Number.MIN_SAFE_INTEGER;
  /** Renewals in flight. Each times out with the lease, so there are only a few. */
  #renewing = 0;
  #hasFailed = false;
  #timer: Timer | undefined;
  #timerUs = 0;
  #isStopped = false;

  constructor(options: HeartbeatOptions) {
    this.#o = options;
  }

  /** The group may have ended a lease of this time already. */
  isOver(leaseMs: number): boolean {
    return this.leftMs(leaseMs) === 0;
  }

  /** The group keeps a lease of this time for so long at least. */
  leftMs(leaseMs: number): number {
    return Math.max(0, leaseMs * SAFE_PART - this.#silentMs);
  }

  /** The group has confirmed a command that was sent then. */
  note(sent: ClockReading): void {
    // What has ended stays so, although the group hears this process again.
    if (this.isOver(this.held.ms)) this.#o.onSilent();
    if (sent.us > this.#heard.us) this.#heard = sent;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get #silentMs(): number {
    const { us, wallMs } = readClocks(this.#o.env);
    return Math.max((us - this.#heard.us) / 1_000, wallMs - this.#heard.wallMs);
  }

  get #renewalUs(): number {
    // A renewal does not wait for the previous one, which may be queued behind this process's own writes.
    const everyMs = this.renewed.ms / RENEWALS_PER_LEASE;
    const delayMs = this.#hasFailed && this.#renewing === 0 ? Math.min(everyMs, AGAIN_AFTER_MS) : everyMs;
    return Math.max(this.#heard.us, this.#renewedUs) + delayMs * 1_000;
  }

  #onRenewed(): void {
    // The command that asks for the first lease is on its way, and is a sign of life itself.
    if (this.#timer === undefined && this.#renewing === 0) this.#renewedUs = this.#o.env.clock.monotonicUs();
    this.#plan();
  }

  #plan(): void {
    const dueUs = Math.min(this.#renewalUs, this.#heard.us + this.held.ms * SAFE_PART * 1_000);
    if (dueUs === Number.POSITIVE_INFINITY || this.#isStopped) return;
    if (this.#timer !== undefined && this.#timerUs <= dueUs) return;
    this.#timer?.cancel();
    this.#timerUs = dueUs;
    const leftMs = (dueUs - this.#o.env.clock.monotonicUs()) / 1_000;
    this.#timer = this.#o.env.after(Math.max(1, leftMs), () => this.#look());
  }

  #look(): void {
    this.#timer = undefined;
    if (this.isOver(this.held.ms)) this.#o.onSilent();
    if (this.#renewalUs <= this.#o.env.clock.monotonicUs()) void this.#renew();
    this.#plan();
  }

  async #renew(): Promise<void> {
    this.#renewing++;
    this.#renewedUs = this.#o.env.clock.monotonicUs();
    this.#hasFailed = !(await this.#o.renew(this.renewed.ms));
    this.#renewing--;
    this.#plan();
  }
}
