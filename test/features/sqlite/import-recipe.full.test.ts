/** Runs the reference's recipe for migrations that mosaik rejects. The `sqlite3` shell must be installed. */
import { deepEqual, equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";
import { ROOT } from "../../support/root.ts";
import { runMain } from "../cli/in-process.ts";
import { column } from "./kit.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-recipe-"));
after(() => rmSync(folder, { recursive: true }));

const HISTORY = [
  'CREATE TABLE orders (item TEXT NOT NULL CHECK (item <> "none")); INSERT INTO orders VALUES ("tea");',
  `PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, ' NOT NULL', '');`,
  "INSERT INTO orders VALUES (NULL); VACUUM;",
];

test("a history with double-quoted strings and `writable_schema` is imported, and later migrations run", async () => {
  mkdirSync(join(folder, "migrations"));
  for (const [at, sql] of HISTORY.entries()) writeFileSync(join(folder, "migrations", `${at}.sql`), sql);
  const guide = readFileSync(join(ROOT, "docs/reference/databases.md"), "utf8");
  const recipe = /## Migrations that mosaik rejects.*?```sh\n(.*?)```/s.exec(guide)?.[1];
  const dataDir = join(folder, "data");
  mkdirSync(dataDir);
  // The shell only records the arguments of `mosaik`, which then runs in this process.
  const script = `mosaik() { printf '%s\\n' "$@" > arguments; }\n${recipe}`;
  execFileSync("sh", ["-ec", script], { cwd: folder, env: { ...process.env, MOSAIK_DATA_DIR: dataDir } });
  const args = readFileSync(join(folder, "arguments"), "utf8").trim().split("\n");
  const { exitCode, stderr } = await runMain(args.map((one) => (one.endsWith(".sqlite") ? join(folder, one) : one)));
  equal(exitCode, 0, stderr);

  const migrations = [...HISTORY, "INSERT INTO orders VALUES ('milk'); VACUUM;"];
  const Orders = defineDatabase("orders", { migrations, baseline: HISTORY.length });
  for (const start of ["first start", "restart"]) {
    await using network = await Network.create("shop", { dataDir, listen: "127.0.0.1:0", expect: 1, logger: false });
    const db = openDatabase(network, Orders);
    await db.when.online();
    deepEqual(await column(db, "SELECT item FROM orders"), ["tea", null, "milk"], start);
  }
});
