/**
 * Explains a rejection that version 3 would not give. The caller adds the hint, because the messages of earlier
 * versions are part of their effect.
 */
import { NO_TEMPORARY, READABLE_PRAGMAS } from "../sql/guard.ts";
import { FIXED_ANSWERS } from "../sql/listings.ts";
import type { SqlRefusal } from "../sql/outcome.ts";

export function withUpgradeHint(refusal: SqlRefusal): SqlRefusal {
  const feature = missingFeatureOf(refusal.message);
  if (feature === undefined) return refusal;
  const hint = `${feature} works once all members have run 0.7.0 or later for ten minutes`;
  return { ...refusal, message: `${refusal.message}. ${hint}` };
}

function missingFeatureOf(message: string): string | undefined {
  if (/^near "to": syntax error/i.test(message)) return "ALTER COLUMN";
  if (message.endsWith(NO_TEMPORARY)) return "A temporary table inside a transaction";
  if (message.startsWith("dropping the table would")) return "A DROP TABLE that keeps them";
  const pragma = /PRAGMA (\w+) would differ/.exec(message)?.[1]?.toLowerCase() ?? "";
  return READABLE_PRAGMAS.has(pragma) || FIXED_ANSWERS.has(`pragma_${pragma}`) ? "Reading it" : undefined;
}
