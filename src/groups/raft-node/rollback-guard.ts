import type { PeerId } from "../../identity/index.ts";
import type { AppendRequest, Index, MemberId, Raft, RaftMessage } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../driver/member-context.ts";

/** A leader finds the end of a follower's log in much less time. */
const GAP_MS = 2_000;

/** Guards against a store that was rolled back, which its member cannot know. To the sender, a message that is ignored here is lost. */
export class RollbackGuard {
  readonly #c: Pick<MemberContext, "env" | "bonds" | "mayElectWith">;
  readonly #raft: Raft;
  readonly #incarnation: IncarnationId;
  /** Since when no append has continued the log. */
  #gapSinceMs: number | undefined;
  #hasGap = false;

  constructor(context: MemberContext, raft: Raft, incarnation: IncarnationId) {
    this.#c = context;
    this.#raft = raft;
    this.#incarnation = incarnation;
  }

  /** The leader keeps skipping entries that this member lacks, so it must fetch them. Before 0.5.0, a leader never resends what was acknowledged. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  /** Called for each incoming message. @returns false if Raft must not get it */
  admits(from: PeerId, message: RaftMessage): boolean {
    if (message.type === "append") this.#onAppend(message);
    if (message.type === "append" || message.type === "append-reply" || message.type === "snapshot") return true;
    if (!this.#c.mayElectWith(from)) return false;
    return !(message.type === "pre-vote-reply" && message.granted && this.#lacksCommittedEntries);
  }

  /** False if a follower asks this leader for entries that it has acknowledged. They would fill the gap before a rejected append can reveal it. */
  mayServeFetch(from: MemberId, after: Index): boolean {
    const follower = this.#raft.progress().find(({ member }) => member === from);
    return follower?.state !== "rolled-back" && !(follower?.state === "probe" && after < follower.match);
  }

  #onAppend({ term, prev }: AppendRequest): void {
    const raft = this.#raft;
    if (term < raft.term) return;
    if (prev.index <= raft.commit || raft.termAt(prev.index) === prev.term) {
      this.#gapSinceMs = undefined;
      this.#hasGap = false;
      return;
    }
    const nowMs = this.#c.env.clock.monotonicMs();
    this.#gapSinceMs ??= nowMs;
    this.#hasGap = nowMs - this.#gapSinceMs > GAP_MS;
  }

  /** A connected voter has committed more than this log holds. Only voters that were rolled back would elect this member, and those entries would be lost. */
  get #lacksCommittedEntries(): boolean {
    const { last, voters } = this.#raft;
    return this.#c.bonds.all.some(({ member, status }) => {
      const isAhead = status.index > last.index && status.last.term >= last.term;
      return isAhead && status.incarnation === this.#incarnation && voters.includes(member);
    });
  }
}
