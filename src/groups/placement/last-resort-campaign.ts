import type { IncarnationId } from "../../storage/index.ts";
import type { Timing } from "../driver/raft-driver.ts";
import { ticks } from "../driver/ticks.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

export interface LastResortView {
  /** This member votes in an open incarnation, and knows no leader. */
  readonly isLeaderless: boolean;
  readonly incarnation: IncarnationId;
  readonly others: readonly MemberConnection[];
}

/**
 * Decides when a voter that never leads has to lead anyway. This happens when all members that may lead have lost their
 * votes, because only a leader can promote them again. Such a leader promotes voters, serves no requests, and transfers
 * leadership to the first member that may lead.
 */
export class LastResortCampaign {
  readonly #timing: Timing;
  /** Ticks until this member starts an election. */
  #ticks: number;

  constructor(timing: Timing) {
    this.#timing = timing;
    this.#ticks = ticks(timing.removeDeadAfterMs);
  }

  /**
   * Counts ticks.
   *
   * @returns true if this member should start an election
   */
  isDue(count: number, { isLeaderless, incarnation, others }: LastResortView): boolean {
    if (this.#timing.neverLeads !== true) return false;
    const isSuccessorHere = others.some(({ status }) => couldLead(status, incarnation));
    if (!isLeaderless || !isSuccessorHere) {
      this.#ticks = ticks(this.#timing.removeDeadAfterMs);
      return false;
    }
    this.#ticks -= count;
    if (this.#ticks > 0) return false;
    this.#ticks = ticks(2 * this.#timing.electionTimeoutMs);
    return true;
  }
}

/** This member could lead if it had a vote. */
export function couldLead(status: MemberConnection["status"], incarnation: IncarnationId | undefined): boolean {
  const { role, canVote, isLeaving, neverLeads } = status;
  if (status.isUnfit) return false;
  return status.incarnation === incarnation && role === "non-voter" && canVote && !isLeaving && !neverLeads;
}
