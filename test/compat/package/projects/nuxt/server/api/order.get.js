// Uses the bundled migrations, and a database with its own thread. The test edits this file.
import { defineDatabase, openDatabase } from "mosaik/sqlite";
import migrations from "#migrations";

let db;

export default defineEventHandler(async () => {
  const { network } = await cluster();
  db ??= openDatabase(network, defineDatabase("orders", { migrations }));
  const { rows } = await db.query("INSERT INTO orders DEFAULT VALUES RETURNING id");
  return { save: 0, order: rows[0].id };
});
