/**
 * Explains how to get past SQL that old migrations use, and that members reject. The caller adds the hint, because a
 * message is part of an effect.
 */
import type { SqlRefusal } from "../sql/outcome.ts";

const IMPORT =
  "run the migration history on a local SQLite file, and import that file with `mosaik restore` or the option `from`";

export function withImportHint(refusal: SqlRefusal): SqlRefusal {
  const feature = rejectedFeatureOf(refusal.message);
  if (feature === undefined) return refusal;
  const sentence = refusal.message.endsWith("?") ? refusal.message : `${refusal.message}.`;
  return { ...refusal, message: `${sentence} If old migrations need ${feature}, ${IMPORT}` };
}

function rejectedFeatureOf(message: string): string | undefined {
  if (message.includes("should this be a string literal in single-quotes?")) return "double-quoted strings";
  return /PRAGMA writable_schema would differ/i.test(message) ? "this pragma" : undefined;
}
