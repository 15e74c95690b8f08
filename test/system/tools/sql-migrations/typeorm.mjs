import { deepEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import Libsql from "libsql";
import { DataSource, EntitySchema } from "typeorm";

function entitiesOf(migration) {
  const id = { type: "integer", primary: true, generated: true };
  const item = migration === 1 ? { type: "text", nullable: true } : { type: "text", default: "tea" };
  const order = { type: "many-to-one", target: "orders", joinColumn: { name: "parent" }, onDelete: "CASCADE" };
  return [
    new EntitySchema({ name: "orders", columns: { id, item }, indices: [{ columns: ["item"] }] }),
    new EntitySchema({ name: "lines", columns: { id }, relations: { order } }),
  ];
}

/** Does what `migration:generate` and `migration:run` do. */
export async function migrate({ url, db, migration, typeormOf }) {
  const options = { entities: entitiesOf(migration) };
  const orm =
    db === undefined
      ? new DataSource({ ...options, type: "better-sqlite3", driver: Libsql, database: fileURLToPath(url) })
      : typeormOf(DataSource, db, options);
  await orm.initialize();
  const generate = async () => (await orm.driver.createSchemaBuilder().log()).upQueries;
  try {
    const queries = await generate();
    orm.migrations.push({
      name: `Shop170000000000${migration}`,
      async up(runner) {
        for (const { query, parameters } of queries) await runner.query(query, parameters);
      },
    });
    await orm.runMigrations();
    deepEqual(await generate(), []);
  } finally {
    await orm.destroy();
  }
}
