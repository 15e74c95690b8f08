import type { Index, MemberId } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/** A voter is near if its round trip is less than this much longer than that of the nearest one. */
const NEAR_MS = 10;
/** The probes of one measurement. The shortest round trip counts, because a busy host only ever delays a probe. */
const PROBES = 3;
/** Spreading measures a voter at most this often in one term, so that an idle group comes to rest. */
const REPEATS_MAX = 5;
/** A follower that has not stored an entry this long after its commit would hold up a transfer, however near it is. */
const BEHIND_MS = 500;
/** The request number of a probe. Strong reads and liveness checks count from 1. */
export const DISTANCE_PROBE = 0;

interface Distance {
  readonly member: MemberId;
  /** The result of the last measurement. */
  roundTripMs: number;
  /** The measurements that spreading has started. */
  repeats: number;
  /** The measurement in flight. */
  probing: { left: number; sentMs: number; bestMs: number } | undefined;
  /** A commit index that the follower has to reach, and since when. */
  due: { readonly index: Index; readonly sinceMs: number };
}

/**
 * Measures how far a leader is from the other voters, so that it can prefer a near successor. It has no timer: a voter
 * is measured once for each term and connection, and again before spreading moves the group. As in `LivenessCheck`, the
 * probe is a strong read, which every version rejects immediately.
 */
export class VoterDistances {
  readonly #context: MemberContext;
  readonly #driver: RaftDriver;
  #distances = new WeakMap<MemberConnection, Distance>();

  constructor({ context, driver }: { readonly context: MemberContext; readonly driver: RaftDriver }) {
    this.#context = context;
    this.#driver = driver;
  }

  onElected(): void {
    this.#distances = new WeakMap();
  }

  /** Starts to measure each voter once it has caught up, because a probe would wait behind its entries before that. */
  tick(): void {
    const { raft } = this.#driver;
    if (!this.#hasChoice) return;
    for (const { member, match } of raft.progress()) {
      const connection = this.#context.connections.ofMember(member);
      if (connection === undefined) continue;
      const known = this.#distanceOf(connection);
      if (known === undefined) {
        if (match > 0 && match >= raft.commit) this.#measure(connection);
      } else if (match >= known.due.index) known.due = { index: raft.commit, sinceMs: this.#nowMs };
    }
  }

  onReply(connection: MemberConnection): void {
    const distance = this.#distanceOf(connection);
    if (distance?.probing === undefined) return;
    const { probing } = distance;
    probing.bestMs = Math.min(probing.bestMs, this.#nowMs - probing.sentMs);
    probing.sentMs = this.#nowMs;
    if (--probing.left > 0) return void connection.send({ type: "read", request: DISTANCE_PROBE });
    distance.roundTripMs = probing.bestMs;
    distance.probing = undefined;
  }

  /**
   * Ranks a successor: 0 for the near voters, and more for each step of distance. A voter that is unmeasured or stays
   * behind comes last.
   */
  rankOf(member: MemberId): number {
    const connection = this.#context.connections.ofMember(member);
    const distance = connection && this.#distanceOf(connection);
    if (distance === undefined || distance.roundTripMs === Infinity || this.#isBehind(distance))
      return Number.MAX_SAFE_INTEGER;
    return Math.floor((distance.roundTripMs - this.#nearestMs) / NEAR_MS);
  }

  /** True if spreading has given up on the voter, because it was not near in any measurement. */
  isDistant(connection: MemberConnection): boolean {
    const distance = this.#distanceOf(connection);
    if (distance === undefined || distance.repeats < REPEATS_MAX || distance.probing !== undefined) return false;
    return !this.#isNear(distance);
  }

  /**
   * Whether spreading may move the group to `target`. Otherwise it measures all voters again, and the caller asks
   * later. The first result of a term does not count, because it may be old, or date from a busy start.
   */
  confirmNear(target: MemberConnection, voters: readonly MemberConnection[]): boolean {
    if (!this.#hasChoice) return true;
    const distances = voters.map((connection) => this.#distanceOf(connection));
    if (distances.some((distance) => distance?.probing !== undefined)) return false;
    const isRepeated = distances.every((distance) => distance !== undefined && distance.repeats > 0);
    if (isRepeated && this.#isNear(this.#distanceOf(target))) return true;
    for (const connection of voters) {
      if ((this.#distanceOf(connection)?.repeats ?? 0) < REPEATS_MAX) this.#measure(connection).repeats++;
    }
    return false;
  }

  get #hasChoice(): boolean {
    return this.#driver.raft.voters.length > 2;
  }

  get #nowMs(): number {
    return this.#context.env.clock.monotonicUs() / 1_000;
  }

  get #nearestMs(): number {
    let nearestMs = Infinity;
    for (const voter of this.#driver.raft.voters) {
      const connection = this.#context.connections.ofMember(voter);
      nearestMs = Math.min(nearestMs, (connection && this.#distanceOf(connection)?.roundTripMs) ?? Infinity);
    }
    return nearestMs;
  }

  #isNear(distance: Distance | undefined): boolean {
    return distance !== undefined && distance.roundTripMs < this.#nearestMs + NEAR_MS;
  }

  #isBehind({ member, due }: Distance): boolean {
    const lacksDue = this.#driver.raft.progress().some((one) => one.member === member && one.match < due.index);
    return lacksDue && this.#nowMs - due.sinceMs > BEHIND_MS;
  }

  /** Undefined if the peer has replaced its store, because it may have dropped a probe meanwhile. */
  #distanceOf(connection: MemberConnection): Distance | undefined {
    const distance = this.#distances.get(connection);
    return distance?.member === connection.member ? distance : undefined;
  }

  #measure(connection: MemberConnection): Distance {
    const nowMs = this.#nowMs;
    const distance = this.#distanceOf(connection) ?? {
      member: connection.member,
      roundTripMs: Infinity,
      repeats: 0,
      probing: undefined,
      due: { index: this.#driver.raft.commit, sinceMs: nowMs },
    };
    this.#distances.set(connection, distance);
    distance.probing = { left: PROBES, sentMs: nowMs, bestMs: Infinity };
    connection.send({ type: "read", request: DISTANCE_PROBE });
    return distance;
  }
}
