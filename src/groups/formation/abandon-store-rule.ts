import type { PeerDirectory } from "../../discovery/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { memberId, peerOf } from "../log/member-id.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import { isCandidate } from "./auto-recovery.ts";
import {
  haveOthersLeft,
  isGone,
  isOvertaken,
  joinableIncarnations,
  type PeerStatus,
  servingRival,
  shouldSetAside,
  startsWithState,
} from "./formation-rules.ts";
import type { LostMembers } from "./lost-members.ts";
import type { Merging } from "./merging.ts";
import type { QuarantineReason } from "./quarantine-reasons.ts";
import { successorsOf } from "./successors.ts";

/** An incarnation is abandoned after this time if it does not open, has no leader, or was recovered elsewhere. */
const ABANDON_AFTER_MS = 10_000;
/** A member without a leader dials the last addresses of its missing voters this often. */
const PROBE_EVERY_MS = 5_000;

interface ReviewOptions {
  readonly directory: PeerDirectory;
  readonly lost: LostMembers;
  readonly merging: Merging;
  readonly context: MemberContext;
  readonly expect: number | undefined;
  readonly keepsBackup: () => boolean;
  readonly self: () => PeerStatus;
  readonly others: () => readonly PeerStatus[];
}

/**
 * Decides when a member abandons its store. A store belongs to one incarnation (one history of the group) forever, so a
 * member whose incarnation can never serve again must quarantine the store before it can join another one.
 *
 * A timeout is never enough for a voter to give up commands, because its log may be their last copy. It leaves an open
 * incarnation only if its log has no command, or if a recovered incarnation supersedes that log (`successorsOf`). The
 * rules for non-voters and for incarnations that never opened are looser.
 *
 * For example, both other voters of an in-memory group exit. If the survivor has no command, it abandons its store
 * after `removeDeadAfterMs`, so that a new group can form. Otherwise it keeps the store for `recover`.
 */
export class AbandonStoreRule {
  readonly #options: ReviewOptions;
  #boundUs = 0;
  /** Undefined while there is a leader. */
  #leaderlessSinceUs: number | undefined = 0;
  #probedUs = 0;

  constructor(options: ReviewOptions) {
    this.#options = options;
  }

  /** Restarts the timeouts. Called when a store is bound to an incarnation, or is opened with one. */
  begin(): void {
    this.#boundUs = this.#nowUs();
    this.#leaderlessSinceUs = this.#boundUs;
  }

  /** Called whenever the leader may have changed. An idle member does not call it for minutes. */
  recordLeader(hasLeader: boolean): void {
    this.#leaderlessSinceUs = hasLeader ? undefined : (this.#leaderlessSinceUs ?? this.#nowUs());
  }

  get isLeaderlessForLong(): boolean {
    return this.#isLeaderlessFor(ABANDON_AFTER_MS);
  }

  #isLeaderlessFor(ms: number): boolean {
    return this.#leaderlessSinceUs !== undefined && this.#nowUs() - this.#leaderlessSinceUs > ms * 1_000;
  }

  /**
   * Dials the in-memory voters that discovery dropped for being unresponsive, while a new member or `autoRecover`
   * waits. Their hosts may be back by now, and a refused connection or a different peer at their address proves that
   * they have exited.
   */
  probeVoters({ voters, incarnation }: RaftNode): void {
    const { context, directory, lost } = this.#options;
    if (!this.isLeaderlessForLong || this.#nowUs() - this.#probedUs < PROBE_EVERY_MS * 1_000) return;
    if (!(context.isObserver ? this.#seesNewMember(incarnation) : isCandidate(this.#options.self().status))) return;
    this.#probedUs = this.#nowUs();
    for (const voter of voters) {
      const peer = peerOf(voter);
      if (!lost.isVolatile(voter) || lost.has(voter) || directory.get(peer) !== undefined) continue;
      const known = context.knownVoters.get(peer);
      if (known !== undefined) context.connections.probe(peer, known.addresses);
    }
  }

  /** The reason to quarantine the store, if any. */
  verdictOn(raftNode: RaftNode): QuarantineReason | undefined {
    if (this.#successorOf(raftNode) !== undefined) return "recoveredElsewhere";
    if (this.isExtinct(raftNode)) return "votersExited";
    if (this.#isPermanentlyLeaderless(raftNode)) return "observedVotersExited";
    if (this.#isStrandedEmptyLearner(raftNode)) return "allLogsEmpty";
    if (this.#incarnationOfInitialMember(raftNode) !== undefined) return "initialMemberLeft";
    if (this.#isObservedGroupGone(raftNode)) return "observedGroupGone";
    if (this.#isSuperseded(raftNode)) return "restoreSuperseded";
    if (raftNode.role !== "voter") return undefined;
    if (raftNode.isOpen) return this.#haveOtherVotersLeft(raftNode) ? "otherVotersLeft" : undefined;
    return this.#hasOpeningTimedOut(raftNode) ? "openingTimedOut" : undefined;
  }

  /** The incarnation that an abandoned store joins directly, so that it cannot follow the abandoned one again. */
  nextOf(raftNode: RaftNode): IncarnationId | undefined {
    return this.#successorOf(raftNode) ?? this.#incarnationOfInitialMember(raftNode) ?? this.#servingRivalOf(raftNode);
  }

  /**
   * The recovered incarnation to which this member yields now. A leader stops in the same event-loop tick as this
   * check, so it accepts no command in between. Any other member first waits for a leader, whose log may have more
   * commands.
   */
  #successorOf(raftNode: RaftNode): IncarnationId | undefined {
    if (!raftNode.isLeader && !this.isLeaderlessForLong) return undefined;
    const successors = successorsOf(raftNode, this.#options.context.connections.all);
    return successors.length === 0
      ? undefined
      : joinableIncarnations(successors, [], this.#options.directory.bootstrapPeers)[0];
  }

  /**
   * True if an in-memory group has lost all its other voters and can never elect a leader again. A voter that holds a
   * command keeps its store, because it may be the last complete copy, which `recover` can use.
   *
   * A restarting proxy or a published port can refuse connections on behalf of a live voter, so the group must also
   * have been leaderless for as long as it takes to declare a voter dead.
   */
  isExtinct(raftNode: RaftNode): boolean {
    const { status } = this.#options.self();
    const { timing } = this.#options.context;
    if (!status.isVolatile || !status.canVote || !raftNode.isOpen || raftNode.leader !== undefined) return false;
    const others = raftNode.voters.filter((voter) => voter !== raftNode.self);
    if (
      others.length === 0 ||
      !others.every((voter) => this.#isVoterLost(voter)) ||
      !this.#isLeaderlessFor(timing.removeDeadAfterMs)
    )
      return false;
    if (this.#seesVoter(raftNode) || this.#awaitsAutoRecovery(raftNode)) return false;
    return raftNode.role === "non-voter" || !raftNode.hasCommands;
  }

  /**
   * True if an observer's in-memory group can never have a leader again, and a new member is waiting. That member would
   * otherwise follow the observer's dead incarnation forever. An observer connects to few members and can prove nothing
   * about the rest. So once it knows that an in-memory member was lost, a voter that it never met counts as lost when
   * discovery drops it.
   */
  #isPermanentlyLeaderless(raftNode: RaftNode): boolean {
    const { voters, leader, incarnation } = raftNode;
    if (!this.#options.context.isObserver || voters.length === 0 || leader !== undefined || !this.isLeaderlessForLong)
      return false;
    const { lost, directory } = this.#options;
    const hasExited = (voter: MemberId): boolean =>
      this.#isVoterLost(voter) || (!lost.hasMet(voter) && directory.get(peerOf(voter)) === undefined);
    if (lost.all.length === 0 || voters.filter(hasExited).length * 2 < voters.length || this.#seesVoter(raftNode))
      return false;
    return this.#seesNewMember(incarnation);
  }

  #awaitsAutoRecovery({ incarnation }: RaftNode): boolean {
    const members = [this.#options.self(), ...this.#options.others()];
    return members.some(({ status }) => status.incarnation === incarnation && isCandidate(status));
  }

  #seesNewMember(incarnation: IncarnationId): boolean {
    const isNew = ({ status }: PeerStatus): boolean =>
      status.canVote && (status.incarnation !== incarnation || status.last.index === 0);
    return this.#options.others().some(isNew);
  }

  #isVoterLost(voter: MemberId): boolean {
    return this.#options.lost.has(voter) && this.#options.context.connections.get(peerOf(voter))?.member !== voter;
  }

  /** The voters may have changed since this member last learned of them, so this relies on what the others report. */
  #seesVoter({ incarnation }: RaftNode): boolean {
    return this.#options.others().some(({ status }) => status.incarnation === incarnation && status.role === "voter");
  }

  /** True for a learner that has no entries and cannot get any. It must not prevent others from forming the group. */
  #isStrandedEmptyLearner(raftNode: RaftNode): boolean {
    if (this.#options.context.isObserver || raftNode.role === "voter" || raftNode.leader !== undefined) return false;
    if (raftNode.driver.raft.last.index > 0 || !this.isLeaderlessForLong) return false;
    if (this.#awaitsRestoredState(raftNode) || raftNode.history.snapshots.mayResume) return false;
    return !this.#options
      .others()
      .some(({ status }) => status.incarnation === raftNode.incarnation && status.last.index > 0);
  }

  /**
   * True if this member follows a restored group, and could only form an empty one if it were free: it sees no backup
   * and no other group.
   */
  #awaitsRestoredState({ incarnation }: RaftNode): boolean {
    if (!startsWithState(incarnation) || this.#options.self().status.isVolatile || this.#options.keepsBackup())
      return false;
    return !this.#options.others().some(({ status }) => status.isRestoring || status.isOpen);
  }

  /**
   * The current incarnation of a member that formed a group alone, if this learner still follows its previous one. The
   * previous store is gone, so that incarnation never has a leader again, and the current one honors its guarantees. A
   * member that cannot report that it left may have added voters, so in that case this takes some time.
   */
  #incarnationOfInitialMember(raftNode: RaftNode): IncarnationId | undefined {
    const [initialMember] = raftNode.voters;
    if (initialMember === undefined || raftNode.role === "voter" || raftNode.isUsed || raftNode.leader !== undefined)
      return undefined;
    const seen = this.#options.others().find(({ peer }) => peer === peerOf(initialMember));
    if (seen === undefined || memberId(seen.peer, seen.status.storeId) === initialMember) return undefined;
    const { isOpen, incarnation, left } = seen.status;
    if (!left.includes(raftNode.incarnation) && !this.isLeaderlessForLong) return undefined;
    return isOpen && incarnation !== raftNode.incarnation ? incarnation : undefined;
  }

  #isObservedGroupGone(raftNode: RaftNode): boolean {
    const { isObserver, timing } = this.#options.context;
    if (!isObserver || raftNode.role === "voter") return false;
    return (
      this.#isLeaderlessFor(timing.removeDeadAfterMs) &&
      isGone(this.#options.self().status, this.#options.others(), this.#options.directory.bootstrapPeers)
    );
  }

  #isSuperseded(raftNode: RaftNode): boolean {
    const { role, voters, duties, incarnation } = raftNode;
    const isWaitingAlone = role === "voter" && voters.length === 1 && duties.restoreGate.votersNeeded !== undefined;
    if (isWaitingAlone && isOvertaken(incarnation, this.#options.others())) return true;
    return this.#servingRivalOf(raftNode) !== undefined;
  }

  /**
   * A restored group accepts no command while its `RestoreGate` waits for voters, so leaving it loses no acknowledged
   * write.
   */
  #servingRivalOf({ duties, incarnation }: RaftNode): IncarnationId | undefined {
    return duties.restoreGate.votersNeeded === undefined
      ? undefined
      : servingRival(incarnation, this.#options.others());
  }

  /** True if all other voters left an open incarnation that holds no command. */
  #haveOtherVotersLeft(raftNode: RaftNode): boolean {
    return raftNode.voters.length > 1 && !raftNode.hasCommands && haveOthersLeft(raftNode, this.#options.others());
  }

  /** True if an incarnation did not open in time. */
  #hasOpeningTimedOut(raftNode: RaftNode): boolean {
    const sinceUs = raftNode.isLeader ? this.#boundUs : (this.#leaderlessSinceUs ?? this.#nowUs());
    return shouldSetAside({
      incarnation: raftNode.incarnation,
      voters: raftNode.voters,
      expect: this.#options.expect ?? raftNode.voters.length,
      self: this.#options.self(),
      others: this.#options.others().filter((other) => !this.#options.merging.isAgreedWith(other)),
      isLeader: raftNode.isLeader,
      hasLeader: raftNode.leader !== undefined,
      isGraceOver: this.#nowUs() - sinceUs > ABANDON_AFTER_MS * 1_000,
    });
  }

  #nowUs(): number {
    return this.#options.context.env.clock.monotonicUs();
  }
}
