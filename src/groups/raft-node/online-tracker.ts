import type { Index, Term } from "../../raft/index.ts";
import type { LogFetcher } from "../catch-up/log-fetcher.ts";
import type { MemberContext } from "../context/member-context.ts";
import { UncommittedAtRestart } from "../failures/uncommitted-at-restart.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { RaftNode } from "./raft-node.ts";

/**
 * A member that fetches entries stays online while it is behind for less than this, because a distant one learns of
 * entries before it has them.
 */
const BEHIND_MS_MAX = 3_000;

type FetcherView = Pick<LogFetcher, "source" | "isCaughtUp">;
type NodeView = Pick<
  RaftNode,
  | "commit"
  | "driver"
  | "duties"
  | "incarnation"
  | "isLeader"
  | "isServing"
  | "isSound"
  | "isStalled"
  | "leader"
  | "replica"
  | "role"
  | "term"
  | "voters"
>;

/**
 * Derives whether a member has caught up with its group, and whether the application sees it as the leader.
 *
 * In each term, a voter first has no target, then is behind `#onlineAt`, and then has caught up. Its own election or
 * the leader's first append sets the target, which counts only in that term. A member that fetches entries has caught
 * up once the fetcher has, and all committed entries are applied. It may then fall behind briefly, unless it goes
 * offline for a different reason. Only a member with a sound replica is online.
 */
export class OnlineTracker {
  readonly #context: MemberContext;
  readonly #node: NodeView;
  readonly #fetcher: () => FetcherView;
  /**
   * Defined while this member is online through its fetcher: the time until which it stays so. Infinite while it has
   * all entries.
   */
  #followsUntilMs: number | undefined;
  /** This member has caught up with the leader of this term once it applied `index`. */
  #onlineAt: { readonly term: Term; readonly index: Index } | undefined;
  #hasReplayed = false;
  /** Undefined unless followers commit without a notice. */
  readonly #uncommittedAtRestart: UncommittedAtRestart | undefined;

  constructor(context: MemberContext, node: NodeView, fetcher: () => FetcherView) {
    this.#context = context;
    this.#node = node;
    this.#fetcher = fetcher;
    if (context.runtime.neverThrows === true)
      this.#uncommittedAtRestart = new UncommittedAtRestart(
        context.env.clock,
        context.timing.electionTimeoutMs,
        () => this.isOnline,
      );
  }

  /** Read after every Raft step, so it notices each change. */
  get isOnline(): boolean {
    const followedUntilMs = this.#followsUntilMs;
    this.#followsUntilMs = undefined;
    if (!this.#node.isSound) return false;
    if (this.#node.isLeader) {
      const isOnline = this.leads && this.hasCaughtUpInTerm(this.#node.term);
      this.#hasReplayed ||= isOnline;
      return isOnline;
    }
    if (!this.#node.replica.isOpen) return false;
    if (
      !this.#hasServingLeader ||
      this.#node.isStalled ||
      this.#uncommittedAtRestart?.isAheadOf(this.#node.replica.index)
    )
      return false;
    if (this.#node.role === "voter" && this.hasCaughtUpInTerm(this.#node.term)) return this.#isPastReplay();
    this.#followsUntilMs = this.#renewFollowing(followedUntilMs);
    return this.#followsUntilMs !== undefined;
  }

  get leads(): boolean {
    if (this.#node.isServing) return true;
    const mayServe =
      this.#context.timing.neverLeads !== true && this.#node.duties.restoreGate.votersNeeded === undefined;
    return this.#node.isLeader && mayServe && this.#node.voters.length === 1 && this.hasCaughtUpInTerm(this.#node.term);
  }

  hasCaughtUpInTerm(term: Term): boolean {
    return (
      this.#onlineAt !== undefined && this.#onlineAt.term === term && this.#node.replica.index >= this.#onlineAt.index
    );
  }

  onElected(term: Term, index: Index): void {
    this.#onlineAt = { term, index };
  }

  onRaftFrame(frame: MemberFrame & { type: "raft" }): void {
    this.#uncommittedAtRestart?.onFrame(frame.messages, this.#node.term);
  }

  onAppend(term: Term, commit: Index): void {
    if ((this.#onlineAt?.term ?? 0) < term) this.#onlineAt = { term, index: commit };
  }

  /**
   * After all members have restarted, a new leader's first append has an old commit index. So a voter first comes online
   * once it has applied an entry of that leader, which follows every acknowledged one.
   */
  #isPastReplay(): boolean {
    const { driver, replica, term } = this.#node;
    this.#hasReplayed ||= (driver.raft.termAt(replica.index) ?? 0) >= term;
    return this.#hasReplayed;
  }

  /** @returns the next value of `#followsUntilMs` */
  #renewFollowing(untilMs: number | undefined): number | undefined {
    const fetcher = this.#fetcher();
    if (fetcher.isCaughtUp && this.#node.replica.index >= this.#node.commit) return Number.POSITIVE_INFINITY;
    if (untilMs === undefined || fetcher.source === undefined) return undefined;
    const nowMs = this.#context.env.clock.monotonicMs();
    return nowMs < untilMs ? Math.min(untilMs, nowMs + BEHIND_MS_MAX) : undefined;
  }

  /**
   * There is a serving leader. An observer is usually not connected to it, and assumes that it serves if the
   * incarnation ever did.
   */
  get #hasServingLeader(): boolean {
    const { leader } = this.#node;
    if (leader === undefined) return false;
    const status = this.#context.connections.get(leader)?.status;
    if (status === undefined) return this.#context.isObserver && this.#node.replica.establishedIndex !== undefined;
    return status.isServing && status.incarnation === this.#node.incarnation;
  }
}
