/** The table of the outbox, and the statements on it. */

/**
 * The script that creates the outbox's table. Its text never changes, because stored databases have its digest among
 * their migrations, and an application's list may have a copy of it.
 *
 * A row is a message: `queue` is `GROUP/QUEUE`, and `options` is JSON. `value` is a blob in the queue's encoding, or
 * JSON if your own SQL inserts it.
 */
export const OUTBOX_MIGRATION: string = `CREATE TABLE IF NOT EXISTS mosaik_outbox (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  queue TEXT NOT NULL,
  value TEXT NOT NULL,
  options TEXT NOT NULL DEFAULT '{}',
  key TEXT NOT NULL DEFAULT (lower(hex(randomblob(16)))),
  origin TEXT
);
CREATE INDEX IF NOT EXISTS mosaik_outbox_by_queue ON mosaik_outbox (queue, id)`;

export interface OutboxRow {
  /** Ascends in the order of the commits. After a restore, the numbers that came after the backup are used again. */
  readonly id: number;
  /** Unique, even after a restore. */
  readonly key: string;
  /** The incarnation that `id` belongs to, unless that is the current one. */
  readonly origin: string | null;
  readonly value: string | Uint8Array;
  readonly options: string;
  /** The position in `origin` at which the backup was taken. Null if 0.6.0 has restored it. */
  readonly savedAt: number | null;
  /** The result of `READ_COUNT`. */
  readonly delivered: number | null;
}

export const FIND_TABLE = "SELECT 1 FROM sqlite_schema WHERE name = 'mosaik_outbox'";
export const INSERT = "INSERT INTO mosaik_outbox (queue, value, options) VALUES (?, ?, ?)";
export const FIRST_KEY = "SELECT key FROM mosaik_outbox WHERE queue = ? ORDER BY id LIMIT 1";
// The outbox keeps its counters in `sqlite_sequence`, which exists wherever its table does, so they need no migration.
// SQLite ignores the extra rows.
export const READ_COUNT = "SELECT seq FROM sqlite_sequence WHERE name = ?";
/** The parameters are the counter's name, its new value, and its name again. */
export const RAISE_COUNT = `REPLACE INTO sqlite_sequence (rowid, name, seq)
  SELECT max(rowid), ?, max(CAST(? AS INTEGER), coalesce(max(seq), 0)) FROM sqlite_sequence WHERE name = ?`;
/** The parameters are the counter's name, the queue, a count, and the bytes after which no further message is read. */
export const FIRST_MESSAGES = `SELECT id, key, origin, value, options, (${READ_COUNT}) AS delivered,
  (SELECT seq FROM sqlite_sequence WHERE name = '_mosaik_saved:' || origin) AS savedAt
FROM mosaik_outbox WHERE id IN (
  SELECT id FROM (
    SELECT id, sum(bytes) OVER (ORDER BY id) - bytes AS earlier
    FROM (SELECT id, octet_length(value) + octet_length(options) AS bytes FROM mosaik_outbox WHERE queue = ? ORDER BY id LIMIT ?)
  ) WHERE earlier < ?
) ORDER BY id`;
/** The statement names the keys, because it may arrive after a restore. */
export const DELETE =
  "DELETE FROM mosaik_outbox WHERE queue = ? AND id <= ? AND key IN (SELECT value FROM json_each(?))";
/** Runs when a backup is restored. The messages in it may have been delivered since. */
export const STAMP_ORIGIN = "UPDATE mosaik_outbox SET origin = (SELECT history FROM _mosaik) WHERE origin IS NULL";
/** Runs after `STAMP_ORIGIN`. */
export const STAMP_POSITION = `INSERT INTO sqlite_sequence
  SELECT '_mosaik_saved:' || history, position FROM _mosaik WHERE history IN (SELECT origin FROM mosaik_outbox)`;
