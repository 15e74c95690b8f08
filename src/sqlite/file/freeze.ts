/**
 * Lends the file to members and backups. While it is frozen there are no checkpoints, so commands change only the
 * journal.
 */

import type { SyncFile, SyncFiles } from "../../storage/index.ts";
import type { FileGauges, FreezeUse } from "./messages.ts";
import { Scrubber } from "./scrubber.ts";
import { attempt, DATABASE } from "./stored-database.ts";

const JOURNAL_BYTES_MAX = 2 ** 31;
/** The share of the free space that the journal and the log may take. */
const VOLUME_SHARE_MAX = 0.8;

export class Freeze {
  /** The readers that share this freeze. */
  readonly readers: Set<number> = new Set();
  readonly bytes: number;
  readonly position: number;
  use: FreezeUse = { commandBytes: 0, share: 0 };
  readonly #files: SyncFiles;
  readonly #file: SyncFile;
  readonly #commandBytesMax: number;
  #scrubber: Scrubber | undefined;

  /** The journal must be empty. */
  constructor(files: SyncFiles, { bytes, position }: { bytes: number; position: number }, commandBytesMax: number) {
    this.#file = files.open(DATABASE);
    this.bytes = bytes;
    this.position = position;
    this.#files = files;
    this.#commandBytesMax = commandBytesMax;
  }

  /**
   * Counts a batch.
   *
   * @returns false once the journal, or the log that waits for the next snapshot, has grown too much
   */
  allows(weight: number, { bytes, journalBytes }: FileGauges): boolean {
    const commandBytes = this.use.commandBytes + weight;
    const keptBytes = commandBytes + journalBytes;
    const freeBytes = this.#files.freeBytes?.() ?? Number.POSITIVE_INFINITY;
    // The checkpoint after the freeze needs space for the new pages before it frees the journal.
    const ofVolume = (keptBytes + bytes - this.bytes) / (VOLUME_SHARE_MAX * (keptBytes + freeBytes));
    const share = Math.max(commandBytes / this.#commandBytesMax, journalBytes / JOURNAL_BYTES_MAX, ofVolume);
    this.use = { commandBytes, share };
    return share <= 1;
  }

  /** @throws Corruption */
  read(from: number, length: number): Uint8Array {
    const to = Math.min(this.bytes, from + length);
    this.#scrubber ??= new Scrubber(this.#file, this.bytes);
    return from < to ? this.#scrubber.read(from, to) : new Uint8Array(0);
  }

  close(): void {
    attempt(() => this.#file.close());
  }
}
