import { type Env, LIMITS, type Logger, MosaikError, type Scope, Slices } from "../../env/index.ts";
import type { Entry, Index, LogPosition, Raft } from "../../raft/index.ts";
import { MemoryStorage, type SnapshotPlace, type SnapshotWriter, type Storage } from "../../storage/index.ts";
import { encodeConfiguration } from "../log/entry-codec.ts";
import { applyPins, ENTRY_OVERHEAD_BYTES, type LogPin } from "./log-pins.ts";
import type { Replica } from "./replica.ts";
import { inChunks, SnapshotChunker } from "./snapshot-chunker.ts";
import { nextTurn } from "./time-slicing.ts";

/** The default of `snapshotEveryEntries`. */
const EVERY_ENTRIES = 16_384;
/** By default, a snapshot waits until the log has grown by about this share of the last one, so the cost per write does not grow with the state. */
const LOG_SHARE = 0.5;
/** The last snapshot holds on to deleted data, so it is replaced once the state has shrunk by half, and by at least this much. */
const SHRUNK_BYTES_MIN = 8 * 1024 * 1024;
/** If more bytes than this are waiting for the disk, the next slice of the state waits for them. */
const WAITING_BYTES_MAX = 4 * LIMITS.snapshotChunkBytes;
/** A state that blocks entries is encoded immediately, and up to this many bytes wait in memory for this member's turn. */
const BEFORE_TURN_BYTES_MAX = 64 * 1024 * 1024;
/** The pause between the slices of a turn. It leaves most of the CPU to commands, also to those of other members on the same host. */
const TURN_PAUSE_MS = 3;
/** The next snapshot is delayed by this multiple of the time that the last one blocked entries, or of its CPU time if it blocked none. */
const REST_FACTOR = 10;
/** The delay after `snapshot` threw or returned a value that cannot be encoded. Commands may have fixed the state by then. */
const RETRY_AFTER_US = 60_000_000;
/** The delay after the disk rejected a snapshot. */
const RETRY_WRITE_AFTER_US = 1_000_000;

/** Implemented by `SnapshotStagger`. */
export interface WritingTurns {
  /** True if a snapshot of about this size must wait for its turn. */
  isNeeded(bytes: number): boolean;
  /** Resolves when this member may write, when `isUrgent` returns true, or when the member closes. */
  begin(bytes: number, isUrgent: () => boolean): Promise<void>;
  end(): void;
}

/** A snapshot that is being taken. */
interface Build {
  isCancelled: boolean;
  /** It must neither wait nor pause any more, because a member needs it or memory is growing. */
  isUrgent: boolean;
  /** Resolves when this member's turn starts. Undefined if it needs none. */
  turn: Promise<void> | undefined;
}

export interface SnapshotterOptions {
  readonly turns?: WritingTurns;
  readonly env: Env;
  readonly scope: Scope;
  readonly storage: Storage;
  readonly replica: Replica;
  readonly raft: Raft;
  readonly logger: Logger;
  /** The name of the group. */
  readonly name: string;
  /** Undefined for the default, which also depends on the size of the state. */
  readonly everyEntries: number | undefined;
  /** True while no snapshot may be taken. */
  readonly keepsLog?: () => boolean;
  /** Resolves when all writes started so far are durable. A snapshot never goes further than the log on disk. */
  readonly written: () => Promise<void>;
  /**
   * Resolves when the log records all commands up to this index that failed. Until then the outcome of a command may change, and with it the state.
   */
  readonly settled: (index: Index) => Promise<void>;
  /** The snapshots that other members are fetching. The log after them is kept, up to a limit. */
  readonly pins: () => readonly LogPin[];
  /** The snapshot is durable, and the log up to `upTo` is no longer needed. */
  readonly onSaved: (snapshot: Index, upTo: Index) => void;
  readonly onFailure: (cause: unknown) => void;
}

/**
 * Takes snapshots of the replica, and compacts the log before them.
 * The timing depends only on the log and the size of the state, so members with the same settings usually have the same snapshots. The state is
 * read in slices to keep the event loop responsive. No entry is applied meanwhile, unless the state machine captures its state in one step. The bytes are
 * written to disk in the background, by one voter after the other.
 */
export class Snapshotter {
  readonly #o: SnapshotterOptions;
  readonly #everyEntries: number;
  /** The data of the entries since the last full interval or batch. */
  #bytes = 0;
  /** The batches of `snapshotEveryBytes` since the last full interval. */
  #batches = 0;
  /** `Replica.stateBytes` at the last snapshot. */
  #stateBytes: number;
  #isSaving = false;
  /** The last snapshot could not be encoded, so the log is kept. */
  #isRefused = false;
  /** Another member needs a snapshot of this index or a later one. */
  #wanted: Index | undefined;
  #restUntilUs = 0;
  #build: Build | undefined;

  constructor(options: SnapshotterOptions) {
    this.#o = options;
    this.#everyEntries = options.everyEntries ?? EVERY_ENTRIES;
    this.#stateBytes = options.replica.stateBytes;
  }

  /** Called for each applied entry. True if a snapshot must be taken after it. */
  isDue(entry: Entry): boolean {
    this.#bytes += entry.data.length;
    let isDue = this.#isRequestedAt(entry.index) || this.#hasStateShrunk;
    // The counts do not depend on whether this member takes the snapshot, so that its next one is at the same index as the other members'.
    if (this.#endsInterval(entry.index)) {
      this.#bytes = 0;
      this.#batches = 0;
      isDue = true;
    } else if (this.#bytes >= LIMITS.snapshotEveryBytes) {
      this.#bytes = 0;
      if (++this.#batches % this.#intervalFactor(LIMITS.snapshotEveryBytes) === 0) isDue = true;
    }
    // The log has grown by a whole interval meanwhile.
    if (isDue) this.#markUrgent();
    return isDue && this.#maySnapshot;
  }

  #markUrgent(): void {
    if (this.#build !== undefined) this.#build.isUrgent = true;
  }

  #endsInterval(index: Index): boolean {
    const every = this.#everyEntries;
    return index % every === 0 && (index / every) % this.#intervalFactor(every * ENTRY_OVERHEAD_BYTES) === 0;
  }

  /** How many stretches of log of this size lie between snapshots. It is a power of two, so members whose last snapshots differ meet again. */
  #intervalFactor(logBytes: number): number {
    const { everyEntries, storage } = this.#o;
    if (everyEntries !== undefined) return 1;
    const wantedBytes = LOG_SHARE * (storage.snapshot?.bytes ?? 0);
    let stride = 1;
    while (1.5 * stride * logBytes < wantedBytes) stride *= 2;
    return stride;
  }

  get #hasStateShrunk(): boolean {
    if (this.#stateBytes < SHRUNK_BYTES_MIN) return false;
    const { stateBytes } = this.#o.replica;
    return this.#stateBytes - stateBytes >= Math.max(stateBytes, SHRUNK_BYTES_MIN);
  }

  /** The state shrank while no snapshot could be taken, and now one can. */
  get isOverdue(): boolean {
    return this.#hasStateShrunk && this.#maySnapshot;
  }

  /** True if `isDue` may ask for a snapshot at this index. @param moreBytes - the size of the entries up to it that are not applied yet */
  mayBeDue(index: Index, moreBytes: number): boolean {
    if (this.#isRequestedAt(index)) return true;
    return index % this.#everyEntries === 0 || this.#bytes + moreBytes >= LIMITS.snapshotEveryBytes;
  }

  #isRequestedAt(index: Index): boolean {
    return this.#wanted !== undefined && index >= this.#wanted;
  }

  /**
   * Called when another member needs a snapshot of this index or a later one. True if it must be taken now. False if there is one, or if it comes
   * with a later entry.
   */
  want(index: Index): boolean {
    const { replica, storage } = this.#o;
    if ((storage.snapshot?.index ?? 0) >= index) return false;
    this.#wanted = index;
    this.#markUrgent();
    return replica.index >= index && this.#maySnapshot;
  }

  /** A snapshot is being taken, or one is needed but delayed or waiting for disk space. */
  get isPending(): boolean {
    return this.#isSaving || this.#wanted !== undefined || this.#hasStateShrunk;
  }

  get #maySnapshot(): boolean {
    if (this.#o.keepsLog?.() === true) return false;
    return !this.#isSaving && this.#o.replica.hasSnapshots && this.#nowUs() >= this.#restUntilUs;
  }

  /** Takes a snapshot. `resume` is called once entries may be applied again, possibly immediately. */
  take(entry: LogPosition, resume: () => void): void {
    const { replica } = this.#o;
    this.#stateBytes = replica.stateBytes;
    const pieces = replica.encodeSnapshot();
    if (pieces === undefined) return resume();
    const { index, term } = entry;
    const configuration = encodeConfiguration(replica.voters);
    const isWanted = this.#wanted !== undefined;
    const build: Build = { isCancelled: false, isUrgent: isWanted, turn: undefined };
    this.#build = build;
    this.#isSaving = true;
    this.#wanted = undefined;
    build.turn = this.#acquireWriteSlot(build);
    const create = (): Promise<SnapshotWriter> => this.#createWriter({ index, term, configuration }, pieces);
    const writer = build.turn?.then(create) ?? create();
    writer.catch(() => undefined);
    this.#o.scope.spawn(async () => {
      try {
        if (replica.capturesState && build.turn !== undefined) await build.turn;
        const isRead = await this.#writeStateToSnapshot(
          pieces,
          writer,
          build,
          replica.capturesState ? undefined : resume,
        );
        build.isUrgent ||= !isRead;
        if (isRead) await this.#o.settled(index);
        if (!isRead || build.isCancelled) await (await writer).discard();
        else await this.#saveAndCompactLog({ index, term, configuration }, await writer);
      } catch (cause) {
        build.isUrgent = true;
        this.#onFailed(cause);
        if (isWanted) this.#retryLater(index);
        await writer.then((opened) => opened.discard()).catch(() => undefined);
      } finally {
        this.#o.turns?.end();
        this.#isSaving = false;
        if (this.#build === build) this.#build = undefined;
      }
    });
    if (replica.capturesState) resume();
  }

  #acquireWriteSlot(build: Build): Promise<void> | undefined {
    const { turns, storage, replica } = this.#o;
    const bytes = Math.max(replica.stateBytes, storage.snapshot?.bytes ?? 0);
    // Only the writing to disk can wait if the state must be encoded immediately.
    if (!replica.capturesState && (storage instanceof MemoryStorage || bytes > BEFORE_TURN_BYTES_MAX)) return undefined;
    if (turns?.isNeeded(bytes) !== true) return undefined;
    return turns.begin(bytes, () => build.isUrgent || build.isCancelled);
  }

  /** A captured state shares its items with the live one, so a store in memory keeps the capture instead of a second, encoded copy. */
  #createWriter(place: SnapshotPlace, pieces: Iterable<Uint8Array>): Promise<SnapshotWriter> {
    const { storage, replica } = this.#o;
    const isDerived = storage instanceof MemoryStorage && replica.capturesState;
    return isDerived ? storage.createDerivedSnapshot(place, inChunks(pieces)) : storage.createSnapshot(place);
  }

  /** Called when the state was replaced. Drops the snapshot that is being taken, and does not call `resume`. */
  cancel(): void {
    if (this.#build !== undefined) this.#build.isCancelled = true;
    this.#build = undefined;
    this.#bytes = 0;
    this.#batches = 0;
    this.#stateBytes = this.#o.replica.stateBytes;
  }

  /**
   * Reads and writes the whole state.
   *
   * @param resume - called as soon as the state is read, even if that fails. Undefined if entries are applied meanwhile
   * @returns false if there is no snapshot
   */
  async #writeStateToSnapshot(
    pieces: Iterable<Uint8Array>,
    opening: Promise<SnapshotWriter>,
    build: Build,
    resume: (() => void) | undefined,
  ): Promise<boolean> {
    const out = new ChunkWriter(opening);
    const iterator = pieces[Symbol.iterator]();
    const startUs = this.#nowUs();
    const slices = new Slices(this.#o.env.clock);
    const waitingBytesMax =
      resume !== undefined && build.turn !== undefined ? BEFORE_TURN_BYTES_MAX : WAITING_BYTES_MAX;
    let workUs = 0;
    const pauseMs = (): number =>
      resume === undefined && build.turn !== undefined && !build.isUrgent ? TURN_PAUSE_MS : 0;
    const readSlice = (): boolean => {
      const sliceUs = this.#nowUs();
      const isLast = slices.run(() => out.addNext(iterator), pauseMs());
      workUs += this.#nowUs() - sliceUs;
      return isLast;
    };
    try {
      try {
        while (!readSlice()) {
          if (!(await nextTurn(this.#o.scope, pauseMs()))) return false;
          build.isUrgent ||= out.waitingBytes > BEFORE_TURN_BYTES_MAX;
          if (out.waitingBytes > waitingBytesMax) await out.flushed();
          if (build.isCancelled) return false;
        }
      } finally {
        // Runs the `finally` blocks of a `snapshot` generator that was not read to its end.
        iterator.return?.();
      }
    } catch (cause) {
      if (MosaikError.is(cause, "storage-full", "storage-failed", "closed")) throw cause;
      this.#onUnencodableState(cause);
      return false;
    } finally {
      this.#suspendSnapshotsFor(REST_FACTOR * (resume === undefined ? workUs : this.#nowUs() - startUs));
      if (!build.isCancelled) resume?.();
    }
    out.end();
    await out.flushed();
    return !build.isCancelled;
  }

  async #saveAndCompactLog(place: SnapshotPlace, writer: SnapshotWriter): Promise<void> {
    await this.#o.written();
    await writer.save();
    this.#isRefused = false;
    const { raft } = this.#o;
    // A snapshot that was fetched meanwhile may go further.
    if (raft.base.index >= place.index || this.#o.scope.isClosed) return;
    this.#o.onSaved(place.index, this.#compactionIndex(place.index));
  }

  /** The index up to which the log can be compacted. Some entries that the snapshot covers are kept for members that were briefly disconnected. */
  #compactionIndex(snapshot: Index): Index {
    const { raft, pins, storage, logger, name } = this.#o;
    const earliest = Math.max(raft.base.index, snapshot - this.#everyEntries);
    let bytes = 0;
    let upTo = snapshot;
    while (upTo > earliest && bytes < LIMITS.snapshotEveryBytes) bytes += raft.entry(upTo--)?.data.length ?? 0;
    const kept = applyPins(raft, { upTo, pins: pins(), snapshotBytes: storage.snapshot?.bytes ?? 0 });
    for (const pin of kept.exceeded) {
      const message =
        "a member is catching up too slowly, so the log is no longer kept for it: check its disk and network";
      logger.warn({ group: name, ...pin }, message);
    }
    return kept.upTo;
  }

  #onFailed(cause: unknown): void {
    if (this.#o.scope.isClosed || MosaikError.is(cause, "closed")) return;
    if (MosaikError.is(cause, "storage-full"))
      this.#o.logger.warn({ cause }, "not enough disk space for a snapshot, so the log is not compacted");
    else this.#o.onFailure(cause);
  }

  /** Called when the disk rejected a snapshot that another member still needs. */
  #retryLater(index: Index): void {
    this.#wanted ??= index;
    this.#suspendSnapshotsFor(RETRY_WRITE_AFTER_US);
  }

  #onUnencodableState(cause: unknown): void {
    this.#suspendSnapshotsFor(RETRY_AFTER_US);
    if (this.#isRefused) return;
    this.#isRefused = true;
    const message = "the state cannot be encoded, so no snapshots are taken and the log keeps growing";
    this.#o.logger.warn({ cause }, message);
  }

  #suspendSnapshotsFor(us: number): void {
    this.#restUntilUs = Math.max(this.#restUntilUs, this.#nowUs() + us);
  }

  #nowUs(): number {
    return this.#o.env.clock.monotonicUs();
  }
}

/** Writes the chunks of a snapshot one after the other. */
class ChunkWriter {
  readonly #opening: Promise<SnapshotWriter>;
  readonly #chunker = new SnapshotChunker();
  #written: Promise<void> = Promise.resolve();
  waitingBytes = 0;

  constructor(opening: Promise<SnapshotWriter>) {
    this.#opening = opening;
  }

  /** Adds the next piece. @returns true if there is none */
  addNext(pieces: Iterator<Uint8Array>): boolean {
    const { done, value } = pieces.next();
    if (done !== true) this.#writeChunk(this.#chunker.add(value));
    return done === true;
  }

  /** Writes the remaining pieces. */
  end(): void {
    this.#writeChunk(this.#chunker.end());
  }

  /** Resolves when all chunks are written. @throws the error of a write */
  flushed(): Promise<void> {
    return this.#written;
  }

  #writeChunk(chunk: Uint8Array | undefined): void {
    if (chunk === undefined) return;
    this.waitingBytes += chunk.length;
    this.#written = this.#written.then(async () => {
      await (await this.#opening).write(chunk);
      this.waitingBytes -= chunk.length;
    });
    this.#written.catch(() => undefined);
  }
}
