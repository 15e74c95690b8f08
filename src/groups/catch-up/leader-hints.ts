import type { PeerId } from "../../identity/index.ts";
import type { Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

export interface LeaderHintsOptions {
  readonly incarnation: IncarnationId;
  readonly connections: () => readonly MemberConnection[];
  /** An observer is usually not connected to the leader. */
  readonly isObserver: boolean;
  /** This member's distance from a voter. */
  readonly distance: () => number;
}

interface LeaderHint {
  readonly leader: PeerId;
  readonly term: Term;
}

/** Determines the leader for a non-voter from the status of other members. */
export class LeaderHints {
  readonly #options: LeaderHintsOptions;

  constructor(options: LeaderHintsOptions) {
    this.#options = options;
  }

  /** The leader, according to its own status. An observer trusts the members that it follows instead. */
  get reportedLeader(): LeaderHint | undefined {
    return this.#options.isObserver ? this.#hintFromUpstream() : this.#hintFromLeader();
  }

  /**
   * True if this member may fetch entries from others. A learner waits until it sees a leader, which may send the
   * entries itself.
   */
  get mayFetch(): boolean {
    return this.#options.isObserver || this.#hintFromLeader() !== undefined;
  }

  #hintFromLeader(): LeaderHint | undefined {
    return this.#highestTermHint((connection) => connection.status.leader === connection.peer);
  }

  /** Only members closer to the voters count, because the others may have learned the leader from this member. */
  #hintFromUpstream(): LeaderHint | undefined {
    const own = this.#options.distance();
    return this.#highestTermHint(({ status }) => status.distance < own);
  }

  /** The report with the highest term. */
  #highestTermHint(counts: (connection: MemberConnection) => boolean): LeaderHint | undefined {
    let best: LeaderHint | undefined;
    for (const connection of this.#options.connections()) {
      const { incarnation, leader, term } = connection.status;
      if (incarnation !== this.#options.incarnation || leader === undefined || !counts(connection)) continue;
      if (best === undefined || term > best.term) best = { leader, term };
    }
    return best;
  }
}
