/**
 * Explains how to get past SQL that old migrations use, and that members reject. The caller adds the hint, because a
 * message is part of an effect.
 */
import type { SqlRefusal } from "../sql/outcome.ts";

const IMPORT =
  "run the migration history on a local SQLite file, and import that file with `mosaik restore` or the option `from`";

/** SQLite cannot tell a string from a missing column, and where it allows such strings, the mistake becomes data. */
const DOUBLE_QUOTES =
  "The SQL may be wrong, as when drizzle-kit selects a new column from the old table. If the name is meant as a column, " +
  "correct the SQL, because an import would store the name in every row. " +
  `Only if it is meant as a string, in an old migration that you cannot change, ${IMPORT}`;

export function withImportHint(refusal: SqlRefusal): SqlRefusal {
  const hint = hintFor(refusal.message);
  if (hint === undefined) return refusal;
  const sentence = refusal.message.endsWith("?") ? refusal.message : `${refusal.message}.`;
  return { ...refusal, message: `${sentence} ${hint}` };
}

function hintFor(message: string): string | undefined {
  if (message.includes("should this be a string literal in single-quotes?")) return DOUBLE_QUOTES;
  if (/PRAGMA writable_schema would differ/i.test(message)) return `If old migrations need this pragma, ${IMPORT}`;
  return undefined;
}
