/** The experiments on the state of a connection. */
import { offsetsIn, type Probe, type Search } from "./probe.ts";

const CONNECTION_OFFSETS = offsetsIn(1_024);

export function findConnection(probe: Probe, search: Search): void {
  const { db } = probe;
  const { c } = probe.box;
  search.find("CONNECTION.databases", CONNECTION_OFFSETS, (keep) => {
    // A third database moves the list, whose entries start with their names.
    for (const sql of ["SELECT 1", "ATTACH ':memory:' AS other"]) {
      probe.run(sql);
      keep((offset) => probe.word(probe.word(db + offset)) === c.sqlite3_db_name(db, 0));
    }
  });
  search.find("CONNECTION.isInterrupted", CONNECTION_OFFSETS, (keep) => {
    keep((offset) => probe.word(db + offset) === 0);
    c.sqlite3_interrupt(db);
    keep((offset) => probe.word(db + offset) === 1);
    keep((offset) => {
      probe.box.setWord(db + offset, 0);
      return c.sqlite3_is_interrupted(db) === 0;
    });
  });
  search.find("CONNECTION.virtualTablesInUse", CONNECTION_OFFSETS, (keep) => {
    probe.run("CREATE VIRTUAL TABLE words USING fts5(text); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)");
    // Each table may keep a statement open, so without this one the count of running statements would match too.
    const statement = probe.prepare("SELECT * FROM sqlite_schema");
    c.sqlite3_step(statement);
    for (const [sql, count] of [
      ["BEGIN; INSERT INTO words VALUES ('a')", 1],
      ["INSERT INTO words VALUES ('b')", 1],
      ["INSERT INTO boxes VALUES (1, 2, 3)", 2],
      ["COMMIT", 0],
    ] as const) {
      probe.run(sql);
      keep((offset) => probe.word(db + offset) === count);
    }
    c.sqlite3_finalize(statement);
  });
  search.find("CONNECTION.deferredViolations", CONNECTION_OFFSETS, (keep) => {
    probe.run(`PRAGMA foreign_keys=OFF; CREATE TABLE parents (id INTEGER PRIMARY KEY);
      CREATE TABLE children (parent REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO children VALUES (1), (1); PRAGMA foreign_keys=ON`);
    // The parent also resolves the two older orphans, which were never counted.
    for (const [sql, count] of [
      ["BEGIN; INSERT INTO children VALUES (1), (1), (1)", 3],
      ["INSERT INTO parents VALUES (1)", -2],
      ["ROLLBACK", 0],
    ] as const) {
      probe.run(sql);
      keep((offset) => probe.int64(db + offset) === count);
    }
  });
}

export function findFts5Cursors(probe: Probe, search: Search): void {
  const { box } = probe;
  search.find("FTS5_CURSORS", offsetsIn(128), (keep) => {
    probe.run("CREATE VIRTUAL TABLE words USING fts5(text); INSERT INTO words VALUES ('a')");
    const statement = probe.prepare("SELECT fts5(?)");
    box.c.sqlite3_bind_pointer(statement, 1, probe.out, box.put("fts5_api_ptr"), 0);
    box.c.sqlite3_step(statement);
    box.c.sqlite3_finalize(statement);
    const fts5 = probe.word(probe.out);
    const openCursor = (): number => probe.number("SELECT words FROM words");
    for (let round = 0; round < 2; round++) {
      const id = openCursor();
      keep((offset) => probe.int64(fts5 + offset) === id);
    }
    keep((offset) => {
      box.bytes.writeBigInt64LE(2n ** 40n, fts5 + offset);
      return openCursor() === 2 ** 40 + 1;
    });
  });
}
