/**
 * Each new process sends a missing migration, which blocks all members while it runs. So its failure also answers the
 * copies of the next minutes.
 */
import { digestOfMigration, type SqlCommand } from "../sql/command-format.ts";
import type { SqlConnection } from "../sql/connection.ts";
import { type SqlOutcome, SqlRefusal } from "../sql/outcome.ts";
import { NO_SPACE } from "../sql/space-limit.ts";

const MINUTES = 5;
const LASTS_MS = MINUTES * 60_000;

/** Why the same script has failed recently, by the clocks of the two commands. */
export function recentFailureOf(db: SqlConnection, command: SqlCommand): SqlRefusal | undefined {
  if (command.migration === 0) return undefined;
  const [found] = db.own(
    "SELECT reason, message FROM _mosaik_failed_migrations WHERE number = ? AND attempt = ? AND abs(time - ?) < ?",
    [command.migration, attemptOf(command), command.timeMs, LASTS_MS],
  );
  if (found === undefined) return undefined;
  const advice = `an unchanged script runs again only ${MINUTES} minutes after its last run`;
  return new SqlRefusal(found[0] as string, `${found[1]}; ${advice}`);
}

/** Follows `recordRejection`, which lifts the limit of the file's size. */
export function recordMigration(db: SqlConnection, command: SqlCommand, outcome: SqlOutcome): void {
  const { migration, timeMs } = command;
  if (migration === 0) return;
  if (!(outcome instanceof SqlRefusal)) db.own("DELETE FROM _mosaik_failed_migrations WHERE number = ?", [migration]);
  // The reason `migration` means that the script has not run. The next sender may have more space.
  else if (
    outcome.reason !== "migration" &&
    outcome.message !== NO_SPACE.message &&
    recentFailureOf(db, command) === undefined
  ) {
    const row = [migration, attemptOf(command), timeMs, outcome.reason, outcome.message];
    db.own("DELETE FROM _mosaik_failed_migrations WHERE time <= ?", [timeMs - LASTS_MS]);
    db.own("INSERT INTO _mosaik_failed_migrations VALUES (?, ?, ?, ?, ?)", row);
  }
}

/** A script may succeed with higher limits, or a later version. */
function attemptOf({ version, statements, maxSteps, maxBytes }: SqlCommand): string {
  return `${digestOfMigration(statements[0]?.sql ?? "")} ${maxSteps} ${maxBytes}${version === 1 ? "" : ` ${version}`}`;
}
