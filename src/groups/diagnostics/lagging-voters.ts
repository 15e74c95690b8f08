import { describePeer } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { peerOf } from "../log/member-id.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

const STALLED_MS = 30_000;
/** A longer gap between two checks means that this process was frozen, which proves nothing about the others. */
const CHECK_GAP_MS_MAX = 2_000;

type Context = Pick<MemberContext, "env" | "name" | "selfId" | "connections" | "directory" | "problems">;

interface Lag {
  /** The last entry that the voter has stored. */
  readonly index: Index;
  /**
   * The furthest that any snapshot transfer has come at this index. A transfer that keeps restarting makes no progress.
   */
  steps: number;
  stalledMs: number;
}

/**
 * Reports voters that are reachable, but lack entries and have made no progress for 30 seconds, whatever the cause. A
 * leader watches its followers. A follower watches itself, because leaders may change.
 */
export class LaggingVoters {
  readonly #context: Context;
  readonly #lags = new Map<MemberId, Lag>();
  #reported: readonly PeerId[] = [];
  #checkedMs = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  /** The number of voters that are reported. */
  get count(): number {
    return this.#reported.length;
  }

  has(voter: PeerId): boolean {
    return this.#reported.includes(voter);
  }

  /** A voter lacks entries, so time alone may make it a problem. */
  get isPending(): boolean {
    return this.#lags.size > 0;
  }

  /** A voter has done this many steps of a snapshot transfer. */
  onSnapshotProgress(voter: MemberId, steps: number): void {
    const lag = this.#lags.get(voter);
    if (lag !== undefined && steps > lag.steps) Object.assign(lag, { steps, stalledMs: 0 });
  }

  /** @param isReachable - an unreachable voter is reported as lost instead, and its time does not count */
  refresh(raftNode: DiagnosedNode | undefined, isReachable: (voter: MemberId) => boolean): void {
    const nowMs = this.#context.env.clock.monotonicMs();
    const elapsedMs = Math.min(nowMs - this.#checkedMs, CHECK_GAP_MS_MAX);
    this.#checkedMs = nowMs;
    const behind = raftNode === undefined ? new Map<MemberId, Index>() : this.#votersBehind(raftNode);
    for (const [voter, { index }] of this.#lags) if (behind.get(voter) !== index) this.#lags.delete(voter);
    if (raftNode !== undefined) this.onSnapshotProgress(raftNode.self, raftNode.history.snapshots.progress.steps);
    const stalled: PeerId[] = [];
    for (const [voter, index] of behind) {
      const lag = this.#lags.get(voter);
      if (lag === undefined) this.#lags.set(voter, { index, steps: 0, stalledMs: 0 });
      else if (isReachable(voter) && (lag.stalledMs += elapsedMs) >= STALLED_MS) stalled.push(peerOf(voter));
    }
    for (const peer of this.#reported) if (!stalled.includes(peer)) this.#context.problems.end("voter-lagging", peer);
    for (const peer of stalled) this.#context.problems.begin("voter-lagging", peer, this.#messageFor(peer));
    this.#reported = stalled;
  }

  /** The watched voters that lack entries, each with the last one that it has stored. */
  #votersBehind({ driver: { raft }, role, self, incarnation }: DiagnosedNode): ReadonlyMap<MemberId, Index> {
    const behind = new Map<MemberId, Index>();
    for (const { member, match } of raft.progress()) if (match < raft.last.index) behind.set(member, match);
    const stored = Math.min(raft.durable, raft.commit);
    const isAhead = this.#context.connections.all.some(
      ({ status }) => status.incarnation === incarnation && status.isServing && status.index > stored,
    );
    if (role === "voter" && raft.role !== "leader" && isAhead) behind.set(self, stored);
    return behind;
  }

  #messageFor(peer: PeerId): string {
    const { name, selfId, directory } = this.#context;
    const who = peer === selfId ? "this node" : `voter ${describePeer(peer, directory.get(peer))}`;
    const what = `${who} lags behind in group \`${name}\` and has made no progress for ${STALLED_MS / 1_000} s`;
    return `${what}, so it cannot acknowledge writes: check its disk, network and log before you restart another voter`;
  }
}
