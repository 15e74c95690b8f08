// The databases of examples/own-store that this Node can open.
import { isBuiltin } from "node:module";
import type { KeyValueDatabase } from "mosaik/stores";
import { lmdbDatabase } from "../../../examples/own-store/lmdb.ts";

export const hasSqlite = isBuiltin("node:sqlite");

export const DATABASES: ReadonlyMap<string, (path: string) => KeyValueDatabase> = new Map([
  ["LMDB", lmdbDatabase],
  ...(hasSqlite ? [["SQLite", (await import("../../../examples/own-store/sqlite.ts")).sqliteDatabase] as const] : []),
]);
