/** The tables that mosaik keeps in every database. They change in the same transactions as the application's rows. */
import { SEED_BYTES } from "../sql/command-format.ts";
import type { SqlConnection } from "../sql/connection.ts";
import { refusalOr, SqlRefusal } from "../sql/outcome.ts";
import type { CommandVerdict } from "./messages.ts";

/** The version of these tables and of the pages' trailers. */
const FORMAT = 1;
const REJECTIONS_MAX = 4_096;
const MESSAGE_CHARACTERS_MAX = 200;

/** The one row of `_mosaik`. */
export interface Mark {
  /** Positions can be compared only within one history. */
  readonly history: string;
  /** Of the last command. */
  readonly position: number;
  /** Of the effects of all commands. */
  readonly digest: number;
  /** Identifies the last command. See `seedOf`. */
  readonly seed: string;
}

export const NO_MARK: Mark = { history: "", position: 0, digest: 0, seed: "" };

export const seedOf = (command: Uint8Array): string => Buffer.from(command.subarray(0, SEED_BYTES)).toString("hex");

/** The statements that start a history. A backup keeps its migrations, so they do not run again. */
export const startOf = (history: string): readonly string[] => [
  "BEGIN",
  "DROP TABLE IF EXISTS _mosaik",
  "DROP TABLE IF EXISTS _mosaik_rejections",
  "DROP TABLE IF EXISTS _mosaik_failed_migrations",
  "CREATE TABLE _mosaik (id INTEGER PRIMARY KEY, format INT, build TEXT, history TEXT, position INT, digest INT, seed TEXT)",
  "CREATE TABLE _mosaik_rejections (id INTEGER PRIMARY KEY, position INT, reason TEXT, message TEXT)",
  "CREATE TABLE _mosaik_failed_migrations (number INT, attempt TEXT, time INT, reason TEXT, message TEXT)",
  "CREATE TABLE IF NOT EXISTS _mosaik_migrations (number INTEGER PRIMARY KEY, digest TEXT)",
  `INSERT INTO _mosaik VALUES (1, ${FORMAT}, sqlite_version(), '${history.replaceAll("'", "''")}', 0, 0, '')`,
  "COMMIT",
];

/**
 * Before `startOf`, it returns 1 for a file that has tables and is not a backup. Nothing shows which migrations such a
 * file has had.
 */
export const IS_FOREIGN = `SELECT max(name = '_mosaik_migrations') IS 0 FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'`;
export const HAS_OWN_FORMAT: string = `SELECT format = ${FORMAT} FROM _mosaik`;
/** The row stays forever, also in backups. */
export const MARK_FOREIGN = "INSERT INTO _mosaik_migrations VALUES (0, 'imported')";

export function readMark(db: SqlConnection): Mark {
  const rows = refusalOr(() => db.own("SELECT format, history, position, digest, seed FROM _mosaik"));
  if (rows instanceof SqlRefusal || rows[0] === undefined) return NO_MARK;
  const [format, history, position, digest, seed] = rows[0] as [number, string, number, number, string];
  if (format > FORMAT) throw new Error(`it has format ${format}, which needs a newer version of mosaik`);
  return { history, position, digest, seed };
}

export function writeMark(db: SqlConnection, { history, position, digest, seed }: Mark): void {
  db.own("UPDATE _mosaik SET history = ?, position = ?, digest = ?, seed = ?", [history, position, digest, seed]);
}

/**
 * Runs for each rejection instead of once for a batch, because the size of the file must not depend on where batches
 * end.
 */
export function recordRejection(db: SqlConnection, position: number, refusal: SqlRefusal, version: number): void {
  const { reason, message, code } = refusal;
  // A full database must still record that it is full. The next command sets its own limit again.
  db.limitFile(Number.POSITIVE_INFINITY);
  // Since version 2, the code follows the reason.
  const row = [
    position,
    version >= 2 && code !== undefined ? `${reason} ${code}` : reason,
    message.slice(0, MESSAGE_CHARACTERS_MAX),
  ];
  db.own("INSERT INTO _mosaik_rejections VALUES (NULL, ?, ?, ?)", row);
  db.own("DELETE FROM _mosaik_rejections WHERE id = last_insert_rowid() - ?", [REJECTIONS_MAX]);
}

/** @param position - of a command that the file has */
export function verdictAt(db: SqlConnection, position: number): CommandVerdict {
  const [found] = db.own("SELECT reason, message FROM _mosaik_rejections WHERE position = ?", [position]);
  if (found !== undefined) {
    const [reason, code] = (found[0] as string).split(" ");
    return new SqlRefusal(reason as string, found[1] as string, code);
  }
  const [oldest] = db.own("SELECT id, position FROM _mosaik_rejections ORDER BY id LIMIT 1") as [number, number][];
  return oldest !== undefined && oldest[0] > 1 && position < oldest[1] ? "too-old" : "applied";
}
