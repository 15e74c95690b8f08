// Checked as TypeScript, and never run. It has this extension because the repository does not install these libraries.
import knex from "knex";
import { DataSource } from "typeorm";
import { knexClientOf, knexOf, typeormOf } from "./mosaik.js";

const db = {};
const orm = knexOf(knex, db, { pool: { max: 10 }, transactionTimeoutMs: 60_000 });
await knexOf(knex, db)("orders").insert({ item: "tea" });
(await orm("orders").where({ id: 1 })).map((row) => row.item);
new (knexClientOf(knex, db))({}).queryBuilder();
knex({ client: knexClientOf(knex, db) });
// @ts-expect-error: not a method
orm.transact();
// @ts-expect-error: not an option
knexOf(knex, db, { pol: {} });

await typeormOf(DataSource, db, { entities: [], synchronize: true, transactionTimeoutMs: 60_000 }).initialize();
// NestJS passes complete options to its factory.
typeormOf(DataSource, db, new DataSource({ type: "postgres" }).options);
// @ts-expect-error: not a method
typeormOf(DataSource, db).transact();
// @ts-expect-error: not an option
typeormOf(DataSource, db, { entites: [] });
