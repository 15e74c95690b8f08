import { type Env, LIMITS, type MosaikError, queueMicrotask } from "../../env/index.ts";
import type { Entry } from "../../raft/index.ts";
import { snapshotName } from "./file-names.ts";
import type { FileRemover } from "./file-remover.ts";
import { type FileSystem, isNoRoom } from "./file-system.ts";
import { recordBytesMax, type StoreMetadata } from "./record-codec.ts";
import type { LogEnd, SegmentLog } from "./segment-log.ts";
import { FRAME_OVERHEAD_BYTES, type SegmentWritePlanner, type WriteDecision } from "./segment-write-planner.ts";
import type { PlannedChange, StoreView } from "./store-view.ts";
import { refusal, storageError } from "./translate-errors.ts";

/** The pause between attempts to allocate space on a full disk. */
const ROOM_RETRY_MS = 1_000;

/** A write that waits for disk space. */
interface Request {
  readonly plan: () => PlannedChange;
  readonly resolve: () => void;
  readonly reject: (cause: unknown) => void;
}
/** An admitted write: it is visible, but not durable yet. */
interface Change extends Pick<PlannedChange, "records" | "obsolete"> {
  readonly request: Request;
  /** The largest size that it can have. */
  readonly cost: number;
  readonly rotateBefore: boolean;
  readonly metadataBefore: StoreMetadata;
  readonly neededFrom: number | undefined;
}

/** The acknowledged state of a store. */
export interface DurableState {
  readonly metadata: StoreMetadata;
  readonly end: LogEnd;
}

/**
 * True if a segment of this size would take space that a snapshot needs.
 *
 * @param isFreeing - `freeBytes` is about to grow
 */
type IsReserved = (bytes: number, freeBytes: number, isFreeing: boolean) => boolean;

/** The parts of a store that writes use. */
export interface WriteParts {
  readonly env: Env;
  readonly files: FileSystem;
  readonly folder: string;
  readonly remover: FileRemover;
  readonly log: SegmentLog;
  readonly segmentSpace: SegmentWritePlanner;
  readonly view: StoreView;
  /** The free disk space when an existing store was opened. */
  readonly freeBytes?: number | undefined;
  /** Rejects if a file of the store is not under its path any more. */
  readonly confirmPlaces: () => Promise<void>;
}

/**
 * Admits writes, and makes them durable in their order.
 *
 * A write waits until there is disk space for it. It is then admitted, which makes it visible, and waits for the
 * disk. A single loop puts all queued writes into one frame, writes and syncs it, and only then takes those that
 * arrived meanwhile.
 */
export class WriteQueue {
  readonly #options: WriteParts;
  readonly #log: SegmentLog;
  readonly #segmentSpace: SegmentWritePlanner;
  readonly #view: StoreView;
  readonly #isReserved: IsReserved;
  /** Writes that wait for disk space. */
  #waiting: Request[] = [];
  /** Admitted writes that wait for the disk. */
  #queue: Change[] = [];
  /** Writes that the disk is working on. */
  #batch: readonly Change[] = [];
  #isRunning = false;
  #isPreparing = false;
  #deletions = 0;
  #fullAtUs = 0;
  /** The error from the last attempt to create a segment. */
  #fullCause: unknown;
  #failure: MosaikError<"storage-failed" | "storage-full"> | undefined;
  /** The acknowledged state at the time of the failure. */
  #durable: DurableState | undefined;
  #whenIdle: (() => void)[] = [];

  /** See `Storage.spareBytes`. Measured before each new segment. */
  spareBytes: number | undefined;

  constructor(parts: WriteParts, isReserved: IsReserved) {
    this.#options = parts;
    this.#isReserved = isReserved;
    this.spareBytes = parts.freeBytes;
    this.#log = parts.log;
    this.#segmentSpace = parts.segmentSpace;
    this.#view = parts.view;
  }

  /**
   * Set permanently after a failed write. `storage-full` means that the operating system rejected it, so the store may
   * be reopened.
   */
  get failure(): MosaikError<"storage-failed" | "storage-full"> | undefined {
    return this.#failure;
  }

  /** The acknowledged state; after a failure, that at the time of the failure. */
  get durable(): DurableState {
    const firstUndone = this.#batch[0] ?? this.#queue[0];
    return this.#durable ?? { metadata: firstUndone?.metadataBefore ?? this.#view.metadata, end: this.#log.end };
  }

  /**
   * True while disk space is about to be freed: the log is not pruned up to the snapshot yet, or a deletion is pending.
   */
  get isFreeingSpace(): boolean {
    const { boundary, snapshot } = this.#view.metadata;
    if (this.#options.remover.isBusy || boundary.index < (snapshot?.index ?? 0)) return true;
    const deletes = ({ neededFrom, obsolete }: Change): boolean => neededFrom !== undefined || obsolete !== undefined;
    return this.#batch.some(deletes) || this.#queue.some(deletes);
  }

  /**
   * Resolves when the write is durable. `plan` runs once all earlier writes are admitted, and may run more than once.
   */
  async request(plan: () => PlannedChange): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    await new Promise<void>((resolve, reject) => {
      this.#waiting.push({ plan, resolve, reject });
      if (this.#waiting.length === 1) this.#admitWaitingWrites();
    });
  }

  /**
   * Fails all writes in flight and all later ones, because a disk cannot be trusted after a failure. `storage-failed`
   * is final; otherwise the latest cause is kept.
   */
  fail(cause: unknown): MosaikError<"storage-failed" | "storage-full"> {
    if (this.#failure?.code === "storage-failed") return this.#failure;
    const failure = storageError(cause, this.#options.folder);
    this.#durable = this.durable;
    this.#failure = failure;
    for (const { request } of [...this.#batch, ...this.#queue.splice(0)]) request.reject(failure);
    for (const { reject } of this.#waiting.splice(0)) reject(failure);
    return failure;
  }

  /**
   * Resolves when no write or deletion is in flight, so that the folder may be read again, moved, or used by another
   * store.
   */
  async idle(): Promise<void> {
    if (!this.#isIdle) await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
  }

  // ── Admission ──

  /** Admits writes in order while there is space. */
  #admitWaitingWrites(): void {
    for (;;) {
      const [request] = this.#waiting;
      if (request === undefined) break;
      const planned = this.#tryPlanWrite(request);
      if (planned === undefined) continue;
      const cost = costOf(planned);
      const verdict = this.#admit(planned, cost);
      if (verdict === "wait") {
        if (!this.#segmentSpace.isNextInUse) this.#prepareNextSegment(cost);
        break;
      }
      // Space may have been freed, so try again before rejecting the write.
      if (verdict === "refuse" && this.#isRetryDue) {
        this.#prepareNextSegment(cost);
        break;
      }
      this.#waiting.shift();
      if (verdict === "refuse") {
        request.reject(refusal(this.#fullCause, this.#options.folder));
        continue;
      }
      const metadataBefore = this.#view.metadata;
      const neededFrom = this.#view.apply(planned, this.#log.sequence);
      const { records, obsolete } = planned;
      this.#queue.push({
        records,
        obsolete,
        request,
        cost,
        metadataBefore,
        neededFrom,
        rotateBefore: verdict === "next",
      });
    }
    if (this.#segmentSpace.wantsNext) this.#prepareNextSegment(0);
    this.#scheduleWriteLoop();
  }

  #admit({ records, startsSegment }: PlannedChange, cost: number): WriteDecision {
    if (startsSegment === true) return this.#segmentSpace.admitRotation();
    const hasEntries = records.some(({ type }) => type === "entries");
    return cost === 0 ? "here" : this.#segmentSpace.admit(cost, hasEntries);
  }

  /** Returns undefined if the write is invalid, which is a bug of its caller. The caller's promise is rejected then. */
  #tryPlanWrite(request: Request): PlannedChange | undefined {
    try {
      const planned = request.plan();
      if (costOf(planned) > LIMITS.storageWriteBytesMax)
        throw new RangeError("a write exceeds the maximum record size");
      return planned;
    } catch (cause) {
      this.#waiting.shift();
      request.reject(cause);
      return undefined;
    }
  }

  #prepareNextSegment(cost: number): void {
    if (this.#isPreparing || this.#failure !== undefined) return;
    this.#isPreparing = true;
    this.#segmentSpace.forgetNext();
    this.#allocateSegment(cost)
      .catch((cause: unknown) => this.fail(cause))
      .finally(() => {
        this.#isPreparing = false;
        this.#admitWaitingWrites();
        this.#notifyIdle();
      });
  }

  async #allocateSegment(cost: number): Promise<void> {
    const { env, files, folder } = this.#options;
    const wasFreeing = this.isFreeingSpace;
    const free = await files.freeBytes(folder);
    const bytes = this.#segmentSpace.nextBytes(cost, this.#view.keptBytes, free);
    const isReserved = free !== undefined && this.#isReserved(bytes, free, wasFreeing || this.isFreeingSpace);
    const refused = isReserved ? reservedError(folder) : await this.#log.prepareNext(bytes);
    if (refused === undefined) this.#segmentSpace.onNextReady(bytes);
    else this.#fullAtUs = env.clock.monotonicUs();
    this.#fullCause = refused;
    this.#segmentSpace.isFull = refused !== undefined;
    this.spareBytes = isNoRoom(refused) ? 0 : free && Math.max(0, free - 2 * bytes);
  }

  get #isRetryDue(): boolean {
    return this.#options.env.clock.monotonicUs() - this.#fullAtUs >= ROOM_RETRY_MS * 1_000;
  }

  // ── Writing ──

  /** Starts in a microtask, so that writes from the same tick share a frame. */
  #scheduleWriteLoop(): void {
    if (this.#isRunning || this.#queue.length === 0 || this.#failure !== undefined) return;
    this.#isRunning = true;
    queueMicrotask(() => {
      this.#runWriteLoop()
        .catch((cause: unknown) => this.fail(cause))
        .finally(() => {
          this.#isRunning = false;
          this.#scheduleWriteLoop();
          this.#notifyIdle();
        });
    });
  }

  async #runWriteLoop(): Promise<void> {
    while (this.#queue.length > 0 && this.#failure === undefined) {
      const [first] = this.#queue;
      if (first?.rotateBefore) {
        await this.#log.rotate(first.metadataBefore);
        this.#segmentSpace.onRotated(this.#log.position);
        // Compaction could not delete the previous segment while that was the tail.
        const { boundary, last } = first.metadataBefore;
        if (boundary.index === last.index) this.#trackDeletion(this.#log.dropBefore(this.#log.sequence));
        this.#admitWaitingWrites();
      }
      const batch = this.#takeBatch();
      this.#batch = batch;
      await this.#writeBatch(batch);
      this.#batch = [];
      for (const { request } of batch) request.resolve();
      this.#deleteObsoleteFiles(batch);
    }
  }

  /** Takes the waiting writes for the same segment, up to a size. */
  #takeBatch(): readonly Change[] {
    let count = 0;
    let bytes = 0;
    for (const change of this.#queue) {
      if (count > 0 && (change.rotateBefore || bytes + change.cost > LIMITS.storageBatchBytesMax)) break;
      bytes += change.cost;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  async #writeBatch(batch: readonly Change[]): Promise<void> {
    const records = batch.flatMap((change) => change.records);
    if (records.length === 0) return this.#options.confirmPlaces();
    const placed: { entry: Entry; position: number }[] = [];
    const bytes = await this.#log.append(records, (entry, position) => placed.push({ entry, position }));
    this.#segmentSpace.onWritten(
      batch.reduce((sum, { cost }) => sum + cost, 0),
      bytes,
    );
    for (const { entry, position } of placed) this.#view.place(entry, this.#log.sequence, position);
  }

  /**
   * Deletes segments and snapshots that the durable state does not need. That can take seconds, so later writes do not
   * wait for it.
   */
  #deleteObsoleteFiles(batch: readonly Change[]): void {
    for (const { neededFrom, obsolete } of batch) {
      if (neededFrom !== undefined) this.#trackDeletion(this.#log.dropBefore(neededFrom));
      if (obsolete === undefined) continue;
      this.#trackDeletion(this.#options.remover.remove(`${this.#options.folder}/${snapshotName(obsolete.id)}`));
    }
  }

  #trackDeletion(deletion: Promise<boolean>): void {
    this.#deletions++;
    deletion
      .then(
        (hasFreed) => {
          if (hasFreed && this.#segmentSpace.isFull) this.#prepareNextSegment(0);
        },
        (cause: unknown) => this.fail(cause),
      )
      .finally(() => {
        this.#deletions--;
        this.#notifyIdle();
      });
  }

  #notifyIdle(): void {
    if (this.#isIdle) for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  get #isIdle(): boolean {
    const isQuiet = !this.#isRunning && !this.#isPreparing && this.#deletions === 0;
    return isQuiet && (this.#failure !== undefined || (this.#queue.length === 0 && this.#waiting.length === 0));
  }
}

function reservedError(path: string): Error {
  return Object.assign(new Error(`ENOSPC: a snapshot needs the remaining space, '${path}'`), { code: "ENOSPC", path });
}

/** The largest size that the write can have, or 0 if it has no effect. */
function costOf({ records }: PlannedChange): number {
  return records.reduce((sum, record) => sum + recordBytesMax(record), records.length > 0 ? FRAME_OVERHEAD_BYTES : 0);
}
