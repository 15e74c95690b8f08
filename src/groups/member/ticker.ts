import type { Scope, Timer } from "../../env/index.ts";
import type { MemberOptions } from "../context/index.ts";
import { TICK_MS, ticks } from "../driver/index.ts";
import type { GroupMember } from "./group-member.ts";

/** A group counts as idle after this time without an event. */
const RESTLESS_TICKS = 1_000 / TICK_MS;
/** How often a member that is waiting for others checks on them. Less often on a node with many groups. */
const LOOK_MS = 1_000;
/** How many of a node's groups run in one tick. More would saturate a small host. */
const TURNS_A_TICK = 16;

export interface TickerOptions extends Pick<MemberOptions, "env" | "timers" | "groupCount" | "timing"> {
  readonly scope: Scope;
  readonly member: Pick<GroupMember, "raftNode" | "conditions" | "isBusy">;
  /** Receives the ticks that have passed. */
  readonly onTicks: (count: number) => void;
}

/**
 * Drives a member's timers in ticks. A busy group runs on every tick. An idle group gets a whole heartbeat interval of
 * ticks in one batch, together with the node's other groups, so that hundreds of groups stay cheap.
 */
export class Ticker {
  readonly #o: TickerOptions;
  readonly #ticksMax: number;
  #timer: Timer | undefined;
  /** The size and time of the next batch of ticks. */
  #next = { count: 0, atMs: 0 };
  #restlessTicks = RESTLESS_TICKS;

  constructor(options: TickerOptions) {
    this.#o = options;
    this.#ticksMax = ticks(options.timing.heartbeatIntervalMs);
  }

  /** The group has been idle for a second. */
  get isResting(): boolean {
    return this.#restlessTicks === 0 && !this.#o.member.isBusy && !this.#isWorking;
  }

  /** Restarts the count. */
  restart(): void {
    this.#restlessTicks = RESTLESS_TICKS;
    this.#begin(1, TICK_MS);
  }

  /** Marks the group as no longer idle. */
  stir(): void {
    this.#restlessTicks = RESTLESS_TICKS;
    const { count, atMs } = this.#next;
    // The next batch is already only one tick away.
    if (count === 1) return;
    const left = Math.ceil((atMs - this.#nowMs) / TICK_MS);
    const soon = this.#shortTurn;
    if (this.#timer === undefined || left <= soon) return;
    this.#begin(count - left + soon, soon * TICK_MS);
  }

  /** This member is running leader-only work, which must be stopped as soon as leadership is lost. */
  get #isWorking(): boolean {
    const { raftNode, conditions } = this.#o.member;
    return raftNode?.isLeader === true && conditions.isAwaited;
  }

  /** The number of ticks per batch in a busy group. */
  get #shortTurn(): number {
    if (this.#isWorking) return 1;
    return Math.max(1, Math.min(Math.ceil(this.#o.groupCount() / TURNS_A_TICK), this.#ticksMax));
  }

  get #nowMs(): number {
    return this.#o.env.clock.monotonicUs() / 1_000;
  }

  #begin(count: number, delayMs: number): void {
    const { scope, timers } = this.#o;
    this.#timer?.cancel();
    this.#next = { count, atMs: this.#nowMs + delayMs };
    this.#timer = scope.after(delayMs, () => this.#turn(), timers);
  }

  #turn(): void {
    const { count } = this.#next;
    this.#restlessTicks = Math.max(0, this.#restlessTicks - count);
    try {
      this.#o.onTicks(count);
    } finally {
      if (this.isResting) this.#rest();
      else this.#begin(this.#shortTurn, this.#shortTurn * TICK_MS);
    }
  }

  #rest(): void {
    // This member has no heartbeats yet, because it is waiting for other members or for its store.
    const isWaiting = this.#o.member.raftNode === undefined;
    const intervalMs = isWaiting ? LOOK_MS * Math.ceil(this.#shortTurn / 2) : this.#ticksMax * TICK_MS;
    const delayMs = Math.ceil(intervalMs - (this.#nowMs % intervalMs));
    this.#begin(Math.max(1, Math.round(delayMs / TICK_MS)), delayMs);
  }
}
