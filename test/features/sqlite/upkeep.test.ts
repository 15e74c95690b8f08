// The statements of other applications' migrations that members do not run.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { it } from "node:test";
import { databaseInternalsOf } from "../../../src/sqlite/handle/database.ts";
import { removeVacuums } from "../../../src/sqlite/text/upkeep.ts";
import { column, withDatabase } from "./kit.ts";

const TABLE = "CREATE TABLE t (a); CREATE INDEX by_a ON t (a); INSERT INTO t VALUES ('tea')";
const alone = { migrations: [TABLE], members: 1 };
const UPKEEP = [
  ...["ANALYZE", "analyze main", 'ANALYZE "main".[t];', "VACUUM", "/* now; */ Vacuum `main`; -- done"],
  ...["PRAGMA incremental_vacuum", "PRAGMA main.incremental_vacuum(-1)", "PRAGMA incremental_vacuum = 200"],
];
const TRIGGER = `CREATE TABLE vacuum (a); -- ; VACUUM;
  CREATE TRIGGER copy AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; INSERT INTO vacuum VALUES ('; VACUUM;'); END;`;
const REJECTED = { code: "command-rejected" };

it("the text that is sent for a migration never changes, because databases store its digest", () => {
  const script = "/* a; */ VACUUM /* b */ main ;\nANALYZE; PRAGMA incremental_vacuum(9); vacuum -- c";
  equal(removeVacuums(script).sql, "/* a; */ ;\nANALYZE; ; ");
  for (const kept of [
    TRIGGER,
    "VACUUM temp",
    "VACUUM INTO 'a'",
    "CREATE TRIGGER x DELETE ON t BEGIN SELECT 1; VACUUM; END",
  ])
    deepEqual(removeVacuums(kept), { sql: kept, removed: [] });
});

it("a connection skips upkeep, and logs the first VACUUM", (context) =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    const { mock } = context.mock.method(databaseInternalsOf(db).logger, "warn", () => {});
    const connection = db.connect();
    const { position } = db.group;
    await connection.exec("ANALYZE; PRAGMA incremental_vacuum");
    equal(mock.callCount(), 0);
    for (const sql of UPKEEP) deepEqual((await db.connect().query(sql)).rows, []);
    equal(db.group.position, position);
    await connection.exec(`${TRIGGER} VACUUM; BEGIN; INSERT INTO t VALUES (1); ${UPKEEP.join("\n;")}; COMMIT`);
    const results = await connection.batch([["VACUUM"], ["INSERT INTO t VALUES (2)"], ["ANALYZE"]]);
    deepEqual(
      results.map(({ changes }) => changes),
      [0, 1, 0],
    );
    deepEqual(await column(db, "SELECT a FROM vacuum"), ["; VACUUM;", "; VACUUM;"]);
    equal(mock.callCount(), 1);
    match(String(mock.calls[0]?.arguments[1]), /to shrink the database.*VACUUM INTO/);
  }));

it("a dump can still load its statistics", () =>
  withDatabase(alone, async ({ dbs: [db] }) => {
    await db.connect().exec("ANALYZE sqlite_schema; INSERT INTO sqlite_stat1 VALUES ('t', 'by_a', '7 1')");
    deepEqual(await column(db, "SELECT stat FROM sqlite_stat1"), ["7 1"]);
  }));

it("read-only access and `db.query` reject upkeep, and nothing accepts VACUUM INTO", () =>
  withDatabase(alone, async ({ dbs: [db], nodes: [node], open }) => {
    const connection = db.connect();
    for (const sql of UPKEEP) {
      await rejects(db.query(sql), REJECTED, sql);
      await connection.query("BEGIN READONLY");
      for (const reader of [connection, db.connect({ readOnly: true })]) {
        await rejects(reader.query(sql), REJECTED, sql);
        await rejects(reader.batch([[sql]]), REJECTED, sql);
      }
      await connection.query("ROLLBACK");
    }
    await rejects(connection.query("VACUUM; DELETE FROM t"), REJECTED);
    for (const sql of ["VACUUM INTO 'copy'", "VACUUM main /**/ INTO 'copy'", "VACUUM other", "ANALYZE t t"]) {
      await rejects(connection.query(sql), REJECTED, sql);
      await rejects(open(node, { migrations: [TABLE, sql] }).when.online(), /migration 2 failed/);
    }
  }));

it("a migration skips VACUUM, runs ANALYZE, and still matches after a restart", (context) =>
  withDatabase(alone, async ({ dbs: [first], nodes: [node], open }) => {
    const { mock } = context.mock.method(databaseInternalsOf(first).logger, "warn", () => {});
    const migrations = [TABLE, "VACUUM", `${TRIGGER}\nVACUUM\n; INSERT INTO t VALUES (1); ${UPKEEP.join("\n;")}`];
    await open(node, { migrations }).when.online();
    equal(mock.callCount(), 1);
    node.crash();
    await node.restart();
    const db = open(node, { migrations: migrations.map((sql) => `\ufeff${sql.replaceAll("\n", "\r\n")}`) });
    deepEqual(await column(db, "SELECT a FROM vacuum"), ["; VACUUM;"]);
    deepEqual(await column(db, "SELECT stat FROM sqlite_stat1 WHERE idx = 'by_a'"), ["2 1"]);
    await rejects(open(node, { migrations: [TABLE, "VACUUM; DELETE FROM t"] }).when.online(), /migration 2 differs/);
  }));

it("the errors for double-quoted strings and `writable_schema` recommend an import", () =>
  withDatabase(alone, async ({ dbs: [db], nodes: [node], open }) => {
    const hint = { ...REJECTED, message: /run the migration history on a local SQLite file, and import that file/ };
    const connection = db.connect();
    for (const sql of [
      'UPDATE t SET a = "milk"',
      'CREATE TABLE u (a CHECK (a IN ("x")))',
      "PRAGMA Writable_Schema = ON",
    ]) {
      await rejects(connection.query(sql), hint);
      await rejects(connection.exec(`BEGIN; INSERT INTO t VALUES (1); ${sql}`), hint);
      // The commit compares the error with that of each member, which has no hint.
      await connection.query("COMMIT");
      await rejects(open(node, { migrations: [TABLE, sql] }).when.online(), hint);
    }
    deepEqual(await column(db, "SELECT a FROM t ORDER BY rowid"), ["tea", 1, 1, 1]);
  }));

it("a rebuild that selects a new column from the old table is called wrong before an import is mentioned", () =>
  withDatabase(alone, async ({ nodes: [node], open }) => {
    const rebuild = (columns: string) => `
      CREATE TABLE __new_t (a, room DEFAULT 'any');
      INSERT INTO __new_t (${columns}) SELECT ${columns} FROM t;
      DROP TABLE t;
      ALTER TABLE __new_t RENAME TO t`;
    const wrong = open(node, { migrations: [TABLE, rebuild('"a", "room"')] });
    const message = /"room".* may be wrong.* correct the SQL.* in every row\. Only if .* a string.* local SQLite file/;
    await rejects(wrong.when.online(), { ...REJECTED, message });
    match(node.network.status().problems.find(({ code }) => code === "migration-failed")?.message ?? "", message);
    await wrong.close();
    const corrected = open(node, { migrations: [TABLE, rebuild('"a"')] });
    deepEqual(await column(corrected, "SELECT a || ' in ' || room FROM t"), ["tea in any"]);
  }));
