/**
 * The backup of a database is an ordinary SQLite file. This recognizes one without loading SQLite, which checks its
 * content when it imports it.
 */
import { createHash } from "node:crypto";
import { mosaikError } from "../../env/index.ts";
import type { IncarnationId } from "../../storage/index.ts";

const MAGIC = "SQLite format 3\0";
/** Offsets from https://sqlite.org/fileformat.html#the_database_header. */
const HEADER = { bytes: 100, pageBytes: 16, changeCount: 24, pageCount: 28, pageCountValidFor: 92 } as const;
/** The header stores this size as 1. */
const PAGE_BYTES_MAX = 65_536;

/** @param start - at least the first 16 bytes */
export function isSqliteFile(start: Uint8Array): boolean {
  return String.fromCharCode(...start.subarray(0, MAGIC.length)) === MAGIC;
}

/**
 * @param start - the first bytes of a file, as Latin-1
 * @throws `snapshot-refused` if they are SQL statements
 */
export function checkNotSqlDump(start: string): void {
  if (!/^(\xef\xbb\xbf)?\s*(--|\/\*|(PRAGMA|BEGIN|CREATE|DROP|INSERT|SET)[\s;])/i.test(start)) return;
  throw damaged("this is a SQL dump, not a SQLite database: convert it with `sqlite3 new.sqlite < dump.sql`");
}

/** Returns the size that a SQLite file has according to its header, or 0 if `start` has no such header. */
export function declaredBytes(start: Uint8Array): number {
  if (start.length < HEADER.bytes || !isSqliteFile(start)) return 0;
  const header = Buffer.from(start.subarray(0, HEADER.bytes));
  const hasCount = header.readUInt32BE(HEADER.changeCount) === header.readUInt32BE(HEADER.pageCountValidFor);
  return hasCount ? header.readUInt32BE(HEADER.pageCount) * pageBytesOf(header) : 0;
}

function pageBytesOf(header: Buffer): number {
  const stored = header.readUInt16BE(HEADER.pageBytes);
  return stored === 1 ? PAGE_BYTES_MAX : stored;
}

/**
 * Checks and fingerprints a backup that may be a SQLite file. A backup can be larger than memory, so this keeps only
 * the header, the length and a running hash. The result does not depend on how the input is split.
 *
 * For example, if the header declares 100 pages and the stream stops after 60, `end` rejects the file as truncated.
 */
export class SqliteScan {
  readonly #hash = createHash("sha256");
  readonly #header = Buffer.alloc(HEADER.bytes);
  #bytes = 0;

  /** The first byte decides, because an export starts with a different one. */
  get isSqlite(): boolean {
    return this.#header[0] === MAGIC.charCodeAt(0);
  }

  /** @throws `snapshot-refused` */
  push(bytes: Uint8Array): void {
    if (this.#bytes < HEADER.bytes) {
      this.#header.set(bytes.subarray(0, HEADER.bytes - this.#bytes), this.#bytes);
      checkNotSqlDump(this.#header.toString("latin1"));
    }
    this.#bytes += bytes.length;
    if (!this.isSqlite) return;
    if (this.#bytes >= MAGIC.length && !isSqliteFile(this.#header)) throw damaged("the data is not a backup");
    this.#hash.update(bytes);
  }

  /**
   * Returns what identifies the file, in place of the incarnation that an export names.
   *
   * @throws `snapshot-refused`
   */
  end(): IncarnationId {
    if (!Number.isInteger(this.#bytes / pageBytesOf(this.#header)) || this.#bytes < declaredBytes(this.#header))
      throw damaged("the SQLite file is damaged or truncated");
    return this.#hash.digest("hex") as IncarnationId;
  }
}

function damaged(message: string): Error {
  return mosaikError("snapshot-refused", message, { outcome: "not-applied", details: { reason: "damaged" } });
}
