// A write that needs more than its sender's volume has is rejected before it fills any disk.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { limitsOf } from "../../../src/sqlite/calls/write-limits.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import type { EngineReply, FileGauges } from "../../../src/sqlite/file/messages.ts";
import { encodeCommand, type SqlCommand } from "../../../src/sqlite/sql/command-format.ts";
import type { SqlOutcome } from "../../../src/sqlite/sql/outcome.ts";
import type { SyncFile } from "../../../src/storage/index.ts";
import { TestEngine } from "./engine-kit.ts";
import { commandOf, Replica, reasonOf, rowsOf } from "./replica.ts";

const MIB = 2 ** 20;
const ENDLESS = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n)";
const fill = (table: string, mebibytes: number): string =>
  `${ENDLESS} INSERT INTO ${table} SELECT i, zeroblob(4000) FROM n LIMIT ${mebibytes * 256}`;

class SmallVolume extends MemoryFiles {
  readonly #bytes: number;

  constructor(bytes: number) {
    super();
    this.#bytes = bytes;
  }

  freeBytes(): number {
    return this.list().reduce((free, name) => free - super.open(name).size(), this.#bytes);
  }

  override open(name: string): SyncFile {
    const file = super.open(name);
    return {
      ...{
        read: (into, at) => file.read(into, at),
        size: () => file.size(),
        truncate: (bytes) => file.truncate(bytes),
      },
      ...{ sync() {}, close() {} },
      write: (bytes, at) => {
        if (at + bytes.length - file.size() > this.freeBytes()) throw new Error("ENOSPC");
        file.write(bytes, at);
      },
    };
  }
}

/** A member that sends its commands to itself. Each call fails if the volume has run out. */
function memberWith(mebibytes: number, version: number) {
  const engine = new TestEngine(new SmallVolume(mebibytes * MIB)).expect();
  let position = 0;
  const send = (statements: readonly string[], more: Partial<SqlCommand> = {}): string => {
    const gauges = engine.replies.findLast(({ type }) => type === "progress") as FileGauges;
    const commands = statements.map((sql) => {
      const limits = limitsOf({ maxBytes: 2 ** 33 }, gauges, sql.startsWith("DELETE"));
      return encodeCommand(commandOf(sql, { version, ...limits, ...more }));
    });
    engine.push(
      ...commands.map((bytes) => ({ type: "apply", position: ++position, isSampled: false, bytes }) as const),
    );
    deepEqual(engine.health, { trouble: undefined, damage: undefined }, statements[0]);
    const outcomes = engine.replies.filter(({ type }) => type === "outcome") as (EngineReply & {
      outcome: SqlOutcome;
    })[];
    return outcomes
      .slice(-statements.length)
      .map(({ outcome }) => reasonOf(outcome))
      .join();
  };
  const run = (sql: string, more?: Partial<SqlCommand>): string => send([sql], more);
  run("CREATE TABLE t (id, body); CREATE TABLE u (id, body); CREATE VIRTUAL TABLE words USING fts5 (text)", {
    migration: 1,
  });
  return { engine, run, send };
}

it("an endless insert fails, and a write that fits succeeds", () => {
  const { run } = memberWith(40, 2);
  deepEqual([run(fill("t", 1_000)), run(fill("t", 9)), run(fill("t", 7))], ["full", "full", "ok"]);
});

it("rewritten pages, reused pages and temporary files count too", () => {
  const { run, send } = memberWith(64, 2);
  equal(
    send(Array(50).fill(fill("t", 1)))
      .split(",full")[0]
      ?.split(",").length,
    39,
  );
  equal(run("UPDATE t SET id = -id"), "full");
  equal(run("SELECT t.body FROM t, t AS other ORDER BY t.id - other.id"), "full");
  equal(run("CREATE TEMP TABLE parked AS SELECT * FROM t", { migration: 2 }), "full");
  equal(run("CREATE INDEX by_body ON t (body)", { migration: 2 }), "full");
  equal(
    send(Array.from({ length: 13 }, (_, i) => `UPDATE t SET id = -id WHERE rowid % 13 = ${i}`)).includes("full"),
    false,
  );
  equal(run("DROP TABLE t", { migration: 2 }), "ok");
  deepEqual([run(fill("u", 1_000)), run(fill("u", 3))], ["full", "ok"]);
});

it("a full database can be emptied in parts, even if that grows its full-text index", () => {
  const { engine, run } = memberWith(26, 2);
  const insert = (count: number): string =>
    `${ENDLESS} INSERT INTO words SELECT hex(randomblob(100)) FROM n LIMIT ${count}`;
  for (const count of [500, 50, 5]) while (run(insert(count)) === "ok");
  while (run("INSERT INTO t VALUES (0, zeroblob(4000))") === "ok");
  while (engine.rows("SELECT 1 FROM words LIMIT 1")?.length === 1)
    equal(run("DELETE FROM words WHERE rowid IN (SELECT rowid FROM words ORDER BY random() LIMIT 500)"), "ok");
});

it("a page counts for each statement that changes it, and its copies are gone afterwards", () => {
  const { run } = memberWith(64, 2);
  equal(run(fill("t", 12)), "ok");
  const rising = (count: number): string[] =>
    Array.from({ length: count }, (_, i) => `UPDATE t SET id = abs(id) + 1 WHERE rowid <= ${3_000 + i}`);
  equal(run("", { statements: rising(20).map((sql) => ({ sql, params: [] })) }), "full");
  equal(run(rising(20).join(";"), { migration: 2 }), "full");
  for (const migration of [2, 3]) equal(run("UPDATE t SET id = abs(id) + 1", { migration }), "ok");
  equal(run(fill("u", 13)), "ok");
});

it("the space of a command counts the same alone, in a batch, and after a restart, however large the file is", () => {
  for (const mebibytes of [13, 20]) {
    const replica = new Replica(`CREATE TABLE t (id, body); ${fill("t", mebibytes)}`);
    const update = (pages: number): SqlCommand =>
      commandOf(`UPDATE t SET id = -id WHERE rowid % 3 = 0 AND rowid BETWEEN 200 AND ${200 + 3 * pages}`, {
        spaceBytes: 0,
      });
    // The least room is 8 MiB. Each page counts twice, except for the first 16.
    const edge = [update(1_031), update(1_032)];
    deepEqual(replica.apply(edge).map(reasonOf), ["ok", "full"]);
    replica.restart();
    deepEqual(replica.apply([update(5), ...edge]).map(reasonOf), ["ok", "ok", "full"]);
  }
  // SQLite copies a free page before it reuses it only if the same transaction has freed it.
  const [free, reuse] = ["DELETE FROM t WHERE rowid BETWEEN 10 AND 109", "INSERT INTO u SELECT * FROM t LIMIT 90"];
  const used = [[[free, reuse]], [[free], [reuse]]].map((batches) => {
    const replica = new Replica(`CREATE TABLE t (id, body); CREATE TABLE u (id, body); ${fill("t", 1)}`);
    for (const batch of batches) replica.apply(batch.map((sql) => commandOf(sql))).map(rowsOf);
    return { pages: replica.db.usedBytes, copies: replica.db.box.fileSystem.temporaryBytes };
  });
  deepEqual(used[0], used[1]);
  ok((used[0]?.pages as number) >= 90 * 4_096);
});
