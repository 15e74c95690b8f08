import { equal } from "node:assert/strict";
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";

const id = { type: "integer", primary: true };
const item = {
  type: "text",
  index: true,
  ...(process.env.MIGRATION === "1" ? { nullable: true } : { default: "tea" }),
};
const Orders = new EntitySchema({ name: "orders", properties: { id, item } });
const order = { kind: "m:1", entity: () => Orders, fieldName: "parent", deleteRule: "cascade" };
const Lines = new EntitySchema({ name: "lines", properties: { id, order } });

const orm = await MikroORM.init({
  entities: [Orders, Lines],
  dbName: process.env.DATABASE_URL.replace(/^file:/, ""),
  password: process.env.MOSAIK_SQL_TOKEN,
});
await orm.schema.update();
equal(await orm.schema.getUpdateSchemaSQL(), "");
await orm.close();
