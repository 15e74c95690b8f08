import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const item = process.env.MIGRATION === "1" ? text() : text().notNull().default("tea");
// With the dialect "sqlite", `push` of drizzle-kit 0.31 creates a rebuilt table's index twice, and fails even on a local file.
const indexesOf = (table) => (process.env.DIALECT === "turso" ? [index("by_item").on(table.item)] : []);

export const orders = sqliteTable("orders", { id: integer().primaryKey(), item }, indexesOf);
export const lines = sqliteTable("lines", {
  id: integer().primaryKey(),
  parent: integer().references(() => orders.id, { onDelete: "cascade" }),
});
