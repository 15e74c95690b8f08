import { deepEqual, equal, match } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { LibsqlServer } from "../../../src/sqlite/libsql/server.ts";
import { runMain } from "./in-process.ts";
import { METRICS_TOKEN, serveHere, TOKEN } from "./serve-kit.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-sql-"));
const variables = { MOSAIK_SQL_TOKEN: TOKEN };
let served: Awaited<ReturnType<typeof serveHere>>;
before(async () => {
  served = await serveHere(["database:orders", "--data-dir", folder], variables);
});
after(async () => {
  await served.stop();
  rmSync(folder, { recursive: true, force: true });
});

it("a server without collections has a probe and metrics, and `--json` keeps columns of one name", async () => {
  const { stdout } = await runMain(["sql", "orders", "SELECT 1 id, 2 id", "--json", "--url", served.url], variables);
  deepEqual(JSON.parse(stdout).results[0].rows, [{ id: 1, "id:2": 2 }]);
  const headers = { authorization: `Bearer ${METRICS_TOKEN}` };
  for (const path of ["readyz?group=orders", "metrics"])
    equal((await fetch(`${served.url}${path}`, { method: "HEAD", headers })).status, 200, path);
});

it("`mosaik serve` passes its SQL limits to its databases", async () => {
  const count = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 9000) SELECT count(*) FROM c";
  await using limited = await serveHere(["database:orders", "--max-steps", "5000", "--sql-timeout", "2m"], variables);
  match((await runMain(["sql", "orders", count, "--url", limited.url], variables)).stderr, /after 5000 steps/);
  for (const option of ["--max-steps=many", "--sql-timeout=0s"])
    match((await runMain(["serve", "shop", "database:orders", option], variables)).stderr, /must be/);
});

const write = (script: string) => runMain(["sql", "orders", script, "--write", "--url", served.url], variables);

it("a transaction of over 16 MiB writes nothing, and the error says what to do", async () => {
  for (const mebibytes of [17, 25]) {
    const inserts = `INSERT INTO large VALUES ('${"x".repeat(2 ** 20)}');`.repeat(mebibytes);
    const { exitCode, stderr } = await write(`BEGIN; CREATE TABLE large (text); ${inserts} COMMIT`);
    match(stderr, /Split a transaction of over 16 MiB into several/);
    deepEqual([exitCode, (await write(".tables large")).stdout], [1, ""]);
  }
});

it("a compact batch rejects a reader's write, and statements that are not strings", async () => {
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json", "mosaik-read-only": "1" };
  const batches = [["CREATE TABLE denied (a)"], [1], null].map((statements) => ({ type: "mosaik_batch", statements }));
  const body = JSON.stringify({ requests: [...batches, { type: "close" }] });
  const reply = await fetch(`${served.url}orders/v3/pipeline`, { method: "POST", headers, body });
  match(await reply.text(), /SQLITE_READONLY.*only strings.*must be an array/);
});

for (const way of ["gateway", "socket"]) {
  describe(`\`mosaik sql\` through the ${way}`, () => {
    const sql = (...args: string[]) =>
      runMain(
        ["sql", "orders", ...args, ...(way === "socket" ? ["--data-dir", folder] : ["--url", served.url])],
        variables,
      );
    const count = async () =>
      JSON.parse((await sql(`SELECT count(*) AS n FROM ${way}`, "--json")).stdout).results[0].rows[0].n;

    it("runs a file as Windows saves it, and prints a table", async () => {
      const file = join(folder, "setup.sql");
      const lines = [
        `CREATE TABLE ${way} (id, name);`,
        "-- a comment;",
        `INSERT INTO ${way} VALUES (1, 'a;b'), (x'00ff', NULL)`,
      ];
      writeFileSync(file, `\ufeff${lines.join("\r\n")}`);
      equal((await sql("--file", file, "--write")).exitCode, 0);
      equal((await sql(`SELECT * FROM ${way}`)).stdout, "id        name\n1         a;b\nx'00ff'   NULL\n");
    });

    it("accepts ANALYZE and VACUUM only with `--write`", async () => {
      for (const upkeep of ["ANALYZE", "VACUUM", "PRAGMA incremental_vacuum"]) {
        equal((await sql(`${upkeep}; BEGIN; ${upkeep}; COMMIT`, "--write")).exitCode, 0, upkeep);
        equal((await sql(upkeep)).exitCode, 1, upkeep);
      }
    });

    it("has the dot commands of `sqlite3`, but not inside a statement or a comment", async () => {
      const file = join(folder, "a view.sql");
      const view = `CREATE VIEW ${way}_view AS\n\tSELECT 'a\n.quit\n' || char(27) AS text, 1 AS n;\n`;
      writeFileSync(file, `/*\n.quit\n*/\n${view}.tables ${way}%\r\n`);
      const script = `.read "${file}"\n.schema ${way}_view\nSELECT * FROM ${way}_view;\n.quit\nSELECT 1`;
      const table = "text     n\na        1\n.quit\n\\u001b\n";
      equal((await sql(script, "--write")).stdout, `${way}\n${way}_view\n${view}${table}`);
      writeFileSync(file, `.read ${file}`);
      match((await sql("--file", file)).stderr, /nested too deeply/);
      match((await sql(".dump")).stderr, /unknown command/);
    });

    it("sends a request of more than 2 MiB", async () => {
      const { stdout } = await sql(`PRAGMA /* ${"x".repeat(3_000_000)} */ foreign_keys`);
      equal(stdout, "foreign_keys\n1\n");
    });

    it("writes nothing without `--write`, without COMMIT, or in a transaction with an error", async () => {
      const refused = await sql(`WITH one AS (SELECT 1) DELETE FROM ${way}`);
      match(refused.stderr, /pass `--write`/);
      const open = await sql(`BEGIN; DELETE FROM ${way}`, "--write");
      match(open.stderr, /rolled back/);
      const failed = await sql(`BEGIN; DELETE FROM ${way}; SELECT nothing; COMMIT`, "--write");
      match(failed.stderr, /statement 3 failed/);
      deepEqual([refused.exitCode, open.exitCode, failed.exitCode, await count()], [1, 1, 1, 2]);
    });

    it("keeps the result and the number of each statement in a transaction", async () => {
      const body = `SAVEPOINT a; DELETE FROM ${way}; ROLLBACK TO a; SELECT count(*) AS n FROM ${way}`;
      const { results } = JSON.parse((await sql(`BEGIN; ${body}; END`, "--write", "--json")).stdout);
      deepEqual([results.length, results[2].changes, results[4].rows], [6, 2, [{ n: 2 }]]);
      for (const [script, error] of [
        [`BEGIN; ${body}; COMMIT; BEGIN; DELETE FROM missing; COMMIT`, /statement 8 failed: no such table/],
        [`BEGIN; DELETE FROM ${way};\n.read missing.sql\nCOMMIT`, /statement 3 failed: cannot read/],
        [`BEGIN; DELETE FROM ${way}; BEGIN; COMMIT`, /statement 3 failed: cannot start/],
        [`BEGIN; DELETE FROM ${way}; ROLLBACK; COMMIT`, /statement 4 failed: cannot commit/],
        [`BEGIN READONLY; DELETE FROM ${way}; COMMIT`, /statement 2 failed: .*readonly/],
      ] as const)
        match((await sql(script, "--write")).stderr, error);
      match((await sql(`BEGIN; DELETE FROM ${way}; COMMIT`)).stderr, /statement 2 failed: .*pass `--write`/);
      equal(
        (await sql("BEGIN; CREATE TABLE draft (a);\n.tables draft\nDROP TABLE draft; COMMIT", "--write")).stdout,
        "draft\n",
      );
      equal(await count(), 2);
    });

    it("sends a transaction as one write, with the files that it reads", async (context) => {
      const file = join(folder, "rows.sql");
      writeFileSync(file, `INSERT INTO ${way} VALUES (2, 'tea');\n`.repeat(5_000));
      const { mock } = context.mock.method(LibsqlServer.prototype, "serve");
      const { stderr } = await sql(`BEGIN;\n.read ${file}\nCOMMIT;`, "--write");
      // The second request closes the connection.
      deepEqual([stderr, mock.callCount(), await count()], ["5000 rows changed\n", 2, 5_002]);
    });
  });
}
