/**
 * The limits, modules and functions of a connection. They decide which statements fail, so changing one needs a new
 * version of the commands.
 */
import { PAGE_BYTES } from "./pages.ts";
import type { RandomBytes, Sandbox } from "./sandbox.ts";
import { NS_PER_BYTE } from "./value-costs.ts";
import { TRANSIENT } from "./values.ts";

export const VALUE_BYTES_MAX = 16 * 1_024 * 1_024;

export const PRAGMAS: readonly string[] = [
  "locking_mode=EXCLUSIVE",
  `page_size=${PAGE_BYTES}`,
  "journal_mode=WAL",
  "synchronous=NORMAL",
  "wal_autocheckpoint=0",
  "temp_store=FILE",
  "cache_size=-32768",
  "foreign_keys=ON",
];

/**
 * With the `Budget`, they keep the deepest statement within the smallest stack, that of Node's main thread. Others keep
 * their defaults.
 */
const LIMITS = {
  length: { id: 0, value: VALUE_BYTES_MAX },
  sqlLength: { id: 1, value: VALUE_BYTES_MAX },
  expressionDepth: { id: 3, value: 300 },
  likePatternLength: { id: 8, value: 1_000 },
};
const SQL_BYTES_BEFORE_VERSION_3 = 1_024 * 1_024;
/** The others, such as `dbstat` and `sqlite_stmt`, show the connection or the raw file. */
export const MODULES: readonly string[] = ["fts5", "fts5vocab", "rtree", "rtree_i32"];
/**
 * `defensive` makes the schema table and the inner tables of FTS5 and R-tree read-only, so that no statement can damage
 * the file.
 */
export const OPTIONS = { foreignKeys: 1002, triggers: 1003, defensive: 1010, writableSchema: 1011 } as const;
export type OptionName = keyof typeof OPTIONS;
const UTF8_INNOCUOUS = 0x200001;

/** @param random - gives the bytes of `random` and `randomblob` */
export function configure(box: Sandbox, db: number, random: RandomBytes): void {
  const { c } = box;
  for (const { id, value } of Object.values(LIMITS)) c.sqlite3_limit(db, id, value);
  c.sqlite3__wasm_db_config_ip(db, OPTIONS.defensive, 1, 0);
  const names = box.put(new Uint8Array(4 * (MODULES.length + 1)));
  for (const [i, name] of MODULES.entries()) box.setWord(names + 4 * i, box.put(name));
  c.sqlite3_drop_modules(db, names);

  // SQLite's own generator also serves the journal, whose restarts differ between members.
  defineFunction(box, db, "random", 0, (context) => {
    // As in SQLite, the result is never the one integer for which `abs` fails.
    const integer = Buffer.from(random(8)).readBigInt64LE();
    c.sqlite3_result_int64(context, integer === -(2n ** 63n) ? 0n : integer);
  });
  defineFunction(box, db, "randomblob", 1, (context, _count, values) => {
    const length = Math.max(1, Number(c.sqlite3_value_int64(box.word(values))));
    if (length > VALUE_BYTES_MAX) return c.sqlite3_result_error_toobig(context);
    if (box.budget.chargesValues) box.budget.chargeValues(NS_PER_BYTE.convert * length);
    const bytes = random(length);
    const data = c.malloc(length);
    if (data === 0) return c.sqlite3_result_error_nomem(context);
    box.bytes.set(bytes, data);
    c.sqlite3_result_blob(context, data, length, TRANSIENT);
    c.free(data);
  });
}

/**
 * Sets the longest statement, which also limits those that SQLite generates.
 *
 * @param version - of the command that starts, if any
 */
export function limitSqlLength(box: Sandbox, db: number, version?: number): void {
  const { id, value } = LIMITS.sqlLength;
  box.c.sqlite3_limit(db, id, version !== undefined && version < 3 ? SQL_BYTES_BEFORE_VERSION_3 : value);
}

export function defineFunction(
  box: Sandbox,
  db: number,
  name: string,
  count: number,
  run: (context: number, count: number, values: number) => void,
): void {
  box.c.sqlite3_create_function_v2(db, box.put(name), count, UTF8_INNOCUOUS, 0, box.pointerTo("viii", run), 0, 0, 0);
}
