// Written against version 0.8.0. Later versions must run it unchanged.
import knex from "knex";
import { Network } from "mosaik";
import { defineDatabase, knexClientOf, knexOf, openDatabase, typeormOf } from "mosaik/sqlite";
import { DataSource, EntitySchema } from "typeorm";

const Orders = defineDatabase("orders", {
  migrations: ["CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)", "VACUUM; ANALYZE"],
});
const Order = new EntitySchema({
  name: "orders",
  columns: { id: { type: "integer", primary: true, generated: true }, item: { type: "text" } },
});

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const db = openDatabase(network, Orders);

const builder = knexOf(knex, db);
await builder.transaction((tx) => tx("orders").insert({ item: "tea" }));
await builder.raw("VACUUM");
await builder.destroy();

const orm = await typeormOf(DataSource, db, { entities: [Order] }).initialize();
await orm.transaction((tx) => tx.save(Order, { item: "milk" }));
await orm.destroy();

const reader = knex({ client: knexClientOf(knex, db), connection: { filename: "orders" }, useNullAsDefault: true });
console.log((await reader("orders").orderBy("id").pluck("item")).join(" "));
await reader.destroy();
await network.close();
