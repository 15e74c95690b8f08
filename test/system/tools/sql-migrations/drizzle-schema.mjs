import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const item = process.env.MIGRATION === "1" ? text() : text().notNull().default("tea");

export const orders = sqliteTable("orders", { id: integer().primaryKey(), item }, (table) => [
  index("by_item").on(table.item),
]);
export const lines = sqliteTable("lines", {
  id: integer().primaryKey(),
  parent: integer().references(() => orders.id, { onDelete: "cascade" }),
});
