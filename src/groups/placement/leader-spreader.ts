import type { Env, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { movesOf, type Placement } from "./leader-spread-rule.ts";

/** The delay between a change and the next check, and between checks while a transfer has to wait. */
const CHECK_MS = 2_000;
/**
 * The minimum time between two transfers. A random share of it is added, so that nodes do not pick the same target in
 * lockstep.
 */
const PACE_MS = 100;
/** After a failed transfer, its target is skipped for this long. The time doubles with each further failure. */
const BACKOFF_MS = 10_000;
const BACKOFF_MS_MAX = 600_000;

/** What the spreader needs from one of the node's groups. */
export interface Spreadable {
  /** Undefined while the group has no leader. */
  placement(): Placement | undefined;
  /**
   * Starts a transfer.
   *
   * @returns false if the target is not ready yet
   */
  moveTo(to: PeerId, surplus: number): boolean;
  /** The current leader. Undefined during a transfer or an election. */
  readonly settledLeader: PeerId | undefined;
}

interface Transfer {
  readonly member: Spreadable;
  readonly to: PeerId;
  readonly startMs: number;
}

/**
 * Spreads the leaders of a node's groups over their voters, one transfer at a time. It has a single timer, which runs
 * only after a change or while a transfer is due.
 */
export class LeaderSpreader {
  readonly #env: Env;
  readonly #selfId: PeerId;
  readonly #members = new Set<Spreadable>();
  /** Holds only peers to which a transfer is still due. */
  readonly #backoffs = new Map<PeerId, { readonly delayMs: number; readonly untilMs: number }>();
  #timer: Timer | undefined;
  #transfer: Transfer | undefined;
  #isDraining = false;

  constructor(env: Env, selfId: PeerId) {
    this.#env = env;
    this.#selfId = selfId;
  }

  add(member: Spreadable): void {
    this.#members.add(member);
  }

  delete(member: Spreadable): void {
    this.#members.delete(member);
    if (this.#transfer?.member === member) this.#transfer = undefined;
    if (this.#members.size < 2) this.#cancelTimer();
    else this.wake();
  }

  /** Schedules a check, because something that the decision depends on has changed. */
  wake(): void {
    if (this.#timer === undefined) this.#scheduleCheck(CHECK_MS);
  }

  /** Stops spreading, because this node is shutting down. */
  drain(): void {
    this.#isDraining = true;
    this.#cancelTimer();
  }

  get #nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #scheduleCheck(delayMs: number): void {
    if (this.#members.size < 2 || this.#isDraining) return;
    this.#cancelTimer();
    this.#timer = this.#env.after(delayMs, () => this.#rebalance());
  }

  #rebalance(): void {
    this.#timer = undefined;
    if (this.#transfer !== undefined && !this.#tryFinishTransfer(this.#transfer)) return this.#scheduleCheck(PACE_MS);
    const groups = [...this.#members].flatMap((member) => {
      const placement = member.placement();
      return placement === undefined ? [] : [{ ...placement, member }];
    });
    const moves = movesOf(this.#selfId, groups);
    for (const peer of this.#backoffs.keys()) if (!moves.some(({ to }) => to === peer)) this.#backoffs.delete(peer);
    const startMs = this.#nowMs;
    for (const { group, to, surplus } of moves) {
      if ((this.#backoffs.get(to)?.untilMs ?? 0) > startMs || !group.member.moveTo(to, surplus)) continue;
      this.#transfer = { member: group.member, to, startMs };
      return this.#scheduleCheck(PACE_MS + this.#env.random.below(PACE_MS));
    }
    if (moves.length > 0) this.#scheduleCheck(CHECK_MS);
  }

  /**
   * Records the outcome of a transfer.
   *
   * @returns false while it is still in flight
   */
  #tryFinishTransfer({ member, to, startMs }: Transfer): boolean {
    const leader = member.settledLeader;
    if (leader === undefined && this.#nowMs - startMs < BACKOFF_MS) return false;
    this.#transfer = undefined;
    const delayMs = Math.min(2 * (this.#backoffs.get(to)?.delayMs ?? BACKOFF_MS / 2), BACKOFF_MS_MAX);
    if (leader === to) this.#backoffs.delete(to);
    else this.#backoffs.set(to, { delayMs, untilMs: this.#nowMs + delayMs });
    return true;
  }
}
