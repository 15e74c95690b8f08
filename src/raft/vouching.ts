/**
 * With two or three voters, the leader and any one follower are a quorum. The leader *vouches* for entries that it has
 * stored, and a follower that has stored them too commits them without waiting for a notice. `docs/internals/raft.md`
 * explains why that is safe.
 */
import type { Core } from "./core.ts";
import { majority } from "./quorum.ts";
import type { AppendReply, Entry, Index, LinkedPeer, MemberId, Term } from "./types.ts";

/** True if this leader and any one follower are a quorum of voters that no truncation can change. */
export function mayVouch({ options, isVoter, voters, configuration, commit, log, term }: Core): boolean {
  if (options.vouching === undefined || !isVoter || majority(voters.length) !== 2) return false;
  return configuration.index <= commit && log.termAt(commit) === term;
}

/**
 * The leader's last entry that lacks only a follower's disk to be committed, or 0. It follows a committed entry of this
 * term, so it has this term too.
 */
export function lastVouchable(core: Core): Index {
  const stored = core.durability.durableIndex;
  if (stored <= core.commit || !mayVouch(core)) return 0;
  return core.options.vouching?.allows(core.log.at(stored) as Entry) === true ? stored : 0;
}

interface Vouch {
  /** The last entry that the leader vouched for. */
  sent: Index;
  /** The latest round that the follower accepted. */
  round: number;
  /** When it first saw that round, the follower had committed no later entry without a notice. */
  stored: Index;
  /** The opening of its store when it was last told. */
  opening: string | undefined;
}

/**
 * What a leader has vouched for in its term, and so what followers may have acknowledged without its knowledge. It
 * includes removed voters.
 */
export class SentVouches {
  readonly #followers = new Map<MemberId, Vouch>();
  #last: Index = 0;

  /** The last entry that any follower was told of. */
  get last(): Index {
    return this.#last;
  }

  onSent(to: MemberId, index: Index, opening: string | undefined): void {
    const vouch = this.#followers.get(to) ?? { sent: 0, round: 0, stored: 0, opening };
    this.#followers.set(to, vouch);
    vouch.sent = Math.max(vouch.sent, index);
    vouch.opening = opening;
    this.#last = Math.max(this.#last, index);
  }

  /** Relies on `ReceivedVouches.replyIndexMin`. */
  onAccepted(from: MemberId, { round, index }: AppendReply): void {
    const vouch = this.#followers.get(from);
    if (vouch === undefined) return;
    vouch.round = Math.max(vouch.round, round);
    vouch.stored = Math.max(vouch.stored, index);
  }

  /**
   * An older version may reply with less than it has stored. After any restart the store may be an older copy, and
   * nothing would reveal that.
   */
  onLinkOpened(member: MemberId, { selfCommit, opening }: LinkedPeer): void {
    if (selfCommit === undefined || opening !== this.#followers.get(member)?.opening) this.assumeCommitted(member);
  }

  /** Called when a follower's replies no longer show what it once committed. */
  assumeCommitted(member: MemberId): void {
    const vouch = this.#followers.get(member);
    if (vouch !== undefined) vouch.stored = Math.max(vouch.stored, vouch.sent);
  }

  /** The last entry that a follower may have committed without a notice before this round started. */
  committedBefore(round: number): Index {
    let index = 0;
    for (const vouch of this.#followers.values()) {
      index = Math.max(index, vouch.round >= round ? Math.min(vouch.sent, vouch.stored) : vouch.sent);
    }
    return index;
  }
}

/** The follower's side: commits what the leader of this term has vouched for. */
export class ReceivedVouches {
  readonly #core: Core;
  #index: Index = 0;
  #term: Term = 0;

  constructor(core: Core) {
    this.#core = core;
  }

  /** True if a completed write may commit entries. */
  get awaitsDisk(): boolean {
    return this.#term === this.#core.term && this.#index > this.#core.commit;
  }

  /**
   * The lowest index that an accepting reply may have, even to a probe from further back, because strong reads conclude
   * from a reply that nothing later was committed here. It depends only on the log, so it holds after a restart. A log
   * that ends in this term matches the leader's.
   */
  get replyIndexMin(): Index {
    const { options, log, term, durability } = this.#core;
    return options.vouching !== undefined && log.lastTerm === term ? durability.durableIndex : 0;
  }

  /** @param index - the leader of the current term has stored the entries up to here, and this log has them */
  onVouched(index: Index): void {
    const { term } = this.#core;
    this.#index = this.#term === term ? Math.max(this.#index, index) : index;
    this.#term = term;
  }

  /**
   * Counts the leader's disk and this member's, as the leader will once it has the reply. As there, only an entry of
   * this term counts.
   */
  commitStored(): void {
    if (!this.awaitsDisk) return;
    const core = this.#core;
    // A change of the voters may have arrived since, and then the leader counts by other rules.
    if (core.configuration.index > core.commit) return;
    const index = Math.min(this.#index, core.durability.durableIndex);
    if (index > core.commit && core.log.termAt(index) === core.term) core.commit = index;
  }
}
