/**
 * The pragmas that tune a file, which a connection does not own. They have no effect, but return the columns that
 * SQLite does, because drivers read them. `defer_foreign_keys` is one of them because it would outlast its command, and
 * without it a violation only fails earlier.
 */
import type { Table, Value } from "../sql/outcome.ts";

export type PragmaAnswer = Pick<Table, "columns" | "rows">;

/** SQLite returns no result when one of these is set. */
const QUIET = {
  auto_vacuum: 0,
  cache_size: -2_000,
  cache_spill: 0,
  defer_foreign_keys: 0,
  read_uncommitted: 0,
  synchronous: 2,
  temp_store: 0,
};
const VALUES: Readonly<Record<string, Value>> = {
  ...QUIET,
  analysis_limit: 0,
  busy_timeout: 0,
  journal_mode: "wal",
  journal_size_limit: -1,
  locking_mode: "normal",
  mmap_size: 0,
  threads: 0,
  wal_autocheckpoint: 1_000,
};

/**
 * @param given - the value that the statement sets
 * @returns undefined for any other pragma
 */
export function tuningAnswerOf(name: string, given: string | undefined): PragmaAnswer | undefined {
  if (name === "optimize") return { columns: [name], rows: [] };
  if (name === "wal_checkpoint") return { columns: ["busy", "log", "checkpointed"], rows: [[0, 0, 0]] };
  if (!Object.hasOwn(VALUES, name)) return undefined;
  if (given !== undefined && name in QUIET) return { columns: [], rows: [] };
  const fixed = VALUES[name] as Value;
  const isEchoed = typeof fixed === "number" && Number.isSafeInteger(Number(given));
  return { columns: [name === "busy_timeout" ? "timeout" : name], rows: [[isEchoed ? Number(given) : fixed]] };
}
