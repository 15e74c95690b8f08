/**
 * Stops a command that needs more disk space than its sender had. A new page takes space in the journal and in the
 * file. A changed page takes it in the journal, and in an undo file for each statement that changes it. Only the
 * command and the data count, and they are checked at the same points on every member.
 */
import type { Internals } from "./internals.ts";
import { SqlRefusal } from "./outcome.ts";
import { PAGE_BYTES } from "./pages.ts";
import type { Sandbox } from "./sandbox.ts";

export const NO_SPACE = new SqlRefusal("full", "the volume has too little free space for the statement");
/** Every command may use this much, from the volume's reserve, so that a full database can be emptied in parts. */
const ROOM_BYTES_MIN = 8 * 1_024 * 1_024;
const COPIES_OF_PAGE = 2;
/** Counting takes time, so it waits for as many rows as could not use up the rest if each changed this many pages. */
const PAGES_PER_ROW = 32;
const ROWS_BETWEEN_COUNTS_MIN = 4;
/** A new index reports no rows, so its steps count instead. */
const ROWS_PER_TICK = 32;

export class SpaceLimit {
  /** The pages that the command had changed or added when they were last counted. */
  writtenPages = 0;
  #addedPages = 0;
  readonly #box: Sandbox;
  readonly #internals: Internals;
  #spaceBytes = Number.POSITIVE_INFINITY;
  #roomBytes = Number.POSITIVE_INFINITY;
  #pagesBefore = 0;
  #rowsUntilCount = Number.POSITIVE_INFINITY;

  constructor(box: Sandbox, internals: Internals) {
    this.#box = box;
    this.#internals = internals;
  }

  /** True if the command could rewrite the whole file, and still have half of its room. */
  get isAmple(): boolean {
    return this.#roomBytes >= 2 * COPIES_OF_PAGE * this.#pagesBefore * PAGE_BYTES;
  }

  /**
   * Starts a command, which must have the outermost savepoint, or a read.
   *
   * @param spaceBytes - for the file and the command
   */
  reset(spaceBytes = Number.POSITIVE_INFINITY): void {
    this.#pagesBefore = this.#internals.pages;
    this.#spaceBytes = spaceBytes;
    this.#roomBytes = Math.max(ROOM_BYTES_MIN, spaceBytes - this.#pagesBefore * PAGE_BYTES);
    this.writtenPages = this.#addedPages = 0;
    this.#box.fileSystem.resetUndoBytes();
    this.#scheduleCount();
  }

  /** @returns whether the command may continue, as do the methods below */
  onRow(bytes: number): boolean {
    return this.#countDown(1 + bytes / PAGE_BYTES);
  }

  onTick(): boolean {
    return this.#countDown(ROWS_PER_TICK);
  }

  allowsTemporary(moreBytes: number): boolean {
    return moreBytes <= this.#bytesLeft;
  }

  count(): boolean {
    const { pages, rewrittenPages } = this.#internals;
    const added = Math.max(0, pages - this.#pagesBefore);
    this.#addedPages = added;
    this.writtenPages = rewrittenPages + added;
    this.#scheduleCount();
    return this.#bytesLeft >= 0 && (added === 0 || pages * PAGE_BYTES <= this.#spaceBytes);
  }

  get #bytesLeft(): number {
    return this.#roomBytes - PAGE_BYTES * (this.writtenPages + this.#addedPages) - this.#box.fileSystem.temporaryBytes;
  }

  #countDown(rows: number): boolean {
    this.#rowsUntilCount -= rows;
    return this.#rowsUntilCount > 0 || this.count();
  }

  #scheduleCount(): void {
    const rows = this.#bytesLeft / (COPIES_OF_PAGE * PAGE_BYTES * PAGES_PER_ROW);
    this.#rowsUntilCount = Math.max(ROWS_BETWEEN_COUNTS_MIN, rows);
  }
}
