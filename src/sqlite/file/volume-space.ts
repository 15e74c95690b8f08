/**
 * How much of its volume a database may use. A member puts that into its commands, so that no write fills the disks of
 * all members.
 */
import type { SyncFiles } from "../../storage/index.ts";

const MIB = 1_024 * 1_024;
/** For the log, the journal, and small writes to a full database. */
const RESERVE = { share: 1 / 8, bytesMin: 24 * MIB, bytesMax: 256 * MIB };
/** A restart reads the journal, so it is kept short. */
const JOURNAL = { bytesMax: 16 * MIB, shareOfReserve: 1 / 4 };
/** The log shares the volume, so the space is measured again after this many bytes of commands. */
const MEASURE_EVERY_BYTES = MIB;
const CHANGE_SHARE = 0.001;

/** `usedBytes` counts all files on the volume. */
export type VolumeUse = Readonly<{ freeBytes: number; usedBytes: number | undefined }>;

export class VolumeSpace {
  /**
   * For the file, and for what one write needs while it runs. Undefined in memory, and if the system does not report
   * it.
   */
  bytes: number | undefined;
  /** Measured together with `bytes`. */
  use: VolumeUse | undefined;
  /** A checkpoint is due beyond this. */
  journalBytesMax: number = JOURNAL.bytesMax;
  readonly #files: SyncFiles;
  readonly #ownBytes: () => number;
  #commandBytes = 0;

  /** @param ownBytes - what the file and its journal take now, unless it is of no use to a write */
  constructor(files: SyncFiles, ownBytes: () => number) {
    this.#files = files;
    this.#ownBytes = ownBytes;
  }

  /** Small changes do not count, so that an idle database does not wake its host. */
  get hasChanged(): boolean {
    const current = this.#current();
    // Within the reserve, the space stays 0 while the volume fills.
    const [before = 0, now = before] =
      this.bytes === 0 ? [this.use?.freeBytes, current?.freeBytes] : [this.bytes, current?.bytes];
    return Math.abs(now - before) > Math.max(MIB, CHANGE_SHARE * before);
  }

  measure(): void {
    this.#commandBytes = 0;
    const current = this.#current();
    if (current === undefined) return;
    this.bytes = current.bytes;
    this.use = { freeBytes: current.freeBytes, usedBytes: this.#files.usedBytes?.() };
    this.journalBytesMax = Math.min(JOURNAL.bytesMax, JOURNAL.shareOfReserve * current.reserve);
  }

  onCommands(bytes: number): void {
    this.#commandBytes += bytes;
    if (this.#commandBytes >= MEASURE_EVERY_BYTES) this.measure();
  }

  #current(): { bytes: number; reserve: number; freeBytes: number } | undefined {
    const freeBytes = this.#files.freeBytes?.();
    if (freeBytes === undefined) return undefined;
    const available = freeBytes + this.#ownBytes();
    const reserve = Math.min(RESERVE.bytesMax, Math.max(RESERVE.bytesMin, RESERVE.share * available));
    return { bytes: Math.max(0, Math.floor(available - reserve)), reserve, freeBytes };
  }
}
