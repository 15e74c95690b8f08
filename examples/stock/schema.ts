import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { OUTBOX_MIGRATION } from "mosaik/sqlite";

export const stock = sqliteTable("stock", { item: text().primaryKey(), count: integer().notNull() });
export const orders = sqliteTable("orders", {
  id: text().primaryKey(),
  item: text().notNull(),
  at: integer().notNull(),
});

/** Only ever append to this list. A larger application would generate it with `drizzle-kit`. */
export const migrations = [
  `CREATE TABLE stock (item TEXT PRIMARY KEY, count INTEGER NOT NULL);
   CREATE TABLE orders (id TEXT PRIMARY KEY, item TEXT NOT NULL REFERENCES stock, at INTEGER NOT NULL);
   INSERT INTO stock VALUES ('tea', 3), ('coffee', 100)`,
  "CREATE INDEX orders_by_time ON orders (at)",
  OUTBOX_MIGRATION,
];
