import type { Env, GroupProblems, MosaikError, Timer } from "../../env/index.ts";
import { type JoinedMember, peerOf } from "../../groups/index.ts";
import type { PeerId } from "../../identity/index.ts";
import {
  CollectionsState,
  cacheBytesMax,
  hasRoom,
  type MemoryLimit,
  noRoom,
  type Operation,
  setBound,
} from "../state/index.ts";
import { backlogBytesMax } from "../state/queue/index.ts";
import { describeLargest } from "./largest-collections.ts";

/**
 * A voter may be replaced briefly, as in a deploy, so its limit still applies for this long after it loses its vote.
 */
const FORGET_AFTER_MS = 60_000;
/** A command that failed is tried again after this time. */
const AGAIN_AFTER_MS = 2_000;
/** The group is nearly full once its usage reaches `from`, and until it drops below `until`. */
const NEARLY_FULL = { from: 0.9, until: 0.8 } as const;

export interface MemoryLimitsOptions {
  readonly env: Env;
  readonly group: string;
  readonly room: MemoryLimit;
  readonly member: Pick<JoinedMember["member"], "conditions" | "isLeader" | "isOnline" | "peek" | "raftNode">;
  readonly problems: Pick<GroupProblems, "begin" | "end">;
  readonly describe: (peer: PeerId) => string;
  readonly send: (operations: readonly Operation[]) => Promise<unknown>;
  /** Stops this member because it holds more than its limit. */
  readonly end: (cause: MosaikError) => void;
}

/**
 * Keeps the memory of a group's collections within what its voters allow.
 *
 * Each voter reports its `maxBytes`. The smallest applies, and the group rejects writes that would exceed it. A
 * non-voter's limit does not count: that member stops if its limit is lower than the voters' and the collections
 * outgrow it.
 *
 * A member that restarts with `maxBytes` below the group's current size also stops. It loads no data, and the other
 * members continue.
 *
 * Overwritten and deleted entries stay in memory while a snapshot that includes them is being written, so collections
 * may take twice `maxBytes`. Without a `dataDir`, they stay on the heap until the next snapshot, and may take three
 * times that while one is being taken. Collections take one early when they have shrunk by half, and by at least 8 MiB.
 *
 * The count adds 170 bytes per entry, 60 per list item, 160 per priority queue item, 860 per held lock, and 260 to 760
 * per collection. A large map of small entries without TTLs may take only half of what is counted.
 */
export class MemoryLimits {
  readonly #options: MemoryLimitsOptions;
  /** Former voters that reported a limit, and when each lost its vote. */
  readonly #formerUs = new Map<PeerId, number>();
  #isSending = false;
  #sendAgainUs = 0;
  #isFull = false;
  #isEnding = false;
  #isStopped = false;
  #timer: Timer | undefined;
  readonly #stopListening: () => void;

  constructor(options: MemoryLimitsOptions) {
    this.#options = options;
    this.#stopListening = options.member.conditions.listen(() => this.#syncLimits());
  }

  /** The memory that the collections use on this replica. */
  get bytes(): number {
    return this.state?.bytes ?? 0;
  }

  /** Their memory limit. */
  get bytesMax(): number {
    return Math.min(this.state?.bytesMax ?? Number.POSITIVE_INFINITY, this.#options.room.bytesMax);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#stopListening();
    this.#options.problems.end("group-full", "");
  }

  /** The state of the replica. Undefined while there is none that may be read. */
  get state(): CollectionsState | undefined {
    const state = this.#options.member.peek("state");
    return state instanceof CollectionsState ? state : undefined;
  }

  /** Looks again soon, because a hibernating group reports no changes. */
  #scheduleRefresh(): void {
    if (this.#isStopped) return;
    this.#timer ??= this.#options.env.after(AGAIN_AFTER_MS, () => {
      this.#timer = undefined;
      this.#syncLimits();
    });
  }

  /** Called after each change, and repeatedly while something is due later. */
  #syncLimits(): void {
    const { member, room } = this.#options;
    const state = this.state;
    if (state === undefined || !member.isOnline || this.#isEnding) return;
    const reported = state.bounds.get(room.peer);
    if (reported !== room.bytesMax) this.#publishLimitOrStop(state, reported);
    if (member.isLeader) this.#removeStaleLimits(state);
    this.#reportFull(state);
  }

  #publishLimitOrStop({ bytes, bytesMax }: CollectionsState, reported: number | undefined): void {
    const { env, room, end } = this.#options;
    const isVoter = this.#voters.includes(room.peer);
    // An initial member may have commands in its new group before it reports its limit.
    const isNew = isVoter && reported === undefined;
    if (!isNew && !hasRoom(room, bytesMax, bytes)) {
      this.#isEnding = true;
      env.after(0, () => end(noRoom(room, bytes)));
    } else if (isVoter) this.#sendLimitChanges([setBound(room.peer, room.bytesMax)]);
  }

  /** Removes the bounds of peers that lost their votes. */
  #removeStaleLimits({ bounds }: CollectionsState): void {
    if (bounds.size <= this.#voters.length && this.#formerUs.size === 0) return;
    const voters = this.#voters;
    const nowUs = this.#nowUs;
    for (const peer of this.#formerUs.keys()) {
      if (voters.includes(peer) || !bounds.has(peer)) this.#formerUs.delete(peer);
    }
    const former = [...bounds.keys()].filter((peer) => !voters.includes(peer));
    for (const peer of former) if (!this.#formerUs.has(peer)) this.#formerUs.set(peer, nowUs);
    const gone = former.filter((peer) => nowUs - (this.#formerUs.get(peer) ?? nowUs) >= FORGET_AFTER_MS * 1_000);
    if (gone.length > 0) this.#sendLimitChanges(gone.map((peer) => setBound(peer, undefined)));
    if (former.length > 0) this.#scheduleRefresh();
  }

  #reportFull(state: CollectionsState): void {
    const { bounds, bytes, bytesMax, hasRefusedCache } = state;
    const { problems, group, describe } = this.#options;
    const hasQueues = state.queues.size > 0;
    const limitBytes = hasQueues
      ? backlogBytesMax(bytesMax) + state.finishedJobBytes
      : hasRefusedCache
        ? cacheBytesMax(bytesMax)
        : bytesMax;
    // Cache entries give way to queues.
    const usedBytes = hasQueues ? state.keptBytes : bytes;
    const isFull = usedBytes >= limitBytes * (this.#isFull ? NEARLY_FULL.until : NEARLY_FULL.from);
    if (!isFull) state.hasRefusedCache = false;
    if (!isFull && !this.#isFull) return;
    this.#isFull = isFull;
    if (!isFull) return problems.end("group-full", "");
    const [peer] = [...bounds].find(([, bound]) => bound === bytesMax) as [PeerId, number];
    const text = `the collections of group \`${group}\` use nearly all of the ${bytesMax} bytes that ${describe(peer)} allows`;
    const quarter =
      hasQueues || hasRefusedCache ? `, of which ${hasQueues ? "job queues" : "caches"} leave a quarter free` : "";
    const largest = describeLargest(state, this.#nowUs / 1_000);
    problems.begin(
      "group-full",
      "",
      `${text}${quarter}: delete some data, or raise \`maxBytes\` on that node if it has enough memory${largest}`,
    );
  }

  #sendLimitChanges(operations: readonly Operation[]): void {
    if (this.#isSending) return;
    if (this.#nowUs < this.#sendAgainUs) return this.#scheduleRefresh();
    this.#isSending = true;
    const proceed = (): void => {
      this.#isSending = false;
    };
    this.#options.send(operations).then(proceed, () => {
      this.#sendAgainUs = this.#nowUs + AGAIN_AFTER_MS * 1_000;
      proceed();
      this.#scheduleRefresh();
    });
  }

  get #voters(): readonly PeerId[] {
    return (this.#options.member.raftNode?.voters ?? []).map(peerOf);
  }

  get #nowUs(): number {
    return this.#options.env.clock.monotonicUs();
  }
}
