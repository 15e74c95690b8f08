/** The table of the outbox, and the statements on it. */

/**
 * The script that creates the outbox's table. A database from `defineDatabase` does not need it. If you open one by name,
 * append it to `migrations` once: its text never changes.
 *
 * A row is a message: `queue` is `GROUP/QUEUE`, and `options` is JSON. `value` is a blob in the queue's encoding, or JSON if your own SQL inserts it.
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
}

export const FIND_TABLE = "SELECT 1 FROM sqlite_schema WHERE name = 'mosaik_outbox'";
export const INSERT = "INSERT INTO mosaik_outbox (queue, value, options) VALUES (?, ?, ?)";
export const FIRST_KEY = "SELECT key FROM mosaik_outbox WHERE queue = ? ORDER BY id LIMIT 1";
/** The parameters are the queue, a count, and the bytes after which no further message is read. */
export const FIRST_MESSAGES = `SELECT id, key, origin, value, options FROM mosaik_outbox WHERE id IN (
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
