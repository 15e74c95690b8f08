// A backup holds no trace of rows that were deleted or overwritten, and is still intact.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { encodeCommand, type SqlCommand } from "../../../src/sqlite/sql/command-format.ts";
import { TestEngine } from "./engine-kit.ts";
import { commandOf } from "./replica.ts";

const insert = (word: string, count: number, length: string): string =>
  `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT ${count})
   INSERT INTO t SELECT hex(randomblob(4)) || replace(printf('%.*c', ${length}, '.'), '.', '${word}') FROM n`;

function backupAfter(statements: readonly string[], more: Partial<SqlCommand> = {}): Buffer {
  const engine = new TestEngine(new MemoryFiles()).expect();
  for (const [at, sql] of ["CREATE TABLE t (text); CREATE INDEX i ON t (text)", ...statements].entries()) {
    const bytes = encodeCommand(commandOf(sql, at === 0 ? { migration: 1 } : more));
    engine.push({ type: "apply", position: at + 1, isSampled: false, bytes });
    equal(engine.call("verdict", at + 1), "applied");
  }
  const backup = engine.backup();
  const copy = new TestEngine(new MemoryFiles()).expect();
  copy.install(backup, true);
  for (const sql of ["PRAGMA integrity_check", "SELECT * FROM t"]) deepEqual(copy.rows(sql), engine.rows(sql));
  ok(backup.includes("public"));
  return backup;
}

it("small rows leave no trace, in either version or on a full volume", () => {
  const mixed = Array.from({ length: 20 }, (_, i) => insert(i % 2 === 0 ? "public" : "secret", 200, "1 + i % 20"));
  const removals = [
    "DELETE FROM t WHERE text LIKE '%secret%' AND rowid % 3 > 0",
    "UPDATE t SET text = 1 WHERE text LIKE '%secret%'",
  ];
  for (const more of [{}, { version: 1 }, { spaceBytes: 2 ** 21 }])
    equal(backupAfter([...mixed, ...removals], more).indexOf("secret"), -1);
});

it("large rows leave no trace in free pages, or in the pages that later rows reuse", () => {
  const removed = [insert("public", 1, "1"), insert("secret", 60, "97 * i"), "DELETE FROM t WHERE rowid > 1"];
  equal(backupAfter(removed, { version: 1 }).indexOf("secret"), -1);
  equal(backupAfter([...removed, insert("public", 70, "89 * i")]).indexOf("secret"), -1);
});
