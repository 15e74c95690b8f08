// Ordinary mistakes and odd schemas, which must neither make members differ nor stop the database.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { runBatch } from "../../../src/sqlite/file/batch.ts";
import { convertFile } from "../../../src/sqlite/file/import-file.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { NO_MARK, startOf } from "../../../src/sqlite/file/own-tables.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import { SqlConnection } from "../../../src/sqlite/sql/connection.ts";
import type { SqlOutcome, SqlRefusal } from "../../../src/sqlite/sql/outcome.ts";
import { Sandbox } from "../../../src/sqlite/sql/sandbox.ts";
import { commandAt } from "./engine-kit.ts";
import { commandOf, Replica, reasonOf, rowsOf } from "./replica.ts";

const ENDLESS = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)";
const FAMILY = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)";
const random = (length: number): Uint8Array => new Uint8Array(length);

test("columns of the same name get the same suffixes, whatever the connection has cached", () => {
  const wide = `SELECT * FROM (SELECT ${Array(9).fill("x").join()} FROM t)`;
  const script = `CREATE TABLE t (x); INSERT INTO t (rowid) VALUES (9223372036854775807); CREATE VIEW v AS ${wide}`;
  const statements = [wide, "SELECT * FROM v", `INSERT INTO t SELECT 1 FROM (${wide}) LIMIT 1 RETURNING rowid`];
  const command = commandOf([...statements, "SELECT hex(fts5_locale('en', 'a'))"]);
  const [fresh, ...others] = ["fresh", "cached", "expired", "restarted"].map((past) => {
    const replica = new Replica(script);
    if (past !== "fresh") for (const sql of statements) replica.read(sql);
    if (past === "expired") replica.db.own("PRAGMA foreign_keys=ON");
    if (past === "restarted") replica.restart();
    return [rowsOf(replica.read("SELECT name FROM pragma_table_info('v')")), replica.apply([command])];
  });
  for (const other of others) deepEqual(other, fresh);
});

test("copying large values counts as steps, the same number whatever the connection has cached", () => {
  const replica = new Replica("CREATE TABLE t (x); INSERT INTO t VALUES (zeroblob(8000000))");
  const growing = `WITH RECURSIVE up(path) AS (SELECT '' UNION ALL SELECT printf('%.999c/', 'a') || path FROM up LIMIT 999)
    SELECT max(length(path)) FROM up`;
  equal(reasonOf(replica.run(growing, { maxSteps: 500_000 })), "too-many-steps");
  rowsOf(replica.run("UPDATE t SET x = x || 'a'"));
  const copy = "SELECT length(CAST(printf('%.200000c', 'a') || substr(x, 1, 9) AS BLOB)) FROM t";
  let [low, high] = [0, 2 ** 19];
  while (high - low > 1) {
    const maxSteps = (low + high) / 2;
    if (reasonOf(replica.run(copy, { maxSteps })) === "ok") high = maxSteps;
    else low = maxSteps;
  }
  const afterRestart = (maxSteps: number): string => {
    replica.restart();
    return reasonOf(replica.run(copy, { maxSteps }));
  };
  deepEqual([low, high].map(afterRestart), ["too-many-steps", "ok"]);
  // SQLite reuses a buffer by its size, which therefore must not depend on the state of the heap.
  const { c } = replica.db.box;
  for (const bytes of [8, 16, 24, 100_000, 100_008]) equal(Number(c.sqlite3_msize(c.sqlite3_malloc(bytes))), bytes);
});

test("the steps of a migration follow the size of the file", () => {
  const limitWith = (bytes: number): number => {
    const replica = new Replica(`CREATE TABLE t AS SELECT zeroblob(${bytes})`);
    const endless = `${ENDLESS} SELECT max(length(zeroblob(4000000 + i % 2) || '')) FROM n`;
    const { message } = replica.run(endless, { migration: 2, maxSteps: 1 }) as SqlRefusal;
    return Math.round(Number(/after (\d+) steps/.exec(message)?.[1]) / 1e7);
  };
  deepEqual([0, 100_000].map(limitWith), [10, 11]);
});

test("foreign keys stay on, and cannot refer to mosaik's tables", () => {
  const replica = new Replica(FAMILY);
  for (const sql of ["PRAGMA foreign_keys = ON", "pragma FOREIGN_KEYS=1"]) rowsOf(replica.read(sql));
  for (const sql of [
    "PRAGMA foreign_keys=''",
    "PRAGMA page_size=''",
    "CREATE TABLE z (a REFERENCES _Mosaik (position))",
    "ALTER TABLE c ADD z REFERENCES _mosaik_later",
  ])
    equal(reasonOf(replica.run(sql)), "not-allowed", sql);
  deepEqual(rowsOf(replica.read("PRAGMA foreign_keys")), [[1]]);
});

/** @returns the reasons, which are the same for any size of the batches */
function runBatches(setup: string, statements: readonly string[]): string[] {
  const [singly, together] = [1, statements.length].map((size) => {
    const db = new SqlConnection(sqliteModule(), new MemoryFiles(), "data", random);
    for (const sql of [...startOf("h"), "PRAGMA foreign_keys=OFF", ...setup.split(";"), "PRAGMA foreign_keys=ON"])
      db.own(sql);
    const applies = statements.map((sql, i) => commandAt(i + 1, sql));
    const reasons: string[] = [];
    while (reasons.length < applies.length)
      for (const { outcome } of runBatch(db, NO_MARK, applies.slice(reasons.length, reasons.length + size), () => true))
        reasons.push(reasonOf(outcome as SqlOutcome));
    return reasons;
  });
  deepEqual(together, singly);
  return singly as string[];
}

test("a command that would fail the commit is rejected, wherever batches end", () => {
  const adopting = `${FAMILY}; INSERT INTO c VALUES (7); CREATE VIEW v AS SELECT 1 AS id`;
  const trigger =
    "CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO c VALUES (7); INSERT INTO p VALUES (7); END";
  const statements = [trigger, "INSERT INTO v VALUES (1)", "INSERT INTO c VALUES (8)", "INSERT INTO p VALUES (1)"];
  deepEqual(runBatches(adopting, statements), ["ok", "foreign-key", "foreign-key", "ok"]);
  // With this key, SQLite cannot compile the statements that record a rejection.
  const broken = "CREATE TABLE t (x); CREATE TABLE z (a REFERENCES _mosaik_rejections (reason))";
  const reasons = runBatches(broken, ["INSERT INTO t VALUES (1)", "SELECT nope", "INSERT INTO t VALUES (2)"]);
  deepEqual(reasons, ["ok", "sql", "ok"]);
});

/** Imports the file that a plain SQLite with double-quoted strings makes from the script. */
function imported(script: string): SqlConnection {
  const files = new MemoryFiles();
  const box = new Sandbox(sqliteModule(), files);
  const out = box.c.malloc(4);
  box.c.sqlite3_open_v2(box.put("source"), out, 6, 0);
  box.c.sqlite3__wasm_db_config_ip(box.word(out), 1014, 1, 0);
  equal(box.c.sqlite3_exec(box.word(out), box.put(`PRAGMA journal_mode=OFF; ${script}`), 0, 0, 0), 0);
  box.drop();
  convertFile({ module: sqliteModule(), files, random }, "source", "target", "h");
  return new SqlConnection(sqliteModule(), files, "target", random);
}

test("an imported file works, or is rejected with the reason", () => {
  const db = imported(
    'CREATE TABLE t (s CHECK (s IN ("a", "b"))); CREATE VIRTUAL TABLE w USING fts5 (a); CREATE VIRTUAL TABLE wv USING fts5vocab (w, row)',
  );
  ok(db.own("INSERT INTO t VALUES ('a')"));
  throws(() => db.own("INSERT INTO t VALUES ('c')"), { reason: "check" });
  const fts4 = "INSERT INTO sqlite_schema VALUES ('table', 'f', 'f', 0, 'CREATE VIRTUAL TABLE f USING fts4 (a)')";
  const cases: [string, RegExp][] = [
    [`${FAMILY}; INSERT INTO c VALUES (7)`, /^has rows in c that refer to missing rows of p: list them/],
    [`CREATE VIEW v AS SELECT 1${" OR 2 + 2".repeat(310)}`, /^exceeds a limit of mosaik: schema \(v\).*depth 300/],
    [`CREATE TABLE t (x); PRAGMA writable_schema=ON; ${fts4}`, /^has the virtual table f.*no such module: fts4/],
    ["CREATE TABLE z (a REFERENCES _mosaik (position))", /^has a foreign key from z/],
  ];
  for (const [script, message] of cases) throws(() => imported(script), { message });
});

test("the hidden column of FTS5 does not show how many queries the connection has run", () => {
  const replica = new Replica("CREATE VIRTUAL TABLE w USING fts5 (a); INSERT INTO w VALUES ('tea')");
  const sql = "SELECT w, highlight(w, 0, '<', '>') FROM w('tea')";
  for (let round = 0; round < 3; round++) deepEqual(rowsOf(replica.run(sql)), [[1, "<tea>"]]);
});
