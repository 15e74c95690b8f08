/**
 * The snapshot file format: a header with the position and configuration, then the data in fixed-size chunks. Each
 * chunk has a checksum, so it can be read and verified independently, and neither writer nor reader holds more than one
 * chunk.
 */
import { LIMITS, mosaikError } from "../../env/index.ts";
import type { SnapshotHead, SnapshotPlace, SnapshotReader } from "../types.ts";
import { findDeleted, rewrite } from "./check-file-paths.ts";
import { crc32c } from "./crc32c.ts";
import { snapshotName } from "./file-names.ts";
import type { FileRemover } from "./file-remover.ts";
import { codeOf, type FileSystem, isSystemError, type OpenFile } from "./file-system.ts";
import { CorruptionError, NewerVersion } from "./frames.ts";
import type { SnapshotRef } from "./record-codec.ts";
import { refusal } from "./translate-errors.ts";

const MAGIC = Buffer.from("mosaiksn");
const VERSION = 1;
/**
 * Magic, version, chunk size, id, index, term, length of the configuration, and a checksum over the head and the
 * configuration.
 */
const HEAD_BYTES = 8 + 4 + 4 + 16 + 8 + 8 + 4 + 4;
const SUM_BYTES = 4;
/** A file is synced in pieces of this size, because the log's syncs wait while the disk works off a large one. */
const SYNC_BYTES = 8 * 1024 * 1024;

/** The folder that snapshots are written to. */
export interface SnapshotFolder {
  readonly files: FileSystem;
  readonly folder: string;
  readonly remover: FileRemover;
}

/** An open file with several users. It closes when the last of them has closed it. */
export class SharedFile {
  readonly file: OpenFile;
  #users = 1;

  constructor(file: OpenFile) {
    this.file = file;
  }

  /** Adds a user, which must close the file too. */
  share(): this {
    this.#users++;
    return this;
  }

  /** Called once by each user. */
  async close(): Promise<void> {
    this.#users--;
    if (this.#users === 0) await this.file.close();
  }
}

/** Writes the file of one snapshot. It gets its final name at `end`. */
export class SnapshotFileWriter {
  readonly id: string;
  readonly place: SnapshotPlace;
  readonly #options: SnapshotFolder;
  #file: OpenFile;
  #chunk = Buffer.alloc(SUM_BYTES + LIMITS.snapshotChunkBytes);
  #filled = 0;
  #ended: SnapshotRef | undefined;
  #chunks = 0;
  #position: number;
  /** The position at which the last sync of a piece started. */
  #syncedPosition = 0;
  /**
   * The sync of a piece that is in flight. A failed one stays here, because a later sync would not report the loss
   * again.
   */
  #syncing: Promise<void> | undefined;

  private constructor(folder: SnapshotFolder, file: OpenFile, id: string, place: SnapshotPlace) {
    this.#options = folder;
    this.#file = file;
    this.id = id;
    this.place = place;
    this.#position = HEAD_BYTES + place.configuration.length;
  }

  /** Creates the file. A failure leaves none. */
  static async create(folder: SnapshotFolder, id: string, place: SnapshotPlace): Promise<SnapshotFileWriter> {
    await folder.remover.clear();
    const file = await folder.files.open(`${folder.folder}/${snapshotName(id, true)}`, "create");
    const writer = new SnapshotFileWriter(folder, file, id, place);
    try {
      await file.write(headBytes(id, place), 0);
    } catch (cause) {
      await writer.discard();
      throw cause;
    }
    return writer;
  }

  /** The disk space that the file still needs to reach this size. */
  missingBytes(expectedBytes: number): number {
    return this.#ended === undefined ? Math.max(this.#chunk.length, expectedBytes - this.#position) : 0;
  }

  async write(data: Uint8Array): Promise<void> {
    for (let at = 0; at < data.length; ) {
      const length = Math.min(data.length - at, LIMITS.snapshotChunkBytes - this.#filled);
      this.#chunk.set(data.subarray(at, at + length), SUM_BYTES + this.#filled);
      this.#filled += length;
      at += length;
      if (this.#filled === LIMITS.snapshotChunkBytes) await this.#writeChunk();
    }
  }

  /**
   * Makes the file durable under its final name. A second call has no effect. After a failure the file must be
   * discarded.
   */
  async end(): Promise<SnapshotRef> {
    if (this.#ended !== undefined) return this.#ended;
    const bytes = this.#chunks * LIMITS.snapshotChunkBytes + this.#filled;
    if (this.#filled > 0) await this.#writeChunk();
    await this.#syncing;
    await this.#file.syncData();
    const path = `${this.#options.folder}/${snapshotName(this.id)}`;
    await this.#options.files.rename(this.#file.path, path);
    this.#file.path = path;
    await this.#options.files.syncDirectory(this.#options.folder);
    this.#ended = { id: this.id, index: this.place.index, term: this.place.term, bytes };
    return this.#ended;
  }

  /**
   * Rewrites the file if it was deleted. Called before the log references the file, because a missing referenced file
   * counts as corruption. Safe to repeat.
   */
  async confirm(): Promise<void> {
    if ((await findDeleted([this.#file])).length === 0) return;
    const again = await rewrite(this.#options.files, this.#file);
    await this.#file.close();
    this.#file = again;
    await this.#options.files.syncDirectory(this.#options.folder);
  }

  /** Hands the file over to readers, after `end`. */
  take(): SharedFile {
    return new SharedFile(this.#file);
  }

  /**
   * Closes and deletes the file, even after a failure or after `end`.
   *
   * @param isNamed - true if the log may name the file, which then stays
   */
  async discard(isNamed = false): Promise<void> {
    if (isNamed) await this.#file.close().catch(() => undefined);
    else await this.#options.remover.remove(this.#file.path, this.#file);
  }

  async #writeChunk(): Promise<void> {
    const end = SUM_BYTES + this.#filled;
    this.#chunk.writeUInt32LE(crc32c(this.#chunk, SUM_BYTES, end, this.#chunks), 0);
    await this.#file.write(this.#chunk.subarray(0, end), this.#position);
    this.#position += end;
    this.#chunks++;
    this.#filled = 0;
    if (this.#syncing === undefined && this.#position - this.#syncedPosition >= SYNC_BYTES) this.#startSync();
  }

  /** Writes do not wait for it, because commands may be paused until the state is written. */
  #startSync(): void {
    this.#syncedPosition = this.#position;
    this.#syncing = this.#file.syncData().then(() => {
      this.#syncing = undefined;
    });
    // `end` reports a failure.
    this.#syncing.catch(() => undefined);
  }
}

/** @internal */
export function headBytes(id: string, { index, term, configuration }: SnapshotPlace): Buffer {
  const bytes = Buffer.alloc(HEAD_BYTES + configuration.length);
  MAGIC.copy(bytes);
  bytes.writeUInt8(VERSION, 8);
  bytes.writeUInt32LE(LIMITS.snapshotChunkBytes, 12);
  bytes.write(id, 16, "hex");
  bytes.writeDoubleLE(index, 32);
  bytes.writeDoubleLE(term, 40);
  bytes.writeUInt32LE(configuration.length, 48);
  bytes.set(configuration, HEAD_BYTES);
  bytes.writeUInt32LE(headSum(bytes), 52);
  return bytes;
}

/** @internal Exported for tests that change bytes under the checksum. */
export function headSum(bytes: Buffer): number {
  return crc32c(bytes, HEAD_BYTES, bytes.length, crc32c(bytes, 0, 52));
}

/** Reads the file of a snapshot, and checks each chunk. It keeps working after the file is deleted. */
export class SnapshotFile implements SnapshotReader {
  readonly head: SnapshotHead;
  readonly #file: SharedFile;
  readonly #chunkBytes: number;
  /** Called when a chunk is damaged. Returns the error to throw. */
  readonly #onDamage: (cause: CorruptionError) => Error;
  #isClosed = false;

  private constructor(
    file: SharedFile,
    head: SnapshotHead,
    options: { chunkBytes: number; onDamage: (cause: CorruptionError) => Error },
  ) {
    this.#file = file;
    this.head = head;
    this.#chunkBytes = options.chunkBytes;
    this.#onDamage = options.onDamage;
  }

  /**
   * @param file - closed with the reader, or if this fails
   * @throws CorruptionError, NewerVersion
   */
  static async open(
    file: SharedFile,
    ref: SnapshotRef,
    onDamage: (cause: CorruptionError) => Error = (cause) => cause,
  ): Promise<SnapshotFile> {
    try {
      const { head, chunkBytes } = await readHead(file.file, ref);
      return new SnapshotFile(file, head, { chunkBytes, onDamage });
    } catch (cause) {
      await file.close();
      throw cause;
    }
  }

  /**
   * Opens a file that the log does not name, so its own header and size describe it.
   *
   * @param file - closed with the reader, or if this fails
   * @throws CorruptionError, NewerVersion
   */
  static async openUnnamed(file: SharedFile): Promise<SnapshotFile> {
    const head = Buffer.alloc(HEAD_BYTES);
    let rest: number;
    try {
      await file.file.read(head, 0);
      rest = (await file.file.size()) - HEAD_BYTES - head.readUInt32LE(48);
    } catch (cause) {
      await file.close();
      throw cause;
    }
    const bytes = rest - SUM_BYTES * Math.ceil(rest / (SUM_BYTES + head.readUInt32LE(12)));
    const place = { index: head.readDoubleLE(32), term: head.readDoubleLE(40) };
    return SnapshotFile.open(file, { id: head.toString("hex", 16, 32), ...place, bytes });
  }

  /** @throws `storage-full` if the disk rejects the read; the error of `onCorruption` */
  async read(from: number, length: number): Promise<Uint8Array> {
    const end = Math.min(this.head.bytes, from + length);
    if (end <= from) return new Uint8Array(0);
    const data = new Uint8Array(end - from);
    for (let at = from; at < end; ) {
      const number = Math.floor(at / this.#chunkBytes);
      const chunk = await this.#readChunk(number).catch((cause: unknown) => {
        throw isSystemError(cause) ? refusal(cause, this.#file.file.path) : cause;
      });
      const piece = chunk.subarray(at - number * this.#chunkBytes, end - number * this.#chunkBytes);
      data.set(piece, at - from);
      at += piece.length;
    }
    return data;
  }

  /**
   * Reads and checks the whole file.
   *
   * @throws CorruptionError
   */
  async verify(): Promise<void> {
    const count = Math.ceil(this.head.bytes / this.#chunkBytes);
    for (let number = 0; number < count; number++) await this.#readChunk(number);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#file.close();
  }

  async #readChunk(number: number): Promise<Uint8Array> {
    if (this.#isClosed) throw mosaikError("closed", "the snapshot's reader is closed");
    const size = Math.min(this.#chunkBytes, this.head.bytes - number * this.#chunkBytes);
    const bytes = Buffer.alloc(SUM_BYTES + size);
    const start = HEAD_BYTES + this.head.configuration.length + number * (SUM_BYTES + this.#chunkBytes);
    const length = await this.#file.file.read(bytes, start);
    if (length < bytes.length || bytes.readUInt32LE(0) !== crc32c(bytes, SUM_BYTES, bytes.length, number)) {
      throw this.#onDamage(new CorruptionError(`chunk ${number} of the snapshot is corrupt`));
    }
    return bytes.subarray(SUM_BYTES);
  }
}

/** @throws CorruptionError if the file is missing */
export async function openSnapshotFile(files: FileSystem, folder: string, { id }: SnapshotRef): Promise<SharedFile> {
  try {
    return new SharedFile(await files.open(`${folder}/${snapshotName(id)}`, "read"));
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") throw new CorruptionError("the snapshot file is missing");
    throw cause;
  }
}

async function readHead(file: OpenFile, ref: SnapshotRef): Promise<{ head: SnapshotHead; chunkBytes: number }> {
  const bytes = Buffer.alloc(HEAD_BYTES + LIMITS.snapshotConfigurationBytesMax);
  return decodeSnapshotHead(bytes.subarray(0, await file.read(bytes, 0)), ref);
}

/**
 * @param file - the first bytes of the file, with the whole head
 * @throws CorruptionError, NewerVersion
 */
export function decodeSnapshotHead(file: Buffer, ref: SnapshotRef): { head: SnapshotHead; chunkBytes: number } {
  if (file.length < HEAD_BYTES || !file.subarray(0, 8).equals(MAGIC))
    throw new CorruptionError("the snapshot's header is corrupt");
  const length = file.readUInt32LE(48);
  if (length > LIMITS.snapshotConfigurationBytesMax || HEAD_BYTES + length > file.length) {
    throw new CorruptionError("the snapshot's header is corrupt");
  }
  const bytes = file.subarray(0, HEAD_BYTES + length);
  const chunkBytes = bytes.readUInt32LE(12);
  const isWhole = bytes.readUInt32LE(52) === headSum(bytes) && chunkBytes > 0 && chunkBytes <= 64 * 1024 * 1024;
  if (!isWhole) throw new CorruptionError("the snapshot's header is corrupt");
  if (bytes.readUInt8(8) > VERSION)
    throw new NewerVersion(`a snapshot has unsupported format version ${bytes.readUInt8(8)}`);
  const { id, index, term } = ref;
  const isIt =
    bytes.toString("hex", 16, 32) === id && bytes.readDoubleLE(32) === index && bytes.readDoubleLE(40) === term;
  if (!isIt) throw new CorruptionError("the snapshot file does not match the snapshot that the log references");
  const configuration = new Uint8Array(bytes.subarray(HEAD_BYTES));
  return { head: { index, term, configuration, bytes: ref.bytes }, chunkBytes };
}
