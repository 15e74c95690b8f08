import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { sqliteModule } from "../member/load-sqlite.ts";
import { MemoryFiles } from "./memory-files.ts";
import { StoredDatabase } from "./stored-database.ts";

it("counts the pages that are only in the journal, also before the first commit after a restart", () => {
  const sqlite = {
    module: sqliteModule(),
    files: new MemoryFiles(),
    random: (length: number) => new Uint8Array(length),
  };
  const before = new StoredDatabase(sqlite);
  before.startEmpty("history");
  before.open().own("CREATE TABLE photos AS SELECT zeroblob(100000) AS body");
  const { bytes } = before.gauges;
  ok(bytes > 100_000 && before.fileBytes < 100_000);
  before.drop();
  const after = new StoredDatabase(sqlite);
  after.open();
  equal(after.gauges.bytes, bytes);
  after.drop();
});
