import type { MemberContext } from "../context/member-context.ts";
import type { EventLoopWatch } from "../driver/event-loop-watch.ts";
import type { MemberPart, MemberView } from "../raft-node/member-view.ts";

type Context = Pick<MemberContext, "env" | "logger" | "name" | "timing">;

/** Warns if this member lost its leadership during a block of the event loop, or shortly after one. */
export class BlockedLeaderWarning implements MemberPart {
  readonly #context: Context;
  readonly #eventLoop: Pick<EventLoopWatch, "blocks">;
  #leadership: { readonly sinceMs: number; isHandingOver: boolean } | undefined;
  /** The last leadership that this member did not transfer. It is kept because the block may be recorded later. */
  #lost: { readonly sinceMs: number; readonly untilMs: number } | undefined;

  constructor(context: Context, eventLoop: Pick<EventLoopWatch, "blocks">) {
    this.#context = context;
    this.#eventLoop = eventLoop;
  }

  onView({ raftNode, isHandingOver, isClosed }: MemberView): void {
    if (isClosed) return;
    const { clock } = this.#context.env;
    if (raftNode?.isLeader === true) {
      this.#leadership ??= { sinceMs: clock.monotonicMs(), isHandingOver };
      this.#leadership.isHandingOver = isHandingOver;
    } else if (this.#leadership !== undefined) {
      const { sinceMs, isHandingOver: wasTransferred } = this.#leadership;
      this.#lost = wasTransferred ? undefined : { sinceMs, untilMs: clock.monotonicMs() };
      this.#leadership = undefined;
    }
    if (this.#lost !== undefined) this.#warnIfBlocked(this.#lost.sinceMs, this.#lost.untilMs);
  }

  #warnIfBlocked(sinceMs: number, untilMs: number): void {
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
    this.#lost = undefined;
    const blockedMs = Math.floor(block.durationMs);
    logger.warn(
      { group, blockedMs },
      `this node lost the leadership of group \`${group}\` after its event loop was blocked for at least ${blockedMs} ms: ` +
        "move long synchronous work to a worker thread, and check whether the process was paused or short of CPU",
    );
  }
}
