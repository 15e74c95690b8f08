import type { DatabaseSync } from "node:sqlite";
import type { LogPosition } from "mosaik";
import type { LogStore, LogStoreEntry } from "mosaik/stores";

/** Keeps a group's log in a table. The first row is the base, and the other rows are the entries. */
export function sqliteLog(db: DatabaseSync, group: string): LogStore {
  const log = `log_${group}`;
  db.exec(`
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; PRAGMA secure_delete = ON;
    CREATE TABLE IF NOT EXISTS ${log} (id INTEGER PRIMARY KEY, term INTEGER, data BLOB);
    INSERT INTO ${log} SELECT 0, 0, NULL WHERE NOT EXISTS (SELECT 1 FROM ${log});
  `);
  const select = (clause: string, ...values: number[]) =>
    db.prepare(`SELECT id AS "index", term, data FROM ${log} ${clause}`).all(...values) as unknown as LogStoreEntry[];
  const base = () => select("ORDER BY id LIMIT 1")[0] as LogPosition;
  const last = () => select("ORDER BY id DESC LIMIT 1")[0] as LogPosition;
  const getRange = (from: number, to: number) =>
    select("WHERE id BETWEEN ? AND ? ORDER BY id", Math.max(from, base().index + 1), to);
  const insert = db.prepare(`INSERT INTO ${log} (term, data) VALUES (?, ?)`);
  return {
    append: (data, term) => Number(insert.run(term, data).lastInsertRowid),
    available: () => ({ start: base().index, end: last().index }),
    get: (index) => getRange(index, index)[0],
    getRange,
    truncate: (from) => db.exec(`DELETE FROM ${log} WHERE id >= ${from}`),
    last,
    termAt: (index) => (index === 0 ? 0 : select("WHERE id = ?", index)[0]?.term),
    // Leaves no command in the base or in SQLite's journal, so that `group.compact()` erases data.
    prunePrefix: (upTo) =>
      db.exec(`
        BEGIN; DELETE FROM ${log} WHERE id < ${upTo}; UPDATE ${log} SET data = NULL WHERE id = ${upTo}; COMMIT;
        PRAGMA wal_checkpoint(TRUNCATE);
      `),
    resetTo: ({ index, term }) =>
      db.exec(`BEGIN; DELETE FROM ${log}; INSERT INTO ${log} VALUES (${index}, ${term}, NULL); COMMIT`),
  };
}
