// Each real tool creates `orders` and `lines`, and then makes `orders.item` required while both have rows.
// It does so on a local file and on a database, which must end up with the same schema and rows.
import { deepEqual, doesNotMatch, equal, rejects } from "node:assert/strict";
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { type Database, knexOf, typeormOf } from "../../../src/sqlite/index.ts";
import { TOKEN } from "../../features/cli/serve-kit.ts";
import { endOf, kill } from "../../support/children.ts";
import { tool } from "./programs.ts";
import { findMigrationTools } from "./sql-packages.ts";
import { projectOf, serve } from "./sql-project.ts";

const { modules, migrationModules, node, python } = findMigrationTools(tool("python"));
const { createClient } = createRequire(modules)("@libsql/client");

/** A database behind a gateway, or a local file. */
interface Target {
  readonly url: string;
  readonly db?: Database;
}

interface Step extends Target {
  readonly t: TestContext;
  readonly project: string;
  readonly migration: 1 | 2;
}

interface Migrator {
  readonly name: string;
  readonly modules: string;
  /** Writes the files of a migration, once for both targets. */
  generate?(step: Step): Promise<void>;
  migrate(step: Step): Promise<void>;
}

async function run({ t, project, url, migration }: Step, command: string, args: string[], more = {}): Promise<void> {
  const env = { HOME: project, DATABASE_URL: url, MOSAIK_SQL_TOKEN: TOKEN, MIGRATION: `${migration}`, ...more };
  const child = spawn(command, args, { cwd: project, env, stdio: ["ignore", "pipe", "pipe"] });
  t.after(() => kill(child));
  const { exitCode, stdout, stderr } = await endOf(child);
  const output = `migration ${migration} of ${url}: ${stdout}${stderr}`;
  equal(exitCode, 0, output);
  // drizzle-kit exits with 0 after some failures.
  doesNotMatch(output, /Error\b/);
}

async function runInProcess(step: Step, file: string): Promise<void> {
  const { migrate } = await import(pathToFileURL(join(step.project, file)).href);
  await migrate({ ...step, knexOf, typeormOf });
}

function drizzleKit(version: string, modules: string, dialect: string): Migrator[] {
  const name = `drizzle-kit ${version} with the dialect ${dialect}`;
  const command = (verb: string) => (step: Step) =>
    run(step, node, ["node_modules/.bin/drizzle-kit", verb, "--config=drizzle.config.mjs"], { DIALECT: dialect });
  return [
    { name: `${name}: push`, modules, migrate: command("push") },
    { name: `${name}: migrate`, modules, generate: command("generate"), migrate: command("migrate") },
  ];
}

const MIGRATORS: readonly Migrator[] = [
  ...["turso", "sqlite"].flatMap((dialect) => [
    ...drizzleKit("0.31", migrationModules, dialect),
    ...drizzleKit("1.0", modules, dialect),
  ]),
  { name: "Prisma's generated SQL", modules: migrationModules, migrate: (step) => run(step, node, ["prisma.mjs"]) },
  { name: "Knex", modules, migrate: (step) => runInProcess(step, "knex.mjs") },
  { name: "TypeORM", modules, migrate: (step) => runInProcess(step, "typeorm.mjs") },
  { name: "MikroORM", modules: migrationModules, migrate: (step) => run(step, node, ["mikro-orm.mjs"]) },
  { name: "Alembic", modules, migrate: (step) => run(step, python.path, ["with_alembic.py"]) },
];

async function query({ url }: Target, sql: string): Promise<unknown[][]> {
  const client = createClient({ url, authToken: TOKEN });
  try {
    return (await client.execute(sql)).rows.map((row: ArrayLike<unknown>) => Array.from(row));
  } finally {
    client.close();
  }
}

const COMPARED = [
  // libsql's native client changes the case of keywords that it sends, and its ALTER COLUMN drops a line break.
  "SELECT type, name, tbl_name, lower(replace(sql, char(10), '')) FROM sqlite_master ORDER BY name",
  "SELECT * FROM orders ORDER BY id",
  "PRAGMA foreign_key_check",
  "PRAGMA integrity_check",
];

describe("a second migration alters a column of a parent table with rows", () => {
  for (const { name, modules, generate, migrate } of MIGRATORS) {
    it(name, { timeout: 300_000 }, async (t) => {
      const project = projectOf(t, "sql-migrations", modules);
      const local = { url: `file:${join(project, "local.db")}` };
      const served = await serve(t);
      const migrateBoth = async (migration: 1 | 2): Promise<void> => {
        await generate?.({ t, project, migration, ...local });
        for (const target of [local, served]) await migrate({ t, project, migration, ...target });
      };

      await migrateBoth(1);
      for (const target of [local, served]) {
        await query(target, "INSERT INTO orders (id, item) VALUES (7, 'milk'), (8, 'rice')");
        await query(target, "INSERT INTO lines (id, parent) VALUES (1, 7), (2, 7), (3, 8)");
      }
      await migrateBoth(2);

      for (const sql of COMPARED) deepEqual(await query(served, sql), await query(local, sql));
      // The children are not compared, because some tools lose them on a local file.
      const children = await query(
        served,
        "SELECT item FROM lines JOIN orders ON orders.id = parent ORDER BY lines.id",
      );
      deepEqual(children.flat(), ["milk", "milk", "rice"]);
      await rejects(query(served, "INSERT INTO orders (id, item) VALUES (9, NULL)"), /NOT NULL/);
      await rejects(query(served, "INSERT INTO lines (id, parent) VALUES (4, 9)"), /FOREIGN KEY/);
    });
  }
});
