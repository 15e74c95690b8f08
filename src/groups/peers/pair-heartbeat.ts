import { type Env, LIMITS, type Timer } from "../../env/index.ts";
import { HibernationHeartbeat } from "../../raft/index.ts";
import type { BeatFrame, SeatOffer } from "./heartbeat-frame-codec.ts";
import type { MemberConnection } from "./member-connection.ts";

/** All groups wake if no beat of the last this many intervals has been echoed. */
export const SILENT_BEATS = 3;
/** The node that usually only replies asks for a reply itself after this many intervals. */
const BACKUP_BEATS = 1.5;
/** Timers may fire slightly early. */
const EARLY_MS = 2;
const FIRST_INTERVAL_MS = 1_000;

/** A hibernating member. */
export interface Sleeper {
  /** The member needs a beat at least this often. */
  readonly intervalMs: number;
  /** Must end all of the member's seats before it returns. */
  wake(): void;
}

/** A member's side of a seat. See `HibernationHeartbeat`. Times are on the monotonic clock. */
export interface Seat {
  /** When the peer was last known to hold the seat. */
  heardMs(): number;
  /** For a leader: its lease may run from this time. `-Infinity` until the follower has taken the seat. */
  confirmedMs(): number;
  end(): void;
}

export interface PairHeartbeatOptions {
  readonly env: Env;
  /** Shared, so that the beats to all peers go out in one event-loop tick. */
  readonly timers: Pick<Env, "after">;
  /** This node's peer id is the lower one. */
  readonly isLower: boolean;
  /** Picks a link to the peer, another one than `failed` if possible. */
  pickConnection(
    current: MemberConnection | undefined,
    failed: MemberConnection | undefined,
  ): MemberConnection | undefined;
  /** Returns the follower if it hibernates now. */
  onOffer(offer: SeatOffer, seatFor: (sleeper: Sleeper) => Seat): Sleeper | undefined;
}

/**
 * Gives `HibernationHeartbeat` a timer and a link. In each interval one node sends a beat and the other replies,
 * whichever of them leads the groups, because each beat echoes the last one that went the other way. No work is done
 * per group.
 */
export class PairHeartbeat {
  readonly #options: PairHeartbeatOptions;
  readonly #rest: HibernationHeartbeat<SeatOffer, Sleeper>;
  /** The number of seats for each interval. */
  readonly #intervals = new Map<number, number>();
  /** The shortest of them. It outlasts the last seat, whose end the peer must still learn of. */
  #intervalMs = FIRST_INTERVAL_MS;
  /**
   * The peer does not count as silent before this time, because beats have only just started or become more frequent.
   */
  #graceMs = 0;
  #connection: MemberConnection | undefined;
  #isReplyDue = false;
  #hasNewOffers = false;
  #timer: Timer | undefined;

  constructor(options: PairHeartbeatOptions) {
    this.#options = options;
    const { random } = options.env;
    this.#rest = new HibernationHeartbeat({
      drawId: () => 1 + random.uint32() + 2 ** 32 * random.below(2 ** 16),
      onOffer: (offer, seat) => options.onOffer(offer, (sleeper) => this.#openFollowerSeat(seat, sleeper)),
      onEnd: (sleeper) => sleeper.wake(),
    });
  }

  /** False while too many changes are waiting for the peer. */
  get hasRoom(): boolean {
    return this.#rest.session.changes.length < LIMITS.seatChangesMax / 2;
  }

  /** Asks the peer's member to hibernate. If it declines, `sleeper` is woken. */
  offer(offer: SeatOffer, sleeper: Sleeper): Seat {
    const offeredMs = this.#nowMs;
    this.#trackBeatInterval(sleeper, 1);
    const rest = this.#rest;
    const seat = rest.offer(offer, sleeper);
    if (!this.#hasNewOffers) this.#setTimer(0);
    this.#hasNewOffers = true;
    return {
      // Beats from a peer that does not hear this node are not replies.
      heardMs: () => Math.max(offeredMs, Math.min(rest.session.heardMs, rest.confirmedMs(seat) + this.#intervalMs)),
      confirmedMs: () => rest.confirmedMs(seat),
      end: () => {
        rest.release(seat);
        this.#trackBeatInterval(sleeper, -1);
      },
    };
  }

  onBeat(connection: MemberConnection, frame: BeatFrame): void {
    const nowMs = this.#nowMs;
    if (!this.#rest.onBeat(frame, nowMs)) return;
    this.#isReplyDue = false;
    if (frame.wantsReply) {
      this.#connection = connection;
      this.#sendBeat(nowMs, false);
    }
    // A reply can carry an offer too, and its seat needs a timer to notice silence.
    if (this.#timer === undefined || (frame.wantsReply && !this.#hasNewOffers)) this.#scheduleNextBeat(nowMs);
  }

  /** The last link to the peer has closed. */
  close(): void {
    this.#rest.reset();
    this.#timer?.cancel();
  }

  get #nowMs(): number {
    return this.#options.env.clock.monotonicMs();
  }

  get #timeoutAtMs(): number {
    return Math.max(this.#graceMs, this.#rest.session.echoed.ms + SILENT_BEATS * this.#intervalMs);
  }

  #openFollowerSeat(seat: number, sleeper: Sleeper): Seat {
    const offeredMs = this.#nowMs;
    this.#trackBeatInterval(sleeper, 1);
    return {
      heardMs: () => Math.max(offeredMs, this.#rest.session.heardMs),
      confirmedMs: () => Number.NEGATIVE_INFINITY,
      end: () => {
        this.#rest.leave(seat);
        this.#trackBeatInterval(sleeper, -1);
      },
    };
  }

  #trackBeatInterval({ intervalMs }: Sleeper, change: 1 | -1): void {
    const intervals = this.#intervals;
    const graceMs = this.#nowMs + SILENT_BEATS * intervalMs;
    if (intervals.size === 0) this.#graceMs = graceMs;
    // Other leaders rely on being woken before their leases end, so their deadline must not move.
    else if (intervalMs < this.#intervalMs) this.#graceMs = Math.min(graceMs, this.#timeoutAtMs);
    const count = (intervals.get(intervalMs) ?? 0) + change;
    if (count > 0) intervals.set(intervalMs, count);
    else intervals.delete(intervalMs);
    if (intervals.size > 0) this.#intervalMs = Math.min(...intervals.keys());
  }

  #onTimer(): void {
    const nowMs = this.#nowMs;
    this.#timer = undefined;
    const isRetry = this.#isReplyDue && !this.#hasNewOffers;
    this.#hasNewOffers = false;
    if (!this.#rest.needsBeats) return;
    if (nowMs + EARLY_MS >= this.#timeoutAtMs) return this.#rest.reset();
    this.#sendBeat(nowMs, true, isRetry ? this.#connection : undefined);
    this.#isReplyDue = true;
    this.#scheduleNextBeat(nowMs);
  }

  #sendBeat(nowMs: number, wantsReply: boolean, failed?: MemberConnection): void {
    if (this.#rest.session.changes.length > LIMITS.seatChangesMax) return this.#rest.reset();
    const { from, to, number, echo, changes } = this.#rest.beat(nowMs);
    this.#connection = this.#options.pickConnection(this.#connection, failed);
    this.#connection?.send({ type: "beat", from, to, number, echo, wantsReply, changes });
  }

  /**
   * Sets the timer after a beat was sent. The node with the leaders sends first, or the lower one if both have some.
   */
  #scheduleNextBeat(nowMs: number): void {
    const { led, followed } = this.#rest.session;
    if (!this.#rest.needsBeats) return;
    const intervalMs = this.#intervalMs;
    const isFirst = led.size > 0 && (followed.size === 0 || this.#options.isLower);
    const delayMs = isFirst ? intervalMs + EARLY_MS - ((nowMs + EARLY_MS) % intervalMs) : BACKUP_BEATS * intervalMs;
    this.#setTimer(Math.max(0, Math.min(delayMs, this.#timeoutAtMs - nowMs)));
  }

  #setTimer(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.timers.after(delayMs, () => this.#onTimer());
  }
}
