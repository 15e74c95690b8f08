// A backend for the SQLite built into Node.js 22.13 and newer. It is synchronous, so each disk sync blocks the event loop.
import { DatabaseSync } from "node:sqlite";
import type { KeyValueDatabase } from "mosaik/stores";

export function sqliteDatabase(path: string): KeyValueDatabase {
  const database = new DatabaseSync(path);
  // With `synchronous = NORMAL`, a transaction returns before it is synced, so a power failure could lose acknowledged writes.
  database.exec(`
    PRAGMA busy_timeout = 5000;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA fullfsync = ON; -- macOS syncs only to the cache of the disk without it
    CREATE TABLE IF NOT EXISTS pairs (key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID;
  `);
  const get = database.prepare("SELECT value FROM pairs WHERE key = ?");
  const put = database.prepare("INSERT OR REPLACE INTO pairs VALUES (?, ?)");
  const remove = database.prepare("DELETE FROM pairs WHERE key >= ? AND key < ?");
  return {
    get: (key) => get.get(key)?.["value"] as Uint8Array | undefined,
    transaction: async (work) => {
      database.exec("BEGIN IMMEDIATE");
      try {
        work({
          put: (key, value) => void put.run(key, value),
          remove: (from, to) => void remove.run(from, to),
        });
        database.exec("COMMIT");
      } catch (error) {
        undo(database);
        throw error;
      }
    },
  };
}

function undo(database: DatabaseSync): void {
  try {
    database.exec("ROLLBACK");
  } catch {
    // SQLite has already rolled back, for example because the disk is full.
  }
}
