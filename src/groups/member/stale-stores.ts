import { describePeer } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type Index, type MemberId, majority } from "../../raft/index.ts";
import { CLOSE } from "../../wire/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { memberId, peerOf, storeOf } from "../log/member-id.ts";
import { quarantineReason, type StaleVerdict } from "../peers/known-stores.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { isStaying, type MemberStatus } from "../peers/member-status-codec.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/**
 * A stale store that has not been quarantined after this long is accepted. A suspicion without new evidence expires
 * after the same time.
 */
const SUSPICION_MS = 10_000;
/** A poll is lost if its connection breaks, so a voter that has not answered is asked again. */
const POLL_AGAIN_MS = 2_000;
/**
 * A store that stays is reported for this long, and meanwhile does not count toward the quorum that lets another one be
 * quarantined.
 */
const REPORTED_MS = 5 * 60_000;
const VERDICT_EVERY_MS = 1_000;
/** Polls are strong reads, which members of all versions answer. Their numbers are above those of real reads. */
const FIRST_REQUEST = 2 ** 48;
const LACKS_ENTRIES = "the store lacks entries that it had acknowledged: it was rolled back or copied";

interface Suspicion {
  readonly sinceMs: number;
  /** The commit index at that time. */
  readonly commit: Index;
  readonly request: number;
  readonly answered: Set<MemberId>;
  seenMs: number;
  polledMs: number;
  verdictMs: number;
  isAccepted: boolean;
}

/**
 * Decides what happens to another member's store that went back in time. The evidence is a hello without the opening
 * that this member saw last, or a follower that lacks entries which it has acknowledged.
 *
 * The store has forgotten votes and entries, so it should be quarantined. But only a quorum can give its successor a
 * vote, so the other voters must first answer a poll. If they are too few, the store stays, gets its entries again, and
 * is reported.
 */
export class StaleStores {
  readonly #context: MemberContext;
  readonly #raftNode: () => RaftNode | undefined;
  readonly #suspicions = new Map<MemberId, Suspicion>();
  /** When each stale store was accepted. */
  readonly #accepted = new Map<MemberId, number>();
  #requests = FIRST_REQUEST;

  constructor(context: MemberContext, raftNode: () => RaftNode | undefined) {
    this.#context = context;
    this.#raftNode = raftNode;
  }

  /** Called for each hello that shows a stale store. Its sender dials again after `wait` and `duplicate`. */
  onHello(peer: PeerId, { storeId, incarnation }: MemberStatus): StaleVerdict {
    const raftNode = this.#raftNode();
    const member = memberId(peer, storeId);
    const connected = this.#context.connections.get(peer)?.member;
    // Two processes with one identity would otherwise keep displacing each other, with a new store each time.
    if (connected !== undefined && connected !== member) return "duplicate";
    // This member knows nothing about the quorum of a different incarnation.
    if (raftNode === undefined || (incarnation ?? raftNode.incarnation) !== raftNode.incarnation)
      return connected === undefined ? "accept" : "duplicate";
    const suspicion = this.#suspect(raftNode, member);
    const verdict = this.#decide(raftNode, member, suspicion);
    if (verdict !== "accept") return verdict;
    if (connected === undefined) this.#accept(member, suspicion);
    else this.#suspicions.delete(member);
    return connected === undefined ? "accept" : "duplicate";
  }

  onAnswer({ member }: MemberConnection, request: number): void {
    if (request <= FIRST_REQUEST) return;
    for (const suspicion of this.#suspicions.values())
      if (suspicion.request === request) suspicion.answered.add(member);
  }

  /**
   * Deals with the followers that Raft has found to be rolled back. They get no entries meanwhile, so that none becomes
   * ready and then loses its store.
   */
  tick(): void {
    const raftNode = this.#raftNode();
    if (raftNode?.isLeader !== true) return;
    for (const { member, state } of raftNode.driver.raft.progress()) {
      const connection = state === "rolled-back" ? this.#connectionOf(raftNode, member) : undefined;
      if (connection !== undefined) this.#onRolledBack(raftNode, connection);
    }
  }

  #onRolledBack(raftNode: RaftNode, connection: MemberConnection): void {
    const { member, status } = connection;
    const suspicion = this.#suspect(raftNode, member);
    const verdict = this.#decide(raftNode, member, suspicion);
    // A follower may have fetched the entries just after its rejection. Its status shows that before its answer
    // arrives.
    if (verdict === "accept" || status.index >= suspicion.commit) {
      this.#accept(member, suspicion);
      return raftNode.driver.enqueue({ type: "resend", to: member });
    }
    if (verdict !== "quarantine" || !suspicion.answered.has(member)) return;
    if (suspicion.seenMs - suspicion.verdictMs < VERDICT_EVERY_MS) return;
    suspicion.verdictMs = suspicion.seenMs;
    this.#context.logger.warn(
      { group: this.#context.name, peer: connection.peer },
      `rejecting ${this.#describe(member)}: ${LACKS_ENTRIES}`,
    );
    void connection.close(CLOSE.groupStaleStore, quarantineReason(LACKS_ENTRIES, storeOf(member)));
  }

  /**
   * Records evidence against a store. A new suspicion polls the voters, because an open connection does not prove that
   * its peer is alive.
   */
  #suspect(raftNode: RaftNode, member: MemberId): Suspicion {
    const nowMs = this.#context.env.clock.monotonicMs();
    for (const [one, { seenMs }] of this.#suspicions) if (nowMs - seenMs > SUSPICION_MS) this.#suspicions.delete(one);
    for (const [one, atMs] of this.#accepted) if (nowMs - atMs > REPORTED_MS) this.#accepted.delete(one);
    const known = this.#suspicions.get(member);
    if (known !== undefined) {
      known.seenMs = nowMs;
      if (nowMs - known.polledMs >= POLL_AGAIN_MS) this.#poll(raftNode, known);
      return known;
    }
    // One suspicion per peer bounds their number.
    for (const one of this.#suspicions.keys()) if (peerOf(one) === peerOf(member)) this.#suspicions.delete(one);
    const request = ++this.#requests;
    const times = { sinceMs: nowMs, seenMs: nowMs, polledMs: nowMs, verdictMs: Number.NEGATIVE_INFINITY };
    const suspicion = {
      ...times,
      commit: raftNode.commit,
      request,
      answered: new Set([raftNode.self]),
      isAccepted: false,
    };
    this.#suspicions.set(member, suspicion);
    this.#poll(raftNode, suspicion);
    return suspicion;
  }

  #poll(raftNode: RaftNode, suspicion: Suspicion): void {
    const { request, answered, seenMs } = suspicion;
    suspicion.polledMs = seenMs;
    for (const voter of raftNode.voters)
      if (!answered.has(voter)) this.#connectionOf(raftNode, voter)?.send({ type: "read", request });
  }

  #decide(raftNode: RaftNode, member: MemberId, suspicion: Suspicion): StaleVerdict {
    const { sinceMs, seenMs, answered, commit, isAccepted } = suspicion;
    const needed = majority(raftNode.voters.length);
    const others = raftNode.voters.filter((voter) => voter !== member && this.#isDependable(raftNode, voter));
    if (isAccepted || others.length < needed || seenMs - sinceMs >= SUSPICION_MS) return "accept";
    // Only a leader knows who has the log. A voter that has just reconnected may turn out to be rolled back too.
    const progress = raftNode.driver.raft.progress();
    const isBehind = (voter: MemberId): boolean =>
      progress.some(({ member: one, state, match }) => one === voter && (state !== "replicate" || match < commit));
    return others.filter((voter) => answered.has(voter) && !isBehind(voter)).length >= needed ? "quarantine" : "wait";
  }

  /** True if the voter is connected, stays, can write, and has no stale store itself. */
  #isDependable(raftNode: RaftNode, voter: MemberId): boolean {
    const { diskSpace, isLeaving, closeStage } = this.#context;
    if (voter === raftNode.self) return !diskSpace.isFull && !isLeaving() && closeStage() === "open";
    const status = this.#connectionOf(raftNode, voter)?.status;
    if (status === undefined || status.isFull || !isStaying(status)) return false;
    return !this.#suspicions.has(voter) && !this.#accepted.has(voter);
  }

  #accept(member: MemberId, suspicion: Suspicion): void {
    suspicion.isAccepted = true;
    if (this.#raftNode()?.voters.includes(member) !== true) return;
    this.#accepted.set(member, suspicion.seenMs);
    const what = `the store of voter ${this.#describe(member)} in group \`${this.#context.name}\` is an older copy`;
    const text = `${what}, and catches up instead of being quarantined: check the latest writes, and never restore or copy a single \`dataDir\``;
    this.#context.problems.begin("store-rolled-back", peerOf(member), text, { lastsMs: REPORTED_MS });
  }

  #connectionOf({ incarnation }: RaftNode, member: MemberId): MemberConnection | undefined {
    const connection = this.#context.connections.get(peerOf(member));
    return connection?.member === member && connection.isOpen && connection.status.incarnation === incarnation
      ? connection
      : undefined;
  }

  #describe(member: MemberId): string {
    const peer = peerOf(member);
    return describePeer(peer, this.#context.directory.get(peer) ?? this.#context.knownVoters.get(peer));
  }
}
