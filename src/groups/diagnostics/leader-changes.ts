import { LIMITS, type ProblemCode } from "../../env/index.ts";
import type { MemberId, Term } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { MemberPart, MemberView } from "../raft-node/member-view.ts";
import type { EventLoopWatch } from "./event-loop-watch.ts";

type Context = Pick<MemberContext, "env" | "logger" | "name" | "timing" | "problems">;

/** These make a member drop out of its group again and again. */
const CAUSES: readonly ProblemCode[] = ["storage-full", "storage-stuck"];

/** `blocked`: the event loop was blocked. `cut-off`: the leader stepped down, because a majority stopped responding. */
const REASONS = ["blocked", "cut-off", "unknown"] as const;
type LossReason = (typeof REASONS)[number];

/** A leadership that this member lost without a transfer. */
interface LeadershipLoss {
  readonly sinceMs: number;
  readonly untilMs: number;
  reason: LossReason;
  blockedMs: number;
}

/**
 * Tracks the group's recent failovers, and why this member lost its own leaderships. Reports `leader-changing`, and
 * warns if a blocked event loop has cost the leadership.
 *
 * Only the requests for votes show whether an election is a transfer, so only voters count failovers.
 */
export class LeaderChanges implements MemberPart {
  readonly #context: Context;
  readonly #eventLoop: Pick<EventLoopWatch, "blocks">;
  #leadership: { readonly sinceMs: number; readonly term: Term; isHandingOver: boolean } | undefined;
  /** The last loss, until a block explains it. It is kept because the block may be recorded later. */
  #unexplained: LeadershipLoss | undefined;
  /** The last term in which this member knew a leader. */
  #led: { readonly self: MemberId; readonly term: Term } | undefined;
  #failoversMs: readonly number[] = [];
  #losses: readonly LeadershipLoss[] = [];

  constructor(context: Context, eventLoop: Pick<EventLoopWatch, "blocks">) {
    this.#context = context;
    this.#eventLoop = eventLoop;
  }

  /** The failovers within `LIMITS.instabilityMs`. */
  get failoverCount(): number {
    return this.#failoversMs.filter((atMs) => this.#isRecent(atMs)).length;
  }

  /** This member's losses within `LIMITS.instabilityMs`, by reason. `blockedMs` is the longest block. */
  get losses(): readonly { readonly reason: LossReason; readonly count: number; readonly blockedMs: number }[] {
    return REASONS.flatMap((reason) => {
      const blocks = this.#recentLosses.filter((loss) => loss.reason === reason).map(({ blockedMs }) => blockedMs);
      return blocks.length === 0 ? [] : [{ reason, count: blocks.length, blockedMs: Math.max(...blocks) }];
    });
  }

  get #recentLosses(): readonly LeadershipLoss[] {
    return this.#losses.filter(({ untilMs }) => this.#isRecent(untilMs));
  }

  onView(view: MemberView): void {
    if (view.isClosed) return;
    this.#countFailover(view);
    this.#trackLeadership(view);
    if (this.#unexplained !== undefined) this.#warnIfBlocked(this.#unexplained);
  }

  check(): void {
    if (this.#failoversMs.length === 0) return;
    const { problems, name } = this.#context;
    this.#failoversMs = this.#failoversMs.filter((atMs) => this.#isRecent(atMs));
    if (this.#failoversMs.length < LIMITS.instabilityCount) {
      // A group without a quorum has no failovers either, but no stable leader.
      const isDown = problems.all.some(({ code }) => code === "no-quorum" || code === "no-candidate");
      return isDown ? problems.withdraw("leader-changing", "") : problems.end("leader-changing", "");
    }
    if (problems.all.some(({ code }) => CAUSES.includes(code)) || problems.hasNodeProblem("duplicate-identity")) return;
    // Voters may have seen different numbers, and the status merges only equal messages.
    const often = `at least ${LIMITS.instabilityCount} failovers in ${LIMITS.instabilityMs / 60_000} minutes`;
    const fix = "check the former leaders for a blocked event loop, a lack of CPU, crashes or packet loss";
    problems.begin("leader-changing", "", `the leader of group \`${name}\` keeps changing, with ${often}: ${fix}`);
  }

  #isRecent(atMs: number): boolean {
    return this.#context.env.clock.monotonicMs() - atMs < LIMITS.instabilityMs;
  }

  #countFailover({ raftNode, leader, term }: MemberView): void {
    if (raftNode === undefined || leader === undefined) return;
    const isSameStore = this.#led?.self === raftNode.self;
    if (isSameStore && this.#led?.term === term) return;
    this.#led = { self: raftNode.self, term };
    if (isSameStore && raftNode.driver.raft.failoverTerm === term)
      this.#failoversMs = [...this.#failoversMs, this.#context.env.clock.monotonicMs()];
  }

  #trackLeadership({ raftNode, isHandingOver, term }: MemberView): void {
    const { clock } = this.#context.env;
    if (raftNode?.isLeader === true) {
      this.#leadership ??= { sinceMs: clock.monotonicMs(), term, isHandingOver };
      this.#leadership.isHandingOver = isHandingOver;
    } else if (this.#leadership !== undefined) {
      const { sinceMs, isHandingOver: wasTransferred, term: ledTerm } = this.#leadership;
      const reason = term === ledTerm && raftNode?.role === "voter" ? "cut-off" : "unknown";
      this.#unexplained = wasTransferred ? undefined : { sinceMs, untilMs: clock.monotonicMs(), reason, blockedMs: 0 };
      if (this.#unexplained !== undefined) this.#losses = [...this.#recentLosses, this.#unexplained];
      this.#leadership = undefined;
    }
  }

  #warnIfBlocked(loss: LeadershipLoss): void {
    const { sinceMs, untilMs } = loss;
    const { logger, name: group, timing } = this.#context;
    // A block is measured from the first missed heartbeat, so it can look shorter than the election timeout.
    const block = this.#eventLoop.blocks.findLast(
      ({ startMs, durationMs }) =>
        durationMs >= timing.electionTimeoutMs / 2 &&
        startMs >= sinceMs &&
        startMs <= untilMs &&
        untilMs <= startMs + durationMs + 2 * timing.electionTimeoutMs,
    );
    if (block === undefined) return;
    this.#unexplained = undefined;
    const blockedMs = Math.floor(block.durationMs);
    loss.reason = "blocked";
    loss.blockedMs = blockedMs;
    logger.warn(
      { group, blockedMs },
      `this node lost the leadership of group \`${group}\` after its event loop was blocked for at least ${blockedMs} ms: ` +
        "move long synchronous work to a worker thread, and check whether the process was paused or short of CPU",
    );
  }
}
