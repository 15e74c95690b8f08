// Written against version 0.9.0. Later versions must run it unchanged.
import knex from "knex";
import { Network } from "mosaik";
import { defineDatabase, knexOf, openDatabase, typeormOf } from "mosaik/sqlite";
import { DataSource, EntitySchema } from "typeorm";

const Stock = defineDatabase("stock", { migrations: ["CREATE TABLE stock (item TEXT PRIMARY KEY, count INTEGER)"] });
const Item = new EntitySchema({
  name: "stock",
  columns: { item: { type: "text", primary: true }, count: { type: "integer" } },
});

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const db = openDatabase(network, Stock);

const builder = knexOf(knex, db, { transactionTimeoutMs: 20_000 });
await builder.transaction((tx) => tx("stock").insert({ item: "tea", count: 1 }));

const orm = await typeormOf(DataSource, db, { entities: [Item], transactionTimeoutMs: 20_000 }).initialize();
await orm.transaction((tx) => tx.upsert(Item, { item: "tea", count: 5 }, ["item"]));
await orm.destroy();

console.log(`${await builder("stock").pluck("count")} left, in ${builder.client.config.client}`);
await builder.destroy();
await network.close();
