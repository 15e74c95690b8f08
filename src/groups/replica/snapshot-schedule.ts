import { type Clock, LIMITS } from "../../env/index.ts";
import type { Entry, Index } from "../../raft/index.ts";
import type { Storage } from "../../storage/index.ts";
import { FROZEN_LOG_BYTES_MAX, type StateFile } from "../machine/state-file.ts";
import { ENTRY_OVERHEAD_BYTES } from "./log-pins.ts";
import type { Replica } from "./replica.ts";

/** The default of `snapshotEveryEntries`. */
const EVERY_ENTRIES = 16_384;
/**
 * The default for a state with a file, whose copy is expensive. The overhead of so many entries equals the bound in
 * bytes, so that bound comes first.
 */
const FILE_EVERY_ENTRIES = LIMITS.snapshotEveryBytesMax / ENTRY_OVERHEAD_BYTES;
/**
 * The snapshot of a large state waits until the log has grown by about this share of the last one, so the cost per
 * write does not grow with the state.
 */
const LOG_SHARE = 0.5;
/** While entries are applied, the size of the log is checked each time it has grown by this much. */
const STEP_BYTES = 1024 * 1024;
/** On a disk that is running short, a snapshot must free at least this share of its size. */
const SHORT_LOG_SHARE = 0.25;
/** The log leaves this much to a file, because it cannot be compacted unless the file can be flushed. */
const FILE_SPARE_BYTES_MIN = 24 * 1024 * 1024;
/**
 * Writes wait once the log for a file's copy takes this share of its limit, or of the disk space. The rest is for the
 * log up to the next snapshot.
 */
const PINNED_SHARE_MAX = 0.75;
/** The delay before a failed snapshot is repeated. It doubles with each further failure. */
const RETRY_US = { min: 1_000_000, max: 60_000_000 } as const;

/** `short`: more log would leave too little space for a snapshot. `full`: the disk is rejecting entries. */
export type DiskSpace = "ample" | "short" | "full";

export interface SnapshotScheduleOptions {
  readonly env: { readonly clock: Pick<Clock, "monotonicUs"> };
  readonly storage: Pick<Storage, "snapshot" | "spareBytes">;
  readonly replica: Pick<Replica, "stateBytes">;
  /** The log follows its size, but a snapshot needs no disk space for it. */
  readonly file?: Pick<StateFile, "bytes"> | undefined;
  /** Undefined for the default, which depends on the size of the state. */
  readonly everyEntries: number | undefined;
  readonly isDiskFull: () => boolean;
}

/**
 * Decides how much log there is between snapshots, and before the last one. Regular snapshots depend only on the log
 * and the size of the state, so members usually take the same ones. A member that had to skip one, or whose disk is
 * running short, takes an additional one (`isOverdue`).
 */
export class SnapshotSchedule {
  readonly everyEntries: number;
  readonly #options: SnapshotScheduleOptions;
  /** The data of the entries since the last full interval or batch. */
  #bytes = 0;
  /** The batches of `snapshotEveryBytesMax` since the last full interval. */
  #batches = 0;
  /** The data of the entries since the last snapshot, which may still be in flight. */
  #unsavedBytes = 0;
  /** The data of the entries that only the snapshot in flight covers. */
  #savingBytes = 0;
  #retry = { delayUs: 0, atUs: 0 };

  constructor(options: SnapshotScheduleOptions) {
    this.#options = options;
    this.everyEntries = options.everyEntries ?? (options.file === undefined ? EVERY_ENTRIES : FILE_EVERY_ENTRIES);
  }

  /**
   * The data between snapshots. It is a power of two, so members that disagree about the size of the state still have
   * snapshots in common.
   */
  get everyBytes(): number {
    const size = this.#scaleBytes;
    let bytes: number = LIMITS.snapshotEveryBytesMin;
    while (bytes < size) bytes *= 2;
    return bytes;
  }

  /** The data that is kept before a snapshot. For a member that lacks more, the snapshot is the smaller download. */
  get keptBytes(): number {
    return Math.max(LIMITS.snapshotEveryBytesMin / 2, this.#scaleBytes);
  }

  /** The most log that is kept for members that are catching up. */
  get pinnedBytesMax(): number {
    const { file, storage } = this.#options;
    const duringTransfer = file === undefined ? 2 * (storage.snapshot?.bytes ?? 0) : FROZEN_LOG_BYTES_MAX;
    return Math.max(LIMITS.pinnedLogBytesMin, this.everyBytes) + duringTransfer;
  }

  /** True if writes should wait while this much log is kept for the copy of a file. */
  isNearPinLimit(bytes: number): boolean {
    const { file, storage } = this.#options;
    const limit = Math.min(this.pinnedBytesMax, bytes + (storage.spareBytes ?? Number.POSITIVE_INFINITY));
    return file !== undefined && bytes > PINNED_SHARE_MAX * limit;
  }

  get diskSpace(): DiskSpace {
    if (this.#options.isDiskFull()) return "full";
    const { spareBytes } = this.#options.storage;
    if (spareBytes === undefined) return "ample";
    // The log may grow to twice the size of a file, and must not take the space of the file's writes.
    if (this.#options.file !== undefined)
      return spareBytes < FILE_SPARE_BYTES_MIN + 2 * this.#scaleBytes ? "short" : "ample";
    // A state that does not report its size may have grown by all entries since the last snapshot.
    const growthBytes = this.#options.replica.stateBytes > 0 ? 0 : this.#unsavedBytes + this.#savingBytes;
    return spareBytes < 2 * (this.#stateBytes + STEP_BYTES) + growthBytes ? "short" : "ample";
  }

  /** The log is too long to wait for the next regular snapshot. */
  get isOverdue(): boolean {
    if (this.#unsavedBytes === 0 || this.#options.env.clock.monotonicUs() < this.#retry.atUs) return false;
    const { diskSpace, everyBytes } = this;
    if (diskSpace === "full") return true;
    if (diskSpace === "short") return this.#unsavedBytes >= Math.max(STEP_BYTES, SHORT_LOG_SHARE * this.#stateBytes);
    return everyBytes < LIMITS.snapshotEveryBytesMax && this.#unsavedBytes >= everyBytes;
  }

  /**
   * Counts an applied entry. The regular counts do not depend on the snapshots that this member takes, so that they
   * match those of the other members.
   *
   * @returns true if a snapshot is due after it
   */
  count({ index, data }: Entry): boolean {
    const before = this.#bytes;
    this.#bytes += data.length;
    this.#unsavedBytes += data.length;
    if (this.#endsInterval(index)) {
      this.#bytes = 0;
      this.#batches = 0;
      return true;
    }
    if (!crosses(before, this.#bytes, STEP_BYTES)) return false;
    if (this.#bytes < LIMITS.snapshotEveryBytesMax)
      return crosses(before, this.#bytes, this.everyBytes) || this.isOverdue;
    this.#bytes = 0;
    return ++this.#batches % this.#intervalFactor(LIMITS.snapshotEveryBytesMax) === 0 || this.isOverdue;
  }

  /**
   * True if `count` may return true at this index.
   *
   * @param moreBytes - the size of the entries up to it that are not counted yet
   */
  mayBeDue(index: Index, moreBytes: number): boolean {
    return index % this.everyEntries === 0 || crosses(this.#bytes, this.#bytes + moreBytes, STEP_BYTES);
  }

  /** A snapshot of all counted entries has started. */
  onStarted(): void {
    this.#savingBytes = this.#unsavedBytes;
    this.#unsavedBytes = 0;
  }

  /** Called once after each `onStarted`. */
  onEnded(isSaved: boolean): void {
    if (!isSaved) this.#unsavedBytes += this.#savingBytes;
    this.#savingBytes = 0;
    const delayUs = isSaved ? 0 : Math.min(RETRY_US.max, Math.max(RETRY_US.min, 2 * this.#retry.delayUs));
    this.#retry = { delayUs, atUs: this.#options.env.clock.monotonicUs() + delayUs };
  }

  /** The state was replaced. */
  reset(): void {
    this.#bytes = 0;
    this.#batches = 0;
    this.#unsavedBytes = 0;
    this.#savingBytes = 0;
  }

  /**
   * The memory of collections also reflects the cost of encoding many small entries. Other state machines have only
   * their last snapshot.
   */
  get #stateBytes(): number {
    return Math.max(this.#options.replica.stateBytes, this.#options.storage.snapshot?.bytes ?? 0);
  }

  /** The size that the log follows. */
  get #scaleBytes(): number {
    const max = LIMITS.snapshotEveryBytesMax;
    return this.#options.everyEntries === undefined
      ? Math.min(max, this.#options.file?.bytes ?? this.#stateBytes)
      : max;
  }

  #endsInterval(index: Index): boolean {
    const every = this.everyEntries;
    return index % every === 0 && (index / every) % this.#intervalFactor(every * ENTRY_OVERHEAD_BYTES) === 0;
  }

  /**
   * How many stretches of log of this size lie between snapshots. It is a power of two, so members whose last snapshots
   * differ meet again.
   */
  #intervalFactor(logBytes: number): number {
    const { everyEntries, storage } = this.#options;
    if (everyEntries !== undefined) return 1;
    const wantedBytes = LOG_SHARE * (storage.snapshot?.bytes ?? 0);
    let stride = 1;
    while (1.5 * stride * logBytes < wantedBytes) stride *= 2;
    return stride;
  }
}

/** True if a multiple of `step` is above `from`, and at most `to`. */
function crosses(from: number, to: number, step: number): boolean {
  return Math.floor(from / step) < Math.floor(to / step);
}
