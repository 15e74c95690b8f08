import { notEqual } from "node:assert/strict";
import { it } from "node:test";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { decodeCommand } from "../../../src/sqlite/sql/command-format.ts";
import { commandAt, TestEngine } from "./engine-kit.ts";

it("a transaction that fills the journal keeps its statements applied", () => {
  const engine = new TestEngine(new MemoryFiles()).expect().push(commandAt(1, "CREATE TABLE t (a)"));
  const statement = (sql: string) => decodeCommand(commandAt(2, sql).bytes);
  const rows =
    "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 64) SELECT zeroblob(1000000) FROM n";
  engine.call("rehearse", statement(`INSERT INTO t ${rows}`));
  // Undefined would make the caller send both statements again.
  notEqual(engine.call("rehearse", statement("INSERT INTO t VALUES (1)"), 1), undefined);
});
