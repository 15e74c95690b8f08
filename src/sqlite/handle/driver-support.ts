/** What the drivers for Knex and TypeORM share. Each imitates a native SQLite package on `db.connect()`. */
import { badOption, kindOf, MosaikError } from "../../env/index.ts";
import type { Database, DatabaseConnection } from "../types.ts";

/** @throws `bad-option` */
export function checkDriverArguments(database: Database, options: unknown = {}): void {
  if (typeof database?.connect !== "function")
    throw badOption("database", `must be the result of \`openDatabase\`, got ${kindOf(database)}`);
  if (typeof options !== "object" || options === null)
    throw badOption("options", `must be an object, got ${kindOf(options)}`);
}

/** Any version of a library is accepted if it has the methods that its driver needs. @throws `bad-option` */
export function requireMethods(
  { option, tested }: { readonly option: string; readonly tested: string },
  object: unknown,
  methods: readonly string[],
): void {
  const missing = methods.find((name) => typeof Reflect.get(Object(object), name) !== "function");
  if (missing !== undefined)
    throw badOption(option, `does not provide \`${missing}\`, which the driver needs: it is tested with ${tested}`);
}

export async function hasForeignKeys(connection: DatabaseConnection): Promise<boolean> {
  return (await connection.query("PRAGMA foreign_keys")).rows[0]?.["foreign_keys"] !== 0;
}

/** Returns SQLite's own code and message, because applications parse them. Undefined if the error is not from SQLite. */
export function sqliteFailureOf(error: unknown): { readonly code: string; readonly message: string } | undefined {
  if (!MosaikError.is(error, "command-rejected")) return undefined;
  const code = error.details.sqliteCode;
  return typeof code === "string" ? { code, message: error.message.replace(/ \(command-rejected\)$/, "") } : undefined;
}
