import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { test } from "node:test";
import type { SqlCommand, Statement } from "../../../src/sqlite/sql/command-format.ts";
import type { SqlRefusal, Value } from "../../../src/sqlite/sql/outcome.ts";
import { compareBatchings } from "./batchings.ts";
import { commandOf, Replica, reasonOf, rowsOf } from "./replica.ts";

const ROWS = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)";

test("mixed commands end alike singly, in batches, and with restarts", () => compareBatchings(1, 200));

test("what would differ between members is not allowed", () => {
  const replica = new Replica("CREATE TABLE t (x); CREATE VIRTUAL TABLE w USING fts5 (a)");
  const denied =
    `ATTACH 'other' AS other; CREATE TEMP TABLE lost (x); CREATE TABLE temp.lost (x); CREATE TEMP VIEW lost AS SELECT 1;
    CREATE VIRTUAL TABLE temp.lost USING fts5 (a);
    PRAGMA foreign_keys = OFF; PRAGMA optimize; PRAGMA data_version; PRAGMA max_page_count = 1;
    SELECT * FROM pragma_data_version; SELECT * FROM pragma_secure_delete; ANALYZE t; SELECT CHANGES(); CREATE TABLE d (x DEFAULT (total_changes())); COMMIT;
    RELEASE Mosaik; EXPLAIN SELECT 1; SELECT * FROM _MOSAIK; INSERT INTO t (x) SELECT * FROM _mosaik; DELETE FROM _Mosaik_Migrations;
    DROP TABLE _mosaik; CREATE INDEX i ON _mosaik (position); CREATE TABLE _MOSAIK_next (x); ALTER TABLE t RENAME TO _Mosaik_next;
    ALTER TABLE _mosaik ADD x; CREATE INDEX _mosaik_next ON t (x)`.split(";");
  const triggers = ["g AFTER UPDATE ON _mosaik", "temp.g AFTER UPDATE ON t"].map(
    (on) => `CREATE TRIGGER ${on} BEGIN SELECT 1; END`,
  );
  for (const sql of [...denied, ...triggers]) equal(reasonOf(replica.run(sql)), "not-allowed", sql);
  const impossible =
    "VACUUM; DELETE FROM w_data; DELETE FROM sqlite_schema; SELECT * FROM sqlite_stmt; SELECT * FROM sqlite_dbpage";
  for (const sql of impossible.split(";")) equal(reasonOf(replica.run(sql)), "sql", sql);
  for (const sql of ["REINDEX", "PRAGMA table_info(t)", "ALTER TABLE t RENAME TO u"]) rowsOf(replica.run(sql));
});

test("reads and rehearsals leave no trace", () => {
  const replica = new Replica("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
  rowsOf(replica.rehearsal.run(commandOf("INSERT INTO t VALUES (7)")).outcome);
  rowsOf(replica.run(["SAVEPOINT open", "SELECT last_insert_rowid()"]));
  for (const sql of ["SAVEPOINT open", "BEGIN", "SELECT last_insert_rowid()"])
    equal(reasonOf(replica.read(sql)), "not-allowed");
  equal(reasonOf(replica.read("DELETE FROM t")), "writes");
  equal(reasonOf(replica.run("ROLLBACK TO open")), "sql");
  const insert = "INSERT INTO t VALUES (last_insert_rowid() + 1), (NULL) RETURNING id";
  deepEqual(rowsOf(replica.run(insert, { version: 1 })), [[1], [2]]);
});

test("a command that ends the transaction or breaks a deferred key fails alone", () => {
  const replica = new Replica(
    "CREATE TABLE t (x UNIQUE); CREATE TABLE child (x REFERENCES t (x) DEFERRABLE INITIALLY DEFERRED)",
  );
  const outcomes = replica.apply([
    commandOf("INSERT INTO t VALUES (1)"),
    commandOf("INSERT OR ROLLBACK INTO t VALUES (1)"),
    commandOf("INSERT OR FAIL INTO t VALUES (9), (1)"),
    commandOf(`${ROWS} INSERT INTO t SELECT -i FROM n`, { maxSteps: 5_000 }),
    commandOf("INSERT INTO t VALUES (zeroblob(100000))", { maxBytes: 50_000 }),
    commandOf("INSERT INTO child VALUES (2)"),
    commandOf(["INSERT INTO child VALUES (2)", "INSERT INTO t VALUES (2)"]),
  ]);
  deepEqual(outcomes.map(reasonOf), ["ok", "unique", "unique", "too-many-steps", "full", "foreign-key", "ok"]);
  deepEqual(rowsOf(replica.read("SELECT x FROM t")), [[1], [2]]);
});

test("an index of FTS5 that does not fit fails the command that filled it", () => {
  const replica = new Replica("CREATE VIRTUAL TABLE w USING fts5 (a, content = '')");
  const fill = `${ROWS} INSERT INTO w SELECT group_concat(hex(randomblob(9)), ' ') FROM (SELECT i FROM n LIMIT 5000)`;
  const outcomes = replica.apply(
    [fill, "INSERT INTO w VALUES ('a')"].map((sql) => commandOf(sql, { maxBytes: 60_000 })),
  );
  deepEqual(outcomes.map(reasonOf), ["full", "ok"]);
});

test("plans follow the stored statistics, whether or not the connection has restarted", () => {
  const replica = new Replica(`CREATE TABLE t (a, b); CREATE INDEX ia ON t (a); CREATE INDEX ib ON t (b);
    ${ROWS} INSERT INTO t SELECT i, 1 FROM n LIMIT 200; ANALYZE`);
  const plan = (): string => `${rowsOf(replica.read("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1"))}`;
  match(plan(), /INDEX ia/);
  rowsOf(replica.run("UPDATE sqlite_stat1 SET stat = iif(idx = 'ia', '200 200', '200 1')"));
  match(plan(), /INDEX ib/);
  replica.restart();
  match(plan(), /INDEX ib/);
});

test("a failure that a transaction caught must happen again, for the same constraint", () => {
  const replica = new Replica("CREATE TABLE t (a UNIQUE, b UNIQUE); INSERT INTO t VALUES (1, 0)");
  const command = commandOf("INSERT INTO t VALUES (1, 2)");
  const seen = replica.rehearsal.run(command).seen as string;
  const commit: SqlCommand = { ...command, statements: [{ ...(command.statements[0] as Statement), seen }] };
  const after = (sql: string): string => replica.apply([commandOf(sql), commit]).map(reasonOf)[1] as string;
  deepEqual(["SELECT 1", "UPDATE t SET a = 0, b = 2", "DELETE FROM t"].map(after), ["ok", "conflict", "conflict"]);
});

test("parameters are bound, and return as they were", () => {
  const replica = new Replica();
  const echo = (value: Value): unknown =>
    rowsOf(replica.run([], { statements: [{ sql: "SELECT ?1, typeof(?1); -- echo", params: [value] }] }))[0];
  for (const text of ["", "a\0b", "'); DROP TABLE t; --", "\uFEFF😀"]) deepEqual(echo(text), [text, "text"]);
  for (const integer of [2 ** 53 - 1, 2n ** 53n + 1n, -(2n ** 63n)]) deepEqual(echo(integer), [integer, "integer"]);
  for (const real of [0.1, 2 ** 70, Number.NEGATIVE_INFINITY]) deepEqual(echo(real), [real, "real"]);
  deepEqual(echo(new Uint8Array()), [new Uint8Array(), "blob"]);
  deepEqual([-0, Number.NaN, "\ud800"].map(echo), [
    [0, "integer"],
    [null, "null"],
    ["\ufffd", "text"],
  ]);
  for (const sql of ["SELECT 1\0; SELECT 2", "SELECT 1; SELECT 2", "-- nothing", "SELECT ?"])
    equal(reasonOf(replica.run(sql)), "sql");
});

test("the digest tells apart any two writes", () => {
  const replica = new Replica(`CREATE TABLE t (x); CREATE TABLE u (x); CREATE VIRTUAL TABLE w USING fts5 (a);
    CREATE TABLE k (x PRIMARY KEY) WITHOUT ROWID; INSERT INTO k VALUES (1), (2)`);
  const written = (sql: string): number => {
    replica.run([sql, "wrong"]);
    return replica.db.written;
  };
  const values = ["1", "1.0", "'1'", "x'31'", "NULL", "9007199254740992", "9007199254740993"];
  const others = [
    "INSERT INTO u VALUES (1)",
    "INSERT INTO w VALUES ('a')",
    "INSERT INTO w VALUES ('b')",
    "DELETE FROM k WHERE x = 1",
    "DELETE FROM k WHERE x = 2",
  ];
  const writes = [...values.map((value) => `INSERT INTO t VALUES (${value})`), ...others];
  equal(new Set(writes.map(written)).size, writes.length);
});

test("scripts of Drizzle Kit and Prisma rebuild a table without deleting its children", () => {
  const replica = new Replica(`\uFEFFCREATE TABLE p (id INTEGER PRIMARY KEY);\r\n--> statement-breakpoint\r
    CREATE TABLE c (p REFERENCES p ON DELETE CASCADE, note DEFAULT 'a\r\nb'); INSERT INTO p VALUES (1); INSERT INTO c (p) VALUES (1);`);
  const rebuild = (separator: string): string =>
    [
      "CREATE TABLE `new_p` (id INTEGER PRIMARY KEY, n)",
      'INSERT INTO new_p ("id") SELECT "id" FROM p',
      "DROP TABLE p",
      "ALTER TABLE new_p RENAME TO p",
      "",
    ].join(separator);
  const scripts = [
    `PRAGMA foreign_keys=OFF;--> statement-breakpoint\n${rebuild(";--> statement-breakpoint\n")}PRAGMA foreign_keys=ON;`,
    `/*\n Warnings\n*/\nPRAGMA defer_foreign_keys=ON;\nPRAGMA foreign_keys=OFF;\n${rebuild(";\n")}PRAGMA foreign_key_check;\nPRAGMA defer_foreign_keys=OFF;`,
    `PRAGMA foreign_keys=ON; BEGIN TRANSACTION; ${rebuild(";")} COMMIT; -- the end`,
    "-- This is an empty migration.",
  ];
  for (const [i, script] of scripts.entries()) for (const _ of "12") rowsOf(replica.run(script, { migration: i + 2 }));
  deepEqual(rowsOf(replica.read("SELECT * FROM c")), [[1, "a\nb"]]);
  equal(reasonOf(replica.run("SELECT 1", { migration: 2 })), "migration");
  match((replica.run("DELETE FROM p", { migration: 6 }) as SqlRefusal).message, /c refers to a missing row of p/);
  notEqual(rowsOf(replica.read("SELECT * FROM p")).length, 0);
});
