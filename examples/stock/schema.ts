// The tables. After a change, `drizzle-kit generate` adds a migration to the folder `drizzle`.
import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

export const stock = sqliteTable("stock", {
  item: text().primaryKey(),
  count: integer().notNull(),
});

export const orders = sqliteTable(
  "orders",
  {
    id: text().primaryKey(),
    customer: text().notNull(),
    item: text()
      .notNull()
      .references(() => stock.item),
    status: text({ enum: ["placed", "shipped"] }).notNull(),
    at: integer({ mode: "timestamp_ms" }).notNull(),
  },
  (table) => [index("orders_by_customer").on(table.customer, table.at)],
);
