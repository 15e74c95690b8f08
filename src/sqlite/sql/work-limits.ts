/**
 * How much work a command may do. A migration may do more, and since version 3, so may a connection's write that looks
 * like one.
 */
import { firstWordsOf } from "../text/index.ts";
import { type Limits, TEMPORARY_BYTES_MAX } from "./budget.ts";
import type { SqlCommand } from "./command-format.ts";
import type { SqlConnection } from "./connection.ts";
import { PAGE_BYTES } from "./pages.ts";

/**
 * An index on a large table cannot be built in parts, and takes minutes. An endless migration of a small database still
 * ends in seconds.
 */
const MIGRATION_STEPS = { min: 100_000_000, perByte: 100, max: 20_000_000_000 };
const TEMPORARY_BYTES_MIN = 32 * 1_024 * 1_024;
const SCHEMA_WORD = /^(create|alter|drop|reindex)$/;

export function workLimitsOf(db: SqlConnection, command: SqlCommand): Limits {
  const { version, maxSteps, maxBytes, migration } = command;
  // A new index sorts all rows of its table, and may merge them once more.
  const sortBytes = Math.max(TEMPORARY_BYTES_MIN, 2 * maxBytes);
  if (migration === 0 && !isConnectionMigration(command))
    return { maxSteps, temporaryBytesMax: Math.min(sortBytes, TEMPORARY_BYTES_MAX), limitsValues: version >= 2 };
  const bytes = PAGE_BYTES * Number(db.own("PRAGMA page_count")[0]?.[0]);
  const { min, perByte, max } = MIGRATION_STEPS;
  const steps = Math.min(max, min + perByte * bytes);
  // A migration may have to convert every value of a large database.
  return { maxSteps: Math.max(maxSteps, steps), temporaryBytesMax: sortBytes, limitsValues: false };
}

/** Whether a connection's write changes the schema, or runs with foreign keys off. */
export function isConnectionMigration(command: SqlCommand): boolean {
  const { version, protectsChildren, isReadOnly, dropsForeignKeys, statements } = command;
  if (version < 3 || protectsChildren !== true || isReadOnly === true) return false;
  return dropsForeignKeys === true || statements.some(({ sql }) => SCHEMA_WORD.test(firstWordsOf(sql, 1)[0] ?? ""));
}
