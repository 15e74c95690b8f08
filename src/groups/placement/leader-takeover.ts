import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/** A voter that has just started, or whose leader was replaced, follows a leader within this time. */
const GRACE_TICKS = 3_000 / TICK_MS;
/** Voters stagger their offers by this much, so that two of them do not take leadership from each other. */
const APART_TICKS = 2_000 / TICK_MS;
/**
 * If a voter still has no leader after a leadership transfer, the links are not the cause, so each offer waits this
 * many times longer than the last.
 */
const GRACE_FACTOR = 4;

export interface LeaderTakeoverOptions {
  readonly self: MemberId;
  readonly connectionOf: (peer: PeerId) => MemberConnection | undefined;
}

/**
 * Decides when a voter should take over leadership because another voter cannot reach the leader.
 * The link between two hosts can be down while both reach a third. If one of the two is the leader, the other receives
 * no entries and its calls fail. A voter that reaches all others then offers to lead.
 */
export class LeaderTakeover {
  readonly #options: LeaderTakeoverOptions;
  /** Ticks for which a connected voter has had no leader, although there is one. */
  #leaderlessTicks = 0;
  #offerAtTicks: number | undefined;

  constructor(options: LeaderTakeoverOptions) {
    this.#options = options;
  }

  /**
   * Counts ticks of a voter that could lead.
   *
   * @param leader - its leader
   * @returns true if that leader should transfer leadership to this member
   */
  wantsToLead(count: number, leader: PeerId | undefined, voters: readonly MemberId[]): boolean {
    const isServed = leader !== undefined && this.#options.connectionOf(leader)?.status.isServing === true;
    const others = voters.filter((voter) => voter !== this.#options.self);
    if (!isServed || !others.some((voter) => this.#hasNoLeader(voter))) {
      this.#leaderlessTicks = 0;
      this.#offerAtTicks = undefined;
      return false;
    }
    this.#offerAtTicks ??= GRACE_TICKS + APART_TICKS * [...voters].sort().indexOf(this.#options.self);
    const seesAll = others.every((voter) => this.#statusOf(voter) !== undefined);
    this.#leaderlessTicks += count;
    if (this.#leaderlessTicks < this.#offerAtTicks || !seesAll) return false;
    this.#offerAtTicks = this.#leaderlessTicks * GRACE_FACTOR;
    return true;
  }

  #hasNoLeader(voter: MemberId): boolean {
    const status = this.#statusOf(voter);
    return status !== undefined && status.leader === undefined;
  }

  #statusOf(voter: MemberId): MemberConnection["status"] | undefined {
    const connection = this.#options.connectionOf(peerOf(voter));
    return connection?.member === voter ? connection.status : undefined;
  }
}
