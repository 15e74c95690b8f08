// `group.compact()`: removes every command up to the call from this member's store, together with the older snapshots.
import { type CompactionFailure, type MosaikError, mosaikError, orAborted, tryWithin } from "../../env/index.ts";
import type { Index } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { GroupMember } from "./group-member.ts";
import { waitUntilCurrent } from "./wait-until-current.ts";

/**
 * A follower that must install a snapshot loses the results of its calls, so it gets this long to fetch the entries
 * instead.
 */
const FOLLOWER_WAIT_MS = 2_000;

const MESSAGES: Readonly<Record<CompactionFailure, string>> = {
  "no-snapshot": "the log cannot be compacted, because the state machine has no `snapshot` and `restore`",
  "history-changed":
    "this member reports `history-changed`, and compacting would make the changed state permanent: roll back, or pass `force: true` if the changed state is correct",
  "snapshot-failed": "the log was not compacted, because the snapshot failed: see this error's `cause`",
  timeout: "the compaction did not finish before the deadline: call it again with a higher `timeoutMs`",
};

type Member = Pick<
  GroupMember,
  "raftNode" | "reads" | "sendSoon" | "failure" | "health" | "state" | "beforeCompaction"
>;

export interface CompactionOptions {
  readonly force: boolean;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * @throws `compaction-failed`, `group-offline`, `storage-full`; the error that stopped the member; the reason of
 * `signal`
 */
export async function compactHistory(
  member: Member,
  context: MemberContext,
  options: CompactionOptions,
): Promise<void> {
  const { clock } = context.env;
  const endMs = clock.monotonicMs() + options.timeoutMs;
  if (member.failure !== undefined) throw member.failure;
  member.sendSoon();
  const isCurrent = await waitUntilCurrent(member.reads, endMs * 1_000, options.signal);
  options.signal.throwIfAborted();
  const { raftNode } = member;
  if (!isCurrent || raftNode === undefined) throw member.failure ?? offline(member, member.health.offline.reason);
  const limit = { timeoutMs: Math.max(1, endMs - clock.monotonicMs()), signal: options.signal };
  const isDone = await tryWithin(context.env, limit, async (signal) => {
    // The snapshot needs the other half.
    await member.beforeCompaction?.(limit.timeoutMs / 2, signal);
    await orAborted(new Compaction(member, context, raftNode, signal).run(options.force), signal);
    return true;
  });
  if (isDone !== true) throw failed("timeout");
}

/** The steps after the member has caught up. Commands continue meanwhile. */
class Compaction {
  readonly #member: Member;
  readonly #context: MemberContext;
  readonly #node: RaftNode;
  readonly #signal: AbortSignal;

  constructor(member: Member, context: MemberContext, node: RaftNode, signal: AbortSignal) {
    this.#member = member;
    this.#context = context;
    this.#node = node;
    this.#signal = signal;
  }

  async run(force: boolean): Promise<void> {
    const { replica, history, storage, driver } = this.#node;
    if (!replica.canTransferState) throw failed("no-snapshot");
    await this.#until(() => history.replayCheck?.isReading !== true);
    if (history.replayCheck?.hasMismatch === true && !force) throw failed("history-changed");
    // A segment is deleted only as a whole, so no entry after the snapshot may share one with an old command. A
    // follower may not have written those yet.
    await driver.written();
    await storage.startSegment?.();
    await this.#dropLogUpTo(await this.#takeSnapshot(driver.raft.last.index));
    await storage.deleteObsoleteFiles?.();
  }

  /** @returns the index of a stored snapshot that includes the entry `from` */
  async #takeSnapshot(from: Index): Promise<Index> {
    const { history, driver } = this.#node;
    const { snapshotter } = history.snapshots;
    const earlier = snapshotter.lastFailure;
    const stored = (): Index => driver.raft.snapshot?.index ?? 0;
    await this.#until(() => {
      // A new leader may have truncated uncommitted entries.
      const index = Math.min(from, driver.raft.last.index);
      if (stored() >= index) return true;
      if (snapshotter.lastFailure !== earlier) throw failed("snapshot-failed", snapshotter.lastFailure?.cause);
      if (snapshotter.hurry()) history.wantSnapshot(index);
      return false;
    });
    return stored();
  }

  async #dropLogUpTo(snapshot: Index): Promise<void> {
    const { history, driver, storage } = this.#node;
    const { clock } = this.#context.env;
    const endMs = clock.monotonicMs() + FOLLOWER_WAIT_MS;
    await this.#until(
      () => !history.snapshots.snapshotter.compactor.isNeeded(snapshot) || clock.monotonicMs() >= endMs,
    );
    driver.compact(snapshot, snapshot);
    await this.#until(() => storage.available.start >= snapshot);
    // The store shows the driver's change before it is durable, and this call waits behind it.
    await storage.prunePrefix(snapshot);
  }

  /** Polls, because most of these steps end without an event. */
  async #until(isMet: () => boolean): Promise<void> {
    const member = this.#member;
    for (;;) {
      this.#signal.throwIfAborted();
      if (member.failure !== undefined) throw member.failure;
      if (member.raftNode !== this.#node) throw offline(member, "this member has replaced its store meanwhile");
      if (isMet()) return;
      await this.#context.scope.sleep(TICK_MS);
    }
  }
}

function failed(reason: CompactionFailure, cause?: unknown): MosaikError {
  return mosaikError("compaction-failed", MESSAGES[reason], { details: { reason }, cause });
}

function offline({ state }: Member, reason: string): MosaikError {
  return mosaikError("group-offline", `the log was not compacted: ${reason}`, {
    outcome: "not-applied",
    details: { state },
    hidden: { rejected: [] },
  });
}
