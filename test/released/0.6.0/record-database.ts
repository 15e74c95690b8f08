// The commands whose effect is new in version 2. They surround those that were recorded for 0.5.0.
import { OUTBOX_MIGRATION } from "../../../src/sqlite/sql/outbox-table.ts";
import { type LogWriter, numbers, SCHEMA, SEARCH, TEMPORARY } from "../0.5.0/record-database.ts";
import { resultsOf } from "../0.5.0/replay.ts";

export function writeMigrations(writer: LogWriter): void {
  writer.write("a migration from before the upgrade", [SCHEMA], { migration: 1, version: 1 });
  writer.migrate("its copy at version 2", 1, SCHEMA);
  writer.migrate("a migration that breaks a foreign key", 2, "INSERT INTO orders (user) VALUES (99)");
  writer.migrate("a migration with temporary and virtual tables", 2, `${TEMPORARY}; ${SEARCH}`);
}

export function writeAdditions(writer: LogWriter): void {
  writer.write("a version of the application", ["PRAGMA user_version = 7", "PRAGMA user_version"]);
  writer.write("the same in a late command of version 1", ["PRAGMA user_version = 8"], { version: 1 });
  writer.write("a duplicate in an R-tree", ["INSERT INTO places VALUES (1, 0, 1)"]);
  writer.write("an added column's check", ["ALTER TABLE users ADD COLUMN level DEFAULT 0 CHECK (level > 0)"]);
  writer.write("a child", ["INSERT INTO lines VALUES (1, 'tea') RETURNING *"], { types: true });
  writer.write("a drop that would cascade", ["DROP TABLE orders"], { protectsChildren: true });
  writer.write("an orphan, with foreign keys off", ["INSERT INTO gifts VALUES (99)"], { dropsForeignKeys: true });
  writer.migrate("a migration that does not check the orphan's key", 4, OUTBOX_MIGRATION);
  writer.write("a message", ["INSERT INTO mosaik_outbox (queue, value) VALUES ('shop/mails', '1') RETURNING *"]);
  writer.transact("a result that is digested in parts", [`${numbers(130)} SELECT i FROM n`, "DELETE FROM gifts"]);
  for (const spaceBytes of [2_500_000, 10_000_000])
    writer.write(
      `a large value on a volume of ${spaceBytes} bytes`,
      ["INSERT INTO large VALUES (zeroblob(3000000))", "DELETE FROM large"],
      { spaceBytes },
    );
  writeSteps(writer);
}

/** Raises the limit of each statement until it passes, so that both a higher and a lower charge change an outcome. */
function writeSteps(writer: LogWriter): void {
  const statements = {
    "a sort": `${numbers(200)} INSERT INTO notes SELECT i FROM n ORDER BY i % 7, i LIMIT 1`,
    "inserts with a trigger and a foreign key": `${numbers(60)} INSERT INTO orders (user) SELECT 1 FROM n`,
    "a large value": "INSERT INTO notes VALUES (length(randomblob(400000)))",
  };
  for (const [name, sql] of Object.entries(statements)) {
    for (let maxSteps = 1_000; maxSteps <= 20_000; maxSteps += 1_000) {
      writer.write(`${name} in ${maxSteps} steps`, [sql], { maxSteps });
      if (Array.isArray(resultsOf(writer.engine).at(-1)?.outcome)) break;
    }
  }
}
