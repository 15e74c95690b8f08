/**
 * Blanks the unused bytes of a file as it is read, because they hold rows that were deleted. The layout is that of
 * sqlite.org/fileformat.html.
 */
import type { SyncFile } from "../../storage/index.ts";
import { Corruption, HEADER, PAGE_BYTES, readPages, readVerified, stamp, TRAILER_BYTES } from "../sql/pages.ts";

const USABLE_BYTES = PAGE_BYTES - TRAILER_BYTES;
const FIRST_TRUNK_AT = 32;
/** A trunk of the free list names the next trunk, and then free pages. */
const TRUNK = { count: 4, pages: 8 };
const TREE = { firstFreeBlock: 1, cellCount: 3, content: 5 };
/**
 * By the first byte of a page of a b-tree. Other pages start with a page number, whose first byte is 0 in a file below
 * 64 GiB.
 */
const TREE_HEADER_BYTES: Readonly<Record<number, number>> = { 2: 12, 5: 12, 10: 8, 13: 8 };
const FREE_BLOCK_HEADER_BYTES = 4;
const [IN_USE, FREE, IS_TRUNK] = [0, 1, 2];

export class Scrubber {
  readonly #file: SyncFile;
  /** By page number. */
  readonly #uses: Uint8Array;

  /**
   * The file must not change any more.
   *
   * @throws Corruption
   */
  constructor(file: SyncFile, bytes: number) {
    this.#file = file;
    this.#uses = new Uint8Array(bytes / PAGE_BYTES + 1);
    const page = Buffer.alloc(PAGE_BYTES);
    for (let trunk = readPages(file, 1, page).readUInt32BE(FIRST_TRUNK_AT); trunk !== 0; trunk = page.readUInt32BE(0)) {
      this.#markFree(trunk, IS_TRUNK);
      const end = Math.min(USABLE_BYTES, endOfTrunk(readPages(file, trunk, page)));
      for (let at = TRUNK.pages; at < end; at += 4) this.#markFree(page.readUInt32BE(at), FREE);
    }
  }

  /**
   * Reads any range within the file, and verifies the pages that it touches.
   *
   * @throws Corruption
   */
  read(from: number, to: number): Buffer {
    const skipped = Math.floor(from / PAGE_BYTES);
    const pages = readVerified(this.#file, skipped * PAGE_BYTES, Math.ceil(to / PAGE_BYTES) * PAGE_BYTES);
    for (let at = 0, number = skipped + 1; at < pages.length; at += PAGE_BYTES, number++) {
      const page = pages.subarray(at, at + PAGE_BYTES);
      if (this.#scrub(page, number)) stamp(page, number);
    }
    return pages.subarray(from - skipped * PAGE_BYTES, to - skipped * PAGE_BYTES);
  }

  #markFree(number: number, use: number): void {
    if (this.#uses[number] !== IN_USE) throw new Corruption("has an invalid list of free pages");
    this.#uses[number] = use;
  }

  /** @returns whether the page has changed */
  #scrub(page: Buffer, number: number): boolean {
    if (this.#uses[number] !== IN_USE)
      return blank(page, this.#uses[number] === FREE ? 0 : endOfTrunk(page), USABLE_BYTES);
    const start = number === 1 ? HEADER.end : 0;
    const headerBytes = TREE_HEADER_BYTES[page[start] as number];
    if (headerBytes === undefined) return false;
    const pointersEnd = start + headerBytes + 2 * page.readUInt16BE(start + TREE.cellCount);
    let hasChanged = blank(page, pointersEnd, page.readUInt16BE(start + TREE.content));
    // Each free block starts with the place of the next one, and its size.
    for (
      let last = 0, at = page.readUInt16BE(start + TREE.firstFreeBlock);
      at > last;
      last = at, at = page.readUInt16BE(at)
    )
      hasChanged = blank(page, at + FREE_BLOCK_HEADER_BYTES, at + page.readUInt16BE(at + 2)) || hasChanged;
    return hasChanged;
  }
}

const endOfTrunk = (page: Buffer): number => TRUNK.pages + 4 * page.readUInt32BE(TRUNK.count);

const ZEROS = Buffer.alloc(PAGE_BYTES);

/** @returns whether any byte has changed */
function blank(page: Buffer, from: number, to: number): boolean {
  if (from >= to || to > USABLE_BYTES || page.compare(ZEROS, from, to, from, to) === 0) return false;
  page.fill(0, from, to);
  return true;
}
