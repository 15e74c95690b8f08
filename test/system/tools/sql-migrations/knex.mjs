import knex from "knex";
import BetterSqlite from "knex/lib/dialects/better-sqlite3/index.js";
import Libsql from "libsql";

const MIGRATIONS = {
  create: ({ schema }) =>
    schema
      .createTable("orders", (table) => {
        table.increments();
        table.text("item").index();
      })
      .createTable("lines", (table) => {
        table.increments();
        table.integer("parent").references("orders.id").onDelete("CASCADE");
      }),
  alter: ({ schema }) =>
    schema.alterTable("orders", (table) => table.text("item").notNullable().defaultTo("tea").alter()),
};

class Local extends BetterSqlite {
  _driver() {
    return Libsql;
  }
}

export async function migrate({ url, db, knexOf }) {
  const options = { useNullAsDefault: true, pool: { min: 0, max: 10 } };
  const orm =
    db === undefined ? knex({ ...options, client: Local, connection: { filename: url } }) : knexOf(knex, db, options);
  const migrationSource = {
    getMigrations: async () => Object.keys(MIGRATIONS),
    getMigrationName: String,
    getMigration: (name) => ({ up: MIGRATIONS[name], down() {} }),
  };
  try {
    await orm.migrate.up({ migrationSource });
  } finally {
    await orm.destroy();
  }
}
