import { LIMITS, type Logger } from "../../env/index.ts";
import type { Index, Raft } from "../../raft/index.ts";
import { applyPins, ENTRY_OVERHEAD_BYTES, type LogPin } from "./log-pins.ts";
import type { SnapshotSchedule } from "./snapshot-schedule.ts";

export interface LogCompactorOptions {
  readonly raft: Pick<Raft, "base" | "entry" | "snapshot">;
  readonly logger: Logger;
  /** The name of the group. */
  readonly name: string;
  /** The snapshots that other members are fetching. The log after them is kept, up to a limit. */
  readonly pins: () => readonly LogPin[];
  /** The last index of each member that gets its entries from this one. */
  readonly followers: () => readonly Index[];
  /** True if a connected member reports that it lacks this entry. */
  readonly isMissed: (index: Index) => boolean;
  /** This snapshot is durable, and the log up to `upTo` is no longer needed. */
  readonly compact: (snapshot: Index, upTo: Index) => void;
}

/**
 * Decides how much of the log before a snapshot is kept: a tail for members that were briefly disconnected, and what
 * followers and transfers still need. A disk that is running short gives up the tail, and a full one everything.
 */
export class LogCompactor {
  readonly #options: LogCompactorOptions;
  readonly #schedule: SnapshotSchedule;
  /** The result of `#tailStart`, which is too slow for every tick. */
  #tail: { readonly snapshot: Index; readonly start: Index } | undefined;
  #pinned = { index: 0, snapshot: 0, bytes: 0 };

  constructor(options: LogCompactorOptions, schedule: SnapshotSchedule) {
    this.#options = options;
    this.#schedule = schedule;
  }

  /** Compacts the log after a new snapshot. */
  onSaved(snapshot: Index): void {
    const { raft, pins, followers, compact } = this.#options;
    if (this.#schedule.diskSpace === "full") return compact(snapshot, snapshot);
    // A follower that installs a snapshot loses the results of its calls, so a slow one may extend the tail.
    const earliest = this.#startOf(snapshot, LIMITS.snapshotEveryBytesMax);
    const slow = followers().flatMap((index) => (index >= earliest ? [{ index }] : []));
    const transfers = pins();
    const { upTo, exceeded } = applyPins(raft, {
      upTo: this.#tailStart(snapshot),
      pins: [...transfers, ...slow],
      bytesMax: this.#schedule.pinnedBytesMax,
    });
    // A pin outlasts its transfer by some seconds.
    for (const pin of exceeded) if (transfers.includes(pin) && this.#options.isMissed(upTo)) this.#warnOf(pin);
    compact(snapshot, upTo);
  }

  /**
   * Compacts the log without a new snapshot: once no member needs the rest, when the disk runs short, or after a start
   * with a longer tail.
   */
  tick(): void {
    const { raft, compact } = this.#options;
    const snapshot = raft.snapshot?.index ?? 0;
    const base = raft.base.index;
    if (base >= snapshot) return;
    if (this.#schedule.diskSpace === "full") return compact(snapshot, snapshot);
    const upTo = this.#tailStart(snapshot);
    if (upTo > base && !this.isNeeded(upTo)) compact(snapshot, upTo);
  }

  /** True if a follower or a transfer can still use entries up to this index. */
  isNeeded(upTo: Index): boolean {
    const { raft, pins, followers } = this.#options;
    const needed = [...pins().map(({ index }) => index), ...followers()];
    return needed.some((index) => index >= raft.base.index && index < upTo);
  }

  /** True if the log between one of these indexes and the snapshot is still there, and near its limit. */
  isNearLimit(indexes: readonly Index[]): boolean {
    const { raft } = this.#options;
    const snapshot = raft.snapshot?.index ?? 0;
    const index = Math.min(snapshot, ...indexes.filter((one) => one >= raft.base.index));
    if (index !== this.#pinned.index || snapshot !== this.#pinned.snapshot) {
      let bytes = 0;
      for (let at = snapshot; at > index; at--) bytes += (raft.entry(at)?.data.length ?? 0) + ENTRY_OVERHEAD_BYTES;
      this.#pinned = { index, snapshot, bytes };
    }
    return this.#schedule.isNearPinLimit(this.#pinned.bytes);
  }

  #tailStart(snapshot: Index): Index {
    if (this.#schedule.diskSpace !== "ample") return snapshot;
    if (this.#tail?.snapshot !== snapshot)
      this.#tail = { snapshot, start: this.#startOf(snapshot, this.#schedule.keptBytes) };
    return this.#tail.start;
  }

  /**
   * The index after which the log has this much data up to the snapshot, or one interval of entries if that is less.
   */
  #startOf(snapshot: Index, bytesMax: number): Index {
    const { raft } = this.#options;
    const earliest = Math.max(raft.base.index, snapshot - this.#schedule.everyEntries);
    let start = snapshot;
    for (let bytes = 0; start > earliest && bytes < bytesMax; start--) bytes += raft.entry(start)?.data.length ?? 0;
    return start;
  }

  #warnOf(pin: LogPin): void {
    const message =
      "a member is catching up too slowly, so the log is no longer kept for it: check its disk and network";
    this.#options.logger.warn({ group: this.#options.name, ...pin }, message);
  }
}
