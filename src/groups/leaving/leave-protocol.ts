import { type MosaikError, mosaikError, type Outcome, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { type GroupRoles, notAllowed } from "../access/index.ts";
import type { Bond, MemberStatus } from "../bonds/index.ts";
import type { MemberContext } from "../context/index.ts";
import { peerOf } from "../entries/index.ts";
import type { Founder } from "../formation/index.ts";
import type { MemberView, RaftNode } from "../node/index.ts";
import { waitWithin } from "./wait-within.ts";

/** How often a request for a leadership transfer is repeated, because the leader drops it while the target is unresponsive or lagging. */
const TRANSFER_RETRY_MS = 250;
/** How long an observer tries to reach a leader that is already the requested one. */
const CONFIRM_MS = 1_000;

export interface LeaveProtocolOptions
  extends Pick<MemberContext, "scope" | "bonds" | "conditions" | "selfId" | "isObserver" | "onChange"> {
  readonly roles: Pick<GroupRoles, "assertOwn" | "mayVote" | "standingOf">;
  readonly member: Pick<MemberView, "raftNode" | "state">;
  /** While the store is being replaced, it is unknown whether this member is a voter. */
  readonly founder: Pick<Founder, "isSucceeding">;
}

/** Gives up leadership or membership gracefully, within a time limit. */
export class LeaveProtocol {
  readonly #o: LeaveProtocolOptions;
  #isLeaving = false;
  /** The leader of this incarnation has released this member. */
  #releasedFrom: IncarnationId | undefined;

  constructor(options: LeaveProtocolOptions) {
    this.#o = options;
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Called each tick. A leaving leader transfers leadership as soon as it can. Until then it releases other members. */
  tick(): void {
    const raftNode = this.#o.member.raftNode;
    if (this.#isLeaving && raftNode?.isLeader === true && !raftNode.driver.raft.isHandingOver)
      raftNode.duties.handOver();
  }

  /** The leader confirms that this member is not a voter and will not be promoted. A deposed leader cannot know that. */
  onReleased(by: Bond, incarnation: IncarnationId): void {
    if (!this.#isLeaving || this.#o.member.raftNode?.incarnation !== incarnation) return;
    const isDeposed = this.#o.bonds.all.some(
      ({ peer, status }) =>
        status.incarnation === incarnation && status.leader === peer && status.term > by.status.term,
    );
    if (isDeposed) return;
    this.#releasedFrom = incarnation;
    this.#o.conditions.notify();
  }

  /** Transfers leadership to the best other voter. Resolves once this member no longer leads, or after `timeoutMs`. */
  async handOver(timeoutMs: number): Promise<void> {
    const raftNode = this.#o.member.raftNode;
    if (raftNode?.isLeader !== true) return;
    let isNoted: true | undefined;
    void raftNode.noteApplied().then(() => {
      isNoted = true;
      this.#o.conditions.notify();
    });
    // A blocked disk must not keep the others from getting a leader.
    await waitWithin(this.#o, timeoutMs / 2, undefined, () => isNoted).catch(() => undefined);
    if (!raftNode.duties.handOver()) return;
    await waitWithin(this.#o, timeoutMs / 2, undefined, () => (raftNode.isLeader ? undefined : true)).catch(
      () => undefined,
    );
  }

  /**
   * Asks the leader, which may be this member, to transfer leadership, and repeats the request until the deadline.
   *
   * @throws `group-offline` leadership did not change in time. The outcome is `not-applied` if the leader was never asked
   * @throws `not-allowed`
   */
  async transfer(to: PeerId | undefined, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const raftNode = this.#o.member.raftNode;
    if (raftNode?.role !== "voter") this.#o.roles.assertOwn("write", "transfer the leadership of this group");
    const before = raftNode?.leader;
    if (raftNode === undefined || before === undefined)
      throw this.#offline("cannot transfer leadership, because the group has no leader", "not-applied");
    if (to === before) return this.#confirm(to, signal);
    const standing = to === undefined ? undefined : this.#o.roles.standingOf("vote", to);
    if (standing?.type === "refused")
      throw notAllowed("transfer leadership to a member that is not allowed to vote", standing.reason);
    if (to !== undefined && this.#o.bonds.get(to)?.status.neverLeads === true)
      throw this.#offline(
        'cannot transfer leadership to a member that joined with `leadership: "never"`',
        "not-applied",
      );
    const newLeader = (): PeerId | undefined => {
      const now = this.#o.member.raftNode?.leader;
      return (to === undefined ? now !== before : now === to) ? now : undefined;
    };
    let wasAsked = false;
    let timer: Timer | undefined;
    const ask = (): void => {
      if (newLeader() === undefined && this.#askLeader(to)) wasAsked = true;
      timer = this.#o.scope.after(TRANSFER_RETRY_MS, ask);
    };
    signal?.throwIfAborted();
    ask();
    const probe = (): PeerId | undefined => {
      // An observer can ask only once it has connected to the leader.
      if (!wasAsked && newLeader() === undefined) wasAsked = this.#askLeader(to, false);
      return newLeader();
    };
    const leader = await waitWithin(this.#o, timeoutMs, signal, probe).finally(() => timer?.cancel());
    if (leader === undefined && !wasAsked)
      throw this.#offline("this member could not connect to the leader", "not-applied");
    if (leader === undefined) throw this.#offline("leadership did not change in time");
    // A previous leader of version 0.2.0 has not told the new one that it was chosen.
    this.#askLeader(leader, false);
  }

  /** Tells the current leader that it was chosen, so that spreading does not move it. */
  async #confirm(leader: PeerId, signal: AbortSignal | undefined): Promise<void> {
    if (!this.#askLeader(leader))
      await waitWithin(this.#o, CONFIRM_MS, signal, () => (this.#askLeader(leader, false) ? true : undefined));
  }

  /** Sends one request for a transfer to the current leader. @returns false if there is no leader, or no connection to it */
  #askLeader(to: PeerId | undefined, mayConnect = true): boolean {
    const { member, bonds } = this.#o;
    const { raftNode } = member;
    if (raftNode?.leader === undefined) return false;
    if (raftNode.isLeader) {
      raftNode.duties.onTransferRequest(to);
      return true;
    }
    if (mayConnect) bonds.connectToLeader(raftNode.leader);
    const bond = bonds.get(raftNode.leader);
    bond?.send({ type: "transfer", to });
    return bond !== undefined;
  }

  /**
   * Gives up this member's vote, if it has one or may be about to get one. Resolves once that is committed. A member that is recovering the
   * group leaves the new incarnation, because the new store would otherwise be left behind as the only voter.
   *
   * @throws `last-voter` no other member could take over; `group-offline` no leader released this member in time
   */
  async leave(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    this.#begin();
    if (!this.#hasPart) return;
    try {
      if ((await waitWithin(this.#o, timeoutMs, signal, () => this.#hasLeft())) !== undefined) return;
    } catch (error) {
      this.stay();
      throw error;
    }
    const isLast = this.#isLast();
    this.stay();
    throw isLast
      ? mosaikError("last-voter", "cannot leave, because no other member can take over the group")
      : this.#offline("could not leave in time: no leader removed this member, or its new store was not open yet");
  }

  /**
   * Leaves on a best-effort basis before an in-memory member closes. Never throws, and does not wait if leaving is impossible.
   *
   * @param neededMs - how much longer than `timeoutMs` to wait if the group would lose its quorum without this member
   */
  async leaveQuietly(timeoutMs: number, neededMs: number): Promise<void> {
    const raftNode = this.#o.member.raftNode;
    if (!this.#hasPart || (raftNode?.role === "voter" && !raftNode.replica.isOpen)) return;
    this.#begin();
    // A member that disappeared without notice still counts, because only its link may be broken.
    const seen = new Map<MemberId, MemberStatus>();
    const isDone = (): true | undefined => {
      for (const { member, status } of this.#o.bonds.all) seen.set(member, status);
      return this.#isLast() ? true : this.#hasLeft();
    };
    const isOver = (): true | undefined => isDone() ?? (this.#isNeeded(seen) ? undefined : true);
    await waitWithin(this.#o, timeoutMs, undefined, isDone)
      .then((done) => done ?? waitWithin(this.#o, neededMs, undefined, isOver))
      .catch(() => undefined);
  }

  /**
   * True if the group has a quorum now, would lose it without the leaving members, and could still replace them. This
   * member counts as a voter, because it may have just been promoted.
   */
  #isNeeded(seen: ReadonlyMap<MemberId, MemberStatus>): boolean {
    const raftNode = this.#o.member.raftNode;
    if (raftNode === undefined) return false;
    const inSight = [...seen].filter(([, { incarnation }]) => incarnation === raftNode.incarnation);
    const others = raftNode.voters.filter((voter) => peerOf(voter) !== this.#o.selfId);
    const majority = Math.floor((others.length + 1) / 2) + 1;
    const there = inSight.filter(([member]) => others.includes(member));
    const staying = there.filter(([, { isLeaving }]) => !isLeaving);
    if (there.length + 1 < majority || staying.length >= majority) return false;
    return inSight.some(([member, status]) => this.#couldTakeOver(peerOf(member), status));
  }

  /** True if this member may be a voter. A learner may have been promoted without knowing it yet. */
  get #hasPart(): boolean {
    if (this.#o.founder.isSucceeding) return true;
    const raftNode = this.#o.member.raftNode;
    return raftNode?.role === "voter" || (!this.#o.isObserver && raftNode?.leader !== undefined);
  }

  #hasLeft(): true | undefined {
    if (this.#o.founder.isSucceeding) return undefined;
    const raftNode = this.#o.member.raftNode;
    if (raftNode === undefined || raftNode.incarnation === this.#releasedFrom) return true;
    return raftNode.role === "voter" || this.#seesKeeper(raftNode) ? undefined : true;
  }

  /** True if a connected member leads or may lead soon. That one will release this member. */
  #seesKeeper({ incarnation }: RaftNode): boolean {
    return this.#o.bonds.all.some(
      ({ peer, status }) =>
        status.incarnation === incarnation &&
        (status.leader === peer || (status.role === "voter" && !status.isLeaving)),
    );
  }

  #begin(): void {
    this.#releasedFrom = undefined;
    this.#isLeaving = true;
    this.#o.onChange();
  }

  /** Makes this member eligible for a vote again. */
  stay(): void {
    this.#isLeaving = false;
    this.#o.onChange();
  }

  /** True for the only voter if no connected member could take over. */
  #isLast(): boolean {
    const raftNode = this.#o.founder.isSucceeding ? undefined : this.#o.member.raftNode;
    if (raftNode === undefined || raftNode.voters.some((voter) => peerOf(voter) !== this.#o.selfId)) return false;
    return !this.#o.bonds.all.some(
      ({ peer, status }) => this.#couldTakeOver(peer, status) && status.incarnation === raftNode.incarnation,
    );
  }

  #couldTakeOver(peer: PeerId, status: MemberStatus): boolean {
    return this.#o.roles.mayVote({ peer, status }) && !status.isLeaving && !status.neverLeads;
  }

  #offline(message: string, outcome?: Outcome): MosaikError {
    const details = { state: this.#o.member.state };
    return mosaikError("group-offline", message, { outcome, details, hidden: { rejected: [] } });
  }
}
