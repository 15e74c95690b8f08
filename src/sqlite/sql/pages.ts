/**
 * The layout of a database file. It is SQLite's, with a trailer in each page's reserved bytes: the page's number, four
 * spare bytes, and a CRC-32.
 */
import { crc32 } from "node:zlib";
import type { SyncFile } from "../../storage/index.ts";

export const PAGE_BYTES = 4_096;
/** Not 8, or SQLite's own `cksumvfs` would take the trailer for one of its checksums. */
export const TRAILER_BYTES = 12;
export const MAGIC = "SQLite format 3\0";
/** Offsets in the header of the first page (sqlite.org/fileformat.html). */
export const HEADER = { pageBytes: 16, journalMode: 18, reserved: 20, pages: 28, encoding: 56, end: 100 } as const;
export const JOURNAL_MODE = { rollback: 1, wal: 2 } as const;

const TRAILER_AT = PAGE_BYTES - TRAILER_BYTES;
const CHECKSUM_AT = PAGE_BYTES - 4;
/** SQLite never writes the page at 1 GiB, because Windows locks bytes there. */
export const LOCK_PAGE = 2 ** 30 / PAGE_BYTES + 1;

/** The file is wrong, so trying again does not help. The message continues "the database file ...". */
export class Corruption extends Error {}

export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** @param number - counted from 1, as SQLite does */
export function stamp(page: Buffer, number: number): void {
  page.fill(0, TRAILER_AT).writeUInt32BE(number, TRAILER_AT);
  page.writeUInt32BE(crc32(page.subarray(0, CHECKSUM_AT)), CHECKSUM_AT);
}

export function isIntact(page: Buffer, number: number): boolean {
  if (page.length !== PAGE_BYTES || page.readUInt32BE(TRAILER_AT) !== number) return false;
  return page.readUInt32BE(CHECKSUM_AT) === crc32(page.subarray(0, CHECKSUM_AT));
}

/** SQLite must never see a trailer, because its own checksums of the journal cover the page as it wrote it. */
export function clearTrailer(page: Buffer): void {
  page.fill(0, TRAILER_AT);
}

export function setJournalMode(firstPage: Buffer, mode: number): void {
  firstPage.fill(mode, HEADER.journalMode, HEADER.journalMode + 2);
}

/**
 * Fills `into` with whole pages, starting with page `first`.
 *
 * @throws Corruption
 */
export function readPages(file: SyncFile, first: number, into: Buffer): Buffer {
  if (file.read(into, (first - 1) * PAGE_BYTES) < into.length) throw new Corruption("is truncated");
  for (let at = 0, number = first; at < into.length; at += PAGE_BYTES, number++) {
    if (number !== LOCK_PAGE && !isIntact(into.subarray(at, at + PAGE_BYTES), number))
      throw new Corruption(`has a wrong checksum in page ${number}`);
  }
  return into;
}

/**
 * Reads any range within the file, and verifies the pages that it touches.
 *
 * @throws Corruption
 */
export function readVerified(file: SyncFile, from: number, to: number): Buffer {
  const skipped = Math.floor(from / PAGE_BYTES);
  const pages = Buffer.alloc((Math.ceil(to / PAGE_BYTES) - skipped) * PAGE_BYTES);
  return readPages(file, skipped + 1, pages).subarray(from - skipped * PAGE_BYTES, to - skipped * PAGE_BYTES);
}

/**
 * The size of the file according to its header.
 *
 * @throws Corruption if the file is shorter
 */
export function verifiedSize(file: SyncFile): number {
  const bytes = readVerified(file, 0, HEADER.end).readUInt32BE(HEADER.pages) * PAGE_BYTES;
  if (file.size() < bytes) throw new Corruption("is truncated");
  return bytes;
}

/** Like `verifiedSize`, for a first page that may be torn, or not ours. */
export function countedBytes(file: SyncFile): number {
  const count = Buffer.alloc(4);
  file.read(count, HEADER.pages);
  return count.readUInt32BE() * PAGE_BYTES;
}

/** A database without tables. SQLite would create one without reserved bytes. */
export function blankDatabase(): Buffer {
  const page = Buffer.alloc(PAGE_BYTES);
  page.write(MAGIC, "latin1");
  page.writeUInt16BE(PAGE_BYTES, HEADER.pageBytes);
  setJournalMode(page, JOURNAL_MODE.rollback);
  // The three payload fractions are constants of the format.
  page.set([TRAILER_BYTES, 64, 32, 32], HEADER.reserved);
  page.writeUInt32BE(1, HEADER.pages);
  // The schema table: a leaf without cells, whose content starts at the trailer.
  page[HEADER.end] = 0x0d;
  page.writeUInt16BE(TRAILER_AT, HEADER.end + 5);
  stamp(page, 1);
  return page;
}
