import type { SeededRandom } from "../../../../src/env/index.ts";
import type { MonitorSource } from "../../../../src/groups/index.ts";
import type { UniqueId } from "../../../../src/identity/index.ts";
import type { MemberId } from "../../../../src/raft/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import type { Build } from "../../../compat/builds/builds.ts";
import { WORKLOAD_GROUP, type WorkloadGroup } from "./workload.ts";

/** A leader that heard a voter just before it died may count on it for this long. */
const LOSS_SETTLES_US = 1_000_000;

/**
 * Knows the members of a run: the store and incarnation of each node, the nodes that suffer a fault now, and the stores that are lost permanently.
 *
 * It decides which node may suffer next, so that a majority can return. Without a majority the group promises nothing, and the run could show
 * nothing.
 */
export class GroupMembers {
  /** The code of each node since its last start. Empty unless the run has members of a release. */
  readonly builds = new Map<SimulatedNode, Build>();
  readonly #simulation: Simulation;
  readonly #expect: number;
  readonly #observers: ReadonlySet<string>;
  readonly #staysConnected: (gone: readonly SimulatedNode[]) => boolean;
  readonly #victims = new Set<SimulatedNode>();
  /** Lost stores, each with the number of times that it had been opened by then. */
  readonly #losses = new Map<MemberId, number>();
  /** Victims whose stores may be lost. */
  readonly #losers = new Set<SimulatedNode>();
  #isDeploying = false;
  #leaving: SimulatedNode | undefined;
  #groupId: UniqueId | undefined;
  #stores = 0;
  #lastLossUs = Number.NEGATIVE_INFINITY;

  /**
   * @param observers - names of the members that never vote
   * @param staysConnected - false if the other nodes need one of these as their relay
   */
  constructor(
    simulation: Simulation,
    expect: number,
    observers: ReadonlySet<string>,
    staysConnected: (gone: readonly SimulatedNode[]) => boolean = () => true,
  ) {
    this.#staysConnected = staysConnected;
    this.#simulation = simulation;
    this.#expect = expect;
    this.#observers = observers;
  }

  groupOf(node: SimulatedNode): WorkloadGroup {
    return node.group(WORKLOAD_GROUP);
  }

  isIn(node: SimulatedNode): boolean {
    return node.isUp && node.hasGroup(WORKLOAD_GROUP);
  }

  isOnline(node: SimulatedNode): boolean {
    return this.isIn(node) && this.groupOf(node).state === "online";
  }

  get areAllOnline(): boolean {
    return this.#simulation.nodes.every((node) => this.isOnline(node));
  }

  /** Picks an online node that is not paused. */
  anybodyOnline(random: SeededRandom): SimulatedNode | undefined {
    const online = this.#simulation.nodes.filter((node) => !node.isPaused && this.isOnline(node));
    return online.length === 0 ? undefined : random.pick(online);
  }

  /** Counts one more store. Twice as many as a group needs may be enough for two groups. */
  recordStore(node: SimulatedNode): void {
    this.#groupId ??= this.groupOf(node).id;
    if (!this.#observers.has(node.name) && ++this.#stores >= 2 * this.#expect)
      this.#simulation.invariants.allowRivals();
  }

  /** The store that this node has now, or will have after its next start. Undefined while it has none that belongs to an incarnation. */
  presentOf(node: SimulatedNode): MonitorSource | undefined {
    if (this.#groupId === undefined || !node.isJoined(WORKLOAD_GROUP)) return undefined;
    const present = this.#simulation.invariants.presentOf(node.peerId, this.#groupId);
    return present === undefined || this.#lost.has(present.member) ? undefined : present;
  }

  /** The incarnation of this node. Undefined until that incarnation may take commands. */
  incarnationOf(node: SimulatedNode): IncarnationId | undefined {
    const incarnation = this.presentOf(node)?.incarnation;
    if (incarnation === undefined) return undefined;
    // A member that reports `online` is believed.
    return this.#simulation.invariants.isEstablished(incarnation) || this.isOnline(node) ? incarnation : undefined;
  }

  /** The incarnations that may take commands and have members, sorted. */
  get incarnations(): readonly IncarnationId[] {
    const all = this.#simulation.nodes.map((node) => this.incarnationOf(node));
    return [...new Set(all.filter((incarnation) => incarnation !== undefined))].sort();
  }

  membersOf(incarnation: IncarnationId): readonly SimulatedNode[] {
    return this.#simulation.nodes.filter((node) => this.incarnationOf(node) === incarnation);
  }

  /**
   * Picks a node that suffers for a while and comes back: the wanted one or any, often the leader. Mostly a majority is spared, so that the others
   * can show what goes wrong, but not always. Undefined if no node can be spared now.
   *
   * The last relay is spared in the same way until all members are online again. If it has no vote, it would otherwise be the only choice while
   * the group is weak, and would die again before the voters have noticed its previous death and reconnected.
   */
  victim(wanted?: SimulatedNode): SimulatedNode | undefined {
    const isSparing = !this.#simulation.random.chance(1, 8);
    const isSpare = (node: SimulatedNode): boolean =>
      this.#isMajorityLeft(node, [...this.#victims]) &&
      (this.areAllOnline || this.#staysConnected([node, ...this.#victims]));
    return this.#pick(wanted, (node) => !isSparing || isSpare(node));
  }

  /**
   * Picks a node whose store may be lost permanently. All others must be healthy. Otherwise a leader could be about to count on a majority that needs this
   * store, and its loss would be the end of the group.
   */
  loser(wanted?: SimulatedNode): SimulatedNode | undefined {
    if (this.#isDeploying) return undefined;
    const node = this.#pick(wanted, (one) => this.#isExpendable(one));
    if (node !== undefined) this.#losers.add(node);
    return node;
  }

  /** Picks a node that gives up its vote. Only one leaves at a time, and only while all are well. */
  leaver(): SimulatedNode | undefined {
    if (this.#leaving !== undefined || this.#isDeploying || !this.#isLossSettled) return undefined;
    this.#leaving = this.#pick(
      undefined,
      (node) => this.isOnline(node) && this.#isCalm && this.#isMajorityLeft(node, []),
    );
    return this.#leaving;
  }

  /**
   * An operator replaces members from now on, and does not ask which of them the group can spare. So no other store may be lost, and no other member
   * may leave.
   *
   * @returns false if another operator is at work
   */
  beginDeploy(): boolean {
    if (this.#isDeploying) return false;
    this.#isDeploying = true;
    return true;
  }

  endDeploy(): void {
    this.#isDeploying = false;
  }

  /** No store is being lost, and no member is leaving. */
  get isKeepingAll(): boolean {
    return this.#losers.size === 0 && this.#leaving === undefined;
  }

  /**
   * Makes this node the operator's next victim, even if the group cannot spare it.
   *
   * @returns false if another fault has it now, or if it is not in the group
   */
  seize(node: SimulatedNode): boolean {
    if (this.#victims.has(node) || !this.isIn(node)) return false;
    this.#victims.add(node);
    return true;
  }

  release(node: SimulatedNode): void {
    this.#victims.delete(node);
    this.#losers.delete(node);
    if (this.#leaving === node) this.#leaving = undefined;
  }

  /** Notes that the node's store is lost. @returns a function to call if the store turns out to be intact */
  noteLoss(node: SimulatedNode): () => void {
    const present = this.presentOf(node);
    this.#lastLossUs = this.#simulation.world.nowUs;
    if (present === undefined) return () => {};
    this.#losses.set(present.member, this.#simulation.invariants.startsOf(present.member));
    return () => this.#losses.delete(present.member);
  }

  /**
   * True if no lost store votes in any configuration that may be in force. A lost voter may stay if all other members vote already, because no member can
   * replace it.
   */
  get areLostReplaced(): boolean {
    return this.incarnations.every((incarnation) => {
      const eligible = this.membersOf(incarnation).filter(({ name }) => !this.#observers.has(name));
      const members = eligible.map((node) => this.presentOf(node)?.member);
      return this.#simulation.invariants.configurationsOf(incarnation, this.#lost).every((voters) => {
        const hasSpare = members.some((member) => member !== undefined && !voters.includes(member));
        return !hasSpare || !voters.some((voter) => this.#lost.has(voter));
      });
    });
  }

  /** True if the voters in force still have a majority without these nodes. */
  isMajorityWithout(gone: readonly SimulatedNode[]): boolean {
    return gone.every((node) => this.#isMajorityLeft(node, gone));
  }

  /** The state of each member, for people. */
  describe(): string {
    const nodes = this.#simulation.nodes
      .map((node) => {
        if (!this.isIn(node)) return `${node.name} ${node.isUp ? "not in the group" : "down"}`;
        const { state, position, isLeader, term } = this.groupOf(node);
        return `${node.name} ${state}${isLeader ? " leads" : ""} term ${term} position ${position}`;
      })
      .join(", ");
    const { invariants } = this.#simulation;
    return [nodes, ...this.incarnations.map((one) => invariants.describe(one, this.#lost))].join("; ");
  }

  #pick(wanted: SimulatedNode | undefined, isSuitable: (node: SimulatedNode) => boolean): SimulatedNode | undefined {
    const { random, nodes } = this.#simulation;
    const free = nodes.filter((node) => this.isIn(node) && !this.#victims.has(node));
    const candidates = free.filter((node) => (wanted === undefined || node === wanted) && isSuitable(node));
    if (candidates.length === 0) return undefined;
    const leader = candidates.find((node) => this.groupOf(node).isLeader);
    const victim = leader !== undefined && random.chance(1, 2) ? leader : random.pick(candidates);
    this.#victims.add(victim);
    return victim;
  }

  #isExpendable(node: SimulatedNode): boolean {
    if (this.#leaving !== undefined || !this.#isCalm) return false;
    const present = this.presentOf(node);
    // The voters of an incarnation are not replaced until it is permanently open, so none of them can be spared.
    if (present !== undefined && this.incarnationOf(node) === undefined) return false;
    return (this.#votesEverywhere(present) || this.hasNoLostVoter) && this.#isMajorityLeft(node, []);
  }

  /** The lost stores that were not opened again. A member that left goes on with its store if its disk refused to delete it. */
  get #lost(): ReadonlySet<MemberId> {
    const { invariants } = this.#simulation;
    const isGone = ([member, starts]: [MemberId, number]): boolean => invariants.startsOf(member) === starts;
    return new Set([...this.#losses].filter(isGone).map(([member]) => member));
  }

  /**
   * True if the node votes in each configuration that may be in force. A spare may just be getting a vote, and would then be missing as a voter that
   * no member has counted yet.
   */
  #votesEverywhere(present: MonitorSource | undefined): boolean {
    if (present?.incarnation === undefined) return false;
    const configurations = this.#simulation.invariants.configurationsOf(present.incarnation, this.#lost);
    return configurations.every((voters) => voters.includes(present.member));
  }

  /** True if no lost store votes in any configuration that may be in force. */
  get hasNoLostVoter(): boolean {
    return this.incarnations.every((incarnation) =>
      this.#simulation.invariants
        .configurationsOf(incarnation, this.#lost)
        .every((voters) => !voters.some((voter) => this.#lost.has(voter))),
    );
  }

  get #isLossSettled(): boolean {
    return this.#simulation.world.nowUs - this.#lastLossUs > LOSS_SETTLES_US;
  }

  get #isCalm(): boolean {
    const { networkFaults, nodes } = this.#simulation;
    if (networkFaults.isBlocking) return false;
    return nodes.every(
      (node) => !node.isJoined(WORKLOAD_GROUP) || (!node.isPaused && this.isOnline(node) && this.#seesItsVoters(node)),
    );
  }

  /**
   * False for a leader that has no connection to a living voter. Over a half-open connection that voter still takes itself for online, while the
   * leader counts the seconds until it replaces it.
   */
  #seesItsVoters(node: SimulatedNode): boolean {
    const group = this.groupOf(node);
    if (!group.isLeader) return true;
    const living = this.#simulation.nodes.map(({ peerId }) => peerId);
    return group.members.every(({ id, role, isConnected }) => role !== "voter" || isConnected || !living.includes(id));
  }

  /** True if each configuration with this node's store has a majority without this node, the `gone` nodes and the lost stores. */
  #isMajorityLeft(node: SimulatedNode, gone: readonly SimulatedNode[]): boolean {
    const present = this.presentOf(node);
    if (present?.incarnation === undefined) return true;
    const missing = new Set([present.member, ...this.#lost]);
    for (const other of gone) {
      const member = this.presentOf(other)?.member;
      if (member !== undefined) missing.add(member);
    }
    const configurations = this.#simulation.invariants.configurationsOf(present.incarnation, this.#lost);
    return configurations
      .filter((voters) => voters.includes(present.member))
      .every((voters) => voters.filter((voter) => !missing.has(voter)).length * 2 > voters.length);
  }
}
