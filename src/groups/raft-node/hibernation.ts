import type { MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { SeatOffer } from "../peers/heartbeat-frame-codec.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { type Seat, SILENT_BEATS, type Sleeper } from "../peers/pair-heartbeat.ts";

/**
 * A group hibernates after it has been idle this long, or for an election timeout. The reports that follow a command
 * are done by then.
 */
const QUIET_MS = 3_000;
/** A silent peer wakes the group after three beats, which leaves half of the lease for the group's own heartbeats. */
const BEATS_PER_TIMEOUT = 6;

interface Node {
  readonly driver: RaftDriver;
  readonly self: MemberId;
  readonly incarnation: IncarnationId;
  readonly isSteady: boolean;
}

/**
 * Stops the heartbeats and the election timer of a quiet group, and relies on `PairHeartbeat` instead. Raft takes no
 * step meanwhile: the driver wakes this member before it accepts any input, and before it stops.
 */
export class Hibernation implements Sleeper {
  readonly intervalMs: number;
  readonly #context: MemberContext;
  readonly #node: Node;
  readonly #quietMs: number;
  /** A leader has a seat with each follower, and a follower has one with its leader. Undefined while awake. */
  #seats: ReadonlyMap<MemberId, Seat> | undefined;
  #wokenMs = Number.NEGATIVE_INFINITY;

  constructor(context: MemberContext, node: Node) {
    const { heartbeatIntervalMs, electionTimeoutMs } = context.timing;
    this.#context = context;
    this.#node = node;
    this.intervalMs = Math.min(heartbeatIntervalMs, Math.floor(electionTimeoutMs / BEATS_PER_TIMEOUT));
    this.#quietMs = Math.max(QUIET_MS, electionTimeoutMs);
  }

  get isAsleep(): boolean {
    return this.#seats !== undefined;
  }

  /**
   * Called after each step. A quiet leader starts hibernating right after the last reply to a heartbeat, when its lease
   * is longest.
   */
  onStep(): void {
    const context = this.#context;
    const { driver, self, incarnation } = this.#node;
    if (!driver.isLeader || context.ticker.idleMs < this.#quietMs) return;
    if (this.#nowMs - this.#wokenMs < this.#quietMs || !this.#mayHibernate) return;
    // No timer watches the lease during hibernation, so silence must wake this leader before the lease ends.
    const leaseLeftMs = (driver.raft.lease?.untilMs ?? 0) - TICK_MS - this.#nowMs;
    if (leaseLeftMs <= SILENT_BEATS * this.intervalMs) return;
    const followers = [];
    for (const member of driver.raft.voters) {
      if (member === self) continue;
      const connection = context.connections.get(peerOf(member));
      const heartbeat = connection?.member === member ? context.sharedLinks.heartbeatOf(connection) : undefined;
      if (connection === undefined || heartbeat?.hasRoom !== true) return;
      followers.push({ connection, heartbeat });
    }
    const seats = new Map<MemberId, Seat>();
    for (const { connection, heartbeat } of followers) {
      const { binding } = connection.raftFrame(self, incarnation, []);
      seats.set(connection.member, heartbeat.offer({ group: context.groupId, binding, last: driver.raft.last }, this));
    }
    this.#hibernate(seats);
  }

  /**
   * The leader asks this member to hibernate.
   *
   * @returns undefined if it declines
   */
  onOffer(connection: MemberConnection, offer: SeatOffer, seatFor: (sleeper: Sleeper) => Seat): Sleeper | undefined {
    const { driver, self, incarnation } = this.#node;
    const { leader, term, last } = driver.raft;
    if (!connection.isOpen || !connection.isBound(offer, self, incarnation) || leader !== connection.member)
      return undefined;
    if (term !== offer.last.term || last.index !== offer.last.index || !this.#mayHibernate) return undefined;
    this.#hibernate(new Map([[leader, seatFor(this)]]));
    return this;
  }

  /**
   * Passes the followers' confirmations to Raft. This happens only when the lease is needed, so that a beat costs
   * nothing per group.
   */
  renewLease(): void {
    if (this.#seats === undefined) return;
    this.#node.driver.raft.renewLease([...this.#seats.values()].map((seat) => seat.confirmedMs()));
  }

  wake(): void {
    const seats = this.#seats;
    if (seats === undefined) return;
    this.renewLease();
    this.#seats = undefined;
    const nowMs = this.#nowMs;
    this.#wokenMs = nowMs;
    const silentTicks = new Map<MemberId, number>();
    for (const [member, seat] of seats) {
      // A member that was paused has not missed more beats than would have woken it, because it counts ticks rather
      // than time.
      const silentMs = Math.min(nowMs - seat.heardMs(), SILENT_BEATS * this.intervalMs);
      silentTicks.set(member, Math.floor(silentMs / TICK_MS));
      seat.end();
    }
    this.#node.driver.endHibernation(silentTicks);
    this.#context.ticker.onHibernation();
  }

  get #mayHibernate(): boolean {
    const { driver } = this.#node;
    return (
      !this.isAsleep && driver.isIdle && driver.raft.isQuiet && this.#context.ticker.idleMs > 0 && this.#node.isSteady
    );
  }

  get #nowMs(): number {
    return this.#context.env.clock.monotonicUs() / 1_000;
  }

  #hibernate(seats: ReadonlyMap<MemberId, Seat>): void {
    this.#seats = seats;
    this.#node.driver.hibernate(this);
    this.#context.ticker.onHibernation();
  }
}
