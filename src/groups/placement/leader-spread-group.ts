import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { observersOf } from "../peers/observer-peers.ts";
import type { Replica } from "../replica/replica.ts";
import type { ChosenLeader } from "./chosen-leader.ts";
import type { Placement } from "./leader-spread-rule.ts";
import type { LeaderSpreader, Spreadable } from "./leader-spreader.ts";
import type { LeadershipTransfer } from "./leadership-transfer.ts";
import type { VoterDistances } from "./voter-distances.ts";

/**
 * A group moves only once all its voters have been connected to each other for this long, so that a crash loop or a
 * rolling deploy does not move it repeatedly.
 */
const STABLE_MS = 30_000;
/** The distances are measured this long before, so that measuring does not delay the move. */
const MEASURE_AHEAD_MS = 2_000;
/**
 * A target must have applied what the leader had applied at most this long ago. Members report their position only once
 * a second.
 */
const APPLY_LAG_MS = 5_000;

/** The parts of a `RaftNode` that spreading uses. */
export interface SpreadNode {
  readonly leader: PeerId | undefined;
  readonly voters: readonly MemberId[];
  readonly driver: RaftDriver;
  readonly duties: {
    readonly isServing: boolean;
    readonly chosen: ChosenLeader;
    readonly distances: VoterDistances;
    readonly transfer: LeadershipTransfer;
  };
  readonly replica: Replica;
}

/**
 * Connects one group to the node's `LeaderSpreader`: reports changes to it, and decides whether the group may move, and
 * to which voters.
 */
export class LeaderSpreadGroup implements Spreadable {
  readonly #context: MemberContext;
  readonly #spreader: LeaderSpreader;
  readonly #raftNode: () => SpreadNode | undefined;
  readonly #wasWilling = new WeakMap<MemberConnection, boolean>();
  /** Since when a member has been connected to all voters. */
  readonly #reachesSinceUs = new WeakMap<MemberConnection, number>();
  /** At the last check, the group had a member that might not reach a different leader. */
  #isNeededHere = false;
  #leader: PeerId | undefined;
  #voters: readonly MemberId[] | undefined;
  #holds = 0;
  /** A recent position of this leader, which a target has to reach. */
  #mark: { readonly position: number; readonly atUs: number } | undefined;

  constructor(context: MemberContext, spreader: LeaderSpreader, raftNode: () => SpreadNode | undefined) {
    this.#context = context;
    this.#spreader = spreader;
    this.#raftNode = raftNode;
    spreader.add(this);
  }

  get settledLeader(): PeerId | undefined {
    const node = this.#raftNode();
    return node?.driver.raft.isHandingOver === true ? undefined : node?.leader;
  }

  /** Keeps spreading from moving leadership away from this member until `work` has settled. */
  async holdDuring(work: () => Promise<void>): Promise<void> {
    this.#holds++;
    try {
      await work();
    } finally {
      this.#holds--;
      this.#spreader.wake();
    }
  }

  onView({ leader, voters }: Readonly<{ leader: PeerId | undefined; voters: readonly MemberId[] | undefined }>): void {
    if (leader === this.#leader && voters === this.#voters) return;
    this.#leader = leader;
    this.#voters = voters;
    this.#spreader.wake();
  }

  onConnected(connection: MemberConnection): void {
    this.onStatus(connection);
  }

  onStatus(connection: MemberConnection): void {
    if (!connection.status.canVote) return;
    if (!reachesVoters(connection)) this.#reachesSinceUs.delete(connection);
    else if (!this.#reachesSinceUs.has(connection)) {
      this.#reachesSinceUs.set(connection, this.#context.env.clock.monotonicUs());
      this.#spreader.wake();
    }
    if (this.#wasWilling.get(connection) === isWilling(connection)) return;
    this.#wasWilling.set(connection, isWilling(connection));
    this.#spreader.wake();
  }

  /** A member may have left. */
  onPeersChange(): void {
    if (this.#isNeededHere) this.#spreader.wake();
  }

  close(): void {
    this.#spreader.delete(this);
  }

  placement(): Placement | undefined {
    const node = this.#raftNode();
    if (node?.leader === undefined) return undefined;
    const isHeld = this.#holds > 0 || node.duties.chosen.isChosen || this.#context.timing.spreadLeaders === false;
    const mayMove = node.driver.isLeader && !isHeld;
    this.#isNeededHere = mayMove && !this.#allReachVoters;
    const connections = mayMove && !this.#isNeededHere ? this.#connectionsToOtherVoters(node) : [];
    const candidates = connections
      .filter((one) => isWilling(one) && !node.duties.distances.isDistant(one))
      .map(({ peer }) => peer);
    return { id: this.#context.groupId, leader: node.leader, voters: node.voters.map(peerOf), candidates };
  }

  moveTo(to: PeerId, surplus: number): boolean {
    const { env, logger, name } = this.#context;
    const node = this.#raftNode();
    if (node === undefined || !node.duties.isServing || !node.duties.transfer.mayLead) return false;
    const nowUs = env.clock.monotonicUs();
    const connections = this.#connectionsToOtherVoters(node);
    const target = connections.find(({ peer }) => peer === to);
    const stableMs = (nowUs - Math.max(...connections.map((one) => this.#reachesSinceUs.get(one) ?? nowUs))) / 1_000;
    if (target === undefined || stableMs < STABLE_MS - MEASURE_AHEAD_MS) return false;
    if (!node.duties.distances.confirmNear(target, connections) || stableMs < STABLE_MS) return false;
    if (this.#mark === undefined || nowUs - this.#mark.atUs > APPLY_LAG_MS * 1_000)
      this.#mark = { position: node.replica.position, atUs: nowUs };
    if (target.status.position < this.#mark.position || !node.duties.transfer.handOverIfSmooth(target)) return false;
    const text = `transferring leadership of group \`${name}\` to spread leaders over the nodes`;
    logger.info({ group: name, to, surplus }, text);
    return true;
  }

  /**
   * True if every member is known to reach every voter. That is never known of an observer, because it connects to only
   * a few members.
   */
  get #allReachVoters(): boolean {
    const { connections, directory, groupId } = this.#context;
    return connections.all.every(reachesVoters) && directory.inGroup(observersOf(groupId)).length === 0;
  }

  /**
   * The connections to all other voters. Empty if one is missing, because a degraded group should keep the leader that
   * works.
   */
  #connectionsToOtherVoters({ voters }: SpreadNode): MemberConnection[] {
    const { connections, selfId } = this.#context;
    const others: MemberConnection[] = [];
    for (const voter of voters) {
      if (peerOf(voter) === selfId) continue;
      const connection = connections.get(peerOf(voter));
      if (connection?.member !== voter) return [];
      others.push(connection);
    }
    return others;
  }
}

function reachesVoters(connection: MemberConnection): boolean {
  return connection.status.reachesVoters;
}

function isWilling(connection: MemberConnection): boolean {
  const { role, isLeaving, isReluctant, isFull, isUnfit } = connection.status;
  return role === "voter" && !(isLeaving || isReluctant || isFull || isUnfit);
}
