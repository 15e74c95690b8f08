import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import initSqlite from "@sqlite.org/sqlite-wasm";
import { SeededRandom } from "../../../src/env/index.ts";
import { SEEDS } from "../../support/seeds.ts";
import { compareBatchings } from "./batchings.ts";
import { withDatabase } from "./kit.ts";
import { Replica, reasonOf } from "./replica.ts";
import { SCHEMA, sqlGenerator } from "./sql-generator.ts";

const STATEMENTS = 3_000;
const TABLES = ["users", "orders", "counters", "notes", "audit", "words", "boxes", "sqlite_sequence"];

/** The rows of each statement, or its error message, from the same build through its own JavaScript API. */
async function runDirectly(statements: readonly string[]): Promise<unknown[]> {
  const sqlite = await initSqlite();
  // It would log each failed statement.
  Object.assign(sqlite.config, { warn: () => {} });
  const db = new sqlite.oo1.DB();
  db.exec(`PRAGMA page_size = 4096; PRAGMA foreign_keys = ON; ${SCHEMA}`);
  const results = statements.map((sql) => {
    try {
      return db.transaction(() => db.selectArrays(sql));
    } catch (cause) {
      return (cause as Error).message.replace(/^.*?result code \d+: /, "");
    }
  });
  db.close();
  return results;
}

test("ordinary SQL gives the same rows and errors on all members as in SQLite itself", async () => {
  const next = sqlGenerator(new SeededRandom(1));
  const statements = [...Array.from({ length: STATEMENTS }, next), ...TABLES.map((name) => `SELECT * FROM ${name}`)];
  const expected = await runDirectly(statements);
  const failures = expected.filter((result) => typeof result === "string").length;
  ok(failures > STATEMENTS / 50 && failures < STATEMENTS / 3, `${failures} statements fail`);
  await withDatabase({ migrations: [SCHEMA] }, async ({ dbs }) => {
    for (const [i, sql] of statements.entries()) {
      const isRead = /^(SELECT|WITH)/.test(sql);
      for (const db of isRead ? dbs : dbs.slice(i % 3, (i % 3) + 1)) {
        const result = await db.query(sql, [], { arrays: true }).then(
          ({ rows }) => rows,
          ({ message }) => message.replace(" (command-rejected)", ""),
        );
        deepEqual(result, expected[i], `statement ${i}: ${sql}: ${result} instead of ${expected[i]}`);
      }
    }
  });
});

test("mixed commands end alike singly, in batches, and with restarts", () => {
  for (const seed of SEEDS) for (const run of [1, 2]) compareBatchings(2 * seed + run, 600);
});

test("aggregating endless JSON and indexing an endless view are rejected", () => {
  const endless = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)";
  const replica = new Replica(`CREATE VIEW v AS ${endless} SELECT i, 'a' AS a FROM n WHERE i < 0;
    CREATE VIRTUAL TABLE words USING fts5 (a, content = v, content_rowid = i)`);
  equal(reasonOf(replica.run(`${endless} SELECT json_group_array(hex(zeroblob(50000))) FROM n`)), "too-large");
  equal(reasonOf(replica.run("INSERT INTO words (words) VALUES ('rebuild')", { maxSteps: 1_000 })), "too-many-steps");
});
