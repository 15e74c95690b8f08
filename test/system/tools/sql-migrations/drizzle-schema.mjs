import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

// With two changes to a table, `push` of drizzle-kit 0.31 creates its index twice, and fails even on a local file.
const item = process.env.MIGRATION === "1" ? text().default("tea") : text().notNull().default("tea");

export const orders = sqliteTable("orders", { id: integer().primaryKey(), item }, (table) => [
  index("by_item").on(table.item),
]);
export const lines = sqliteTable("lines", {
  id: integer().primaryKey(),
  parent: integer().references(() => orders.id, { onDelete: "cascade" }),
});
