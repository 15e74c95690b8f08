/** Presents a read view as one read-only file, whose pages come from the journal or from the database. */
import type { SyncFile } from "../../storage/index.ts";
import { journalOf } from "../sql/file-system.ts";
import { Corruption, isIntact, PAGE_BYTES } from "../sql/pages.ts";
import { FRAME } from "./checked-files.ts";
import type { ReadView, ReadViews } from "./read-views.ts";
import { attempt, DATABASE } from "./stored-database.ts";

const JOURNAL = journalOf(DATABASE);
const JOURNAL_HEADER_BYTES = 32;

export class ViewFile implements SyncFile {
  readonly write: () => never = rejectWrite;
  readonly truncate: () => never = rejectWrite;
  readonly #views: ReadViews;
  readonly #openToRead: (name: string) => SyncFile;
  readonly #open = new Map<string, SyncFile>();
  /** Where the journal has the latest version of each page. */
  readonly #offsets = new Map<number, number>();
  #indexedFrames = 0;
  #view: ReadView | undefined;

  constructor(views: ReadViews, openToRead: (name: string) => SyncFile) {
    this.#views = views;
    this.#openToRead = openToRead;
  }

  /**
   * Switches to a later view.
   *
   * @returns the numbers of the changed pages, or undefined if any may have changed.
   * @throws Corruption
   */
  moveTo(view: ReadView): ReadonlySet<number> | undefined {
    const isSameEpoch = view.epoch === this.#view?.epoch;
    const changed = isSameEpoch ? new Set<number>() : undefined;
    this.#view = view;
    if (!isSameEpoch) {
      this.#offsets.clear();
      this.#indexedFrames = 0;
    }
    const frame = Buffer.alloc(FRAME.bytes);
    for (; this.#indexedFrames < view.frames; this.#indexedFrames++) {
      const at = JOURNAL_HEADER_BYTES + this.#indexedFrames * FRAME.bytes;
      const count = this.#readFrom(JOURNAL, frame, at);
      const number = frame.readUInt32BE(0);
      // A wrong number would uncover an older version of the page, whose checksum is valid.
      if (count < FRAME.bytes || !isIntact(frame.subarray(FRAME.headerBytes), number))
        throw new Corruption("has a wrong checksum in its journal");
      this.#offsets.set(number, at + FRAME.headerBytes);
      changed?.add(number);
    }
    return changed;
  }

  /**
   * Reads within one page.
   *
   * @throws once the view has ended
   */
  read(into: Uint8Array, at: number): number {
    const offset = this.#offsets.get(Math.floor(at / PAGE_BYTES) + 1);
    if (offset === undefined) return this.#readFrom(DATABASE, into, at);
    return this.#readFrom(JOURNAL, into, offset + (at % PAGE_BYTES));
  }

  size(): number {
    return (this.#view as ReadView).pages * PAGE_BYTES;
  }

  sync(): void {}

  /** Closes the underlying files. The next `read` opens them again. */
  close(): void {
    for (const file of this.#open.values()) attempt(() => file.close());
    this.#open.clear();
  }

  #readFrom(name: string, into: Uint8Array, at: number): number {
    const file = this.#open.get(name) ?? this.#openToRead(name);
    this.#open.set(name, file);
    const count = file.read(into, at);
    // The engine revokes a view before it overwrites anything, so a check after the read proves that these bytes belong
    // to the view.
    if (!this.#views.isOpen(this.#view as ReadView)) throw new Error("the read view has ended");
    return count;
  }
}

export function rejectWrite(): never {
  throw new Error("a read view cannot be changed");
}
