// The databases of examples/own-store that this Node can open.
import { isBuiltin } from "node:module";
import { lmdbDatabase } from "../../../examples/own-store/lmdb.ts";
import type { Database } from "../../../examples/own-store/store.ts";

export const hasSqlite = isBuiltin("node:sqlite");

export const DATABASES: ReadonlyMap<string, (path: string) => Database> = new Map([
  ["LMDB", lmdbDatabase],
  ...(hasSqlite ? [["SQLite", (await import("../../../examples/own-store/sqlite.ts")).sqliteDatabase] as const] : []),
]);
