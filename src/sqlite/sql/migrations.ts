/** Runs a command that holds a migration or a baseline. */
import { digestOfMigration, normalizeScript, type SqlCommand, type Statement } from "./command-format.ts";
import type { SqlConnection } from "./connection.ts";
import { ChangedTables, checkAllForeignKeys } from "./foreign-key-check.ts";
import { SqlRefusal, type Table, type Value } from "./outcome.ts";

/**
 * Every member sends the migrations that it finds missing, so only the first copy runs.
 *
 * @throws SqlRefusal
 */
export function migrate(db: SqlConnection, { version, migration, statements }: SqlCommand): Table[] {
  const { sql: script, params: baseline } = statements[0] as Statement;
  const digest = digestOfMigration(script);
  const applied = db.own("SELECT digest FROM _mosaik_migrations WHERE number > 0 ORDER BY number").flat();
  if (baseline.length > 0) return recordBaseline(db, baseline, applied);
  if (applied[migration - 1] === digest) return [];
  if (applied.length >= migration)
    throw new SqlRefusal(
      "migration",
      "it differs from the one that was applied: restore it, and append a new migration",
    );
  if (applied.length < migration - 1)
    throw new SqlRefusal("migration", `only ${applied.length} migrations were applied`);
  const changed = version >= 2 ? new ChangedTables(db) : undefined;
  db.runScript(normalizeScript(script), changed);
  if (changed === undefined) checkAllForeignKeys(db);
  else changed.checkForeignKeys();
  db.own("INSERT INTO _mosaik_migrations (number, digest) VALUES (?, ?)", [migration, digest]);
  return [];
}

/**
 * Records the migrations that an imported file already has. They are one command, so that no member finds only some and
 * runs the rest.
 */
function recordBaseline(db: SqlConnection, digests: readonly Value[], applied: readonly Value[]): Table[] {
  if (db.own("SELECT 1 FROM _mosaik_migrations WHERE number = 0").length === 0)
    throw new SqlRefusal("migration", "`baseline` applies only to an imported file");
  for (const [at, digest] of digests.entries()) {
    if (at >= applied.length) db.own("INSERT INTO _mosaik_migrations VALUES (?, ?)", [at + 1, digest]);
    else if (applied[at] !== digest)
      throw new SqlRefusal("migration", `migration ${at + 1} differs from the one that was recorded: restore its text`);
  }
  return [];
}
