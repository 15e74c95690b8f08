// The rules of read views, with the engine, the readers and their scheduler on one thread, so that each test decides the order of events.
import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { EngineRequest } from "../../../src/sqlite/file/messages.ts";
import { type ReadView, ReadViews } from "../../../src/sqlite/file/read-views.ts";
import { isStopped } from "../../../src/sqlite/file/stoppable-read.ts";
import { ViewReader } from "../../../src/sqlite/file/view-reader.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import { type SlowRead, SlowReads } from "../../../src/sqlite/member/slow-reads.ts";
import { runRead } from "../../../src/sqlite/sql/commands.ts";
import { type SqlOutcome, SqlRefusal } from "../../../src/sqlite/sql/outcome.ts";
import { PAGE_BYTES } from "../../../src/sqlite/sql/pages.ts";
import { commandAt, DATA, FILLED, FragileFiles, JOURNAL, nextRound, ROUNDS, readOf, TestEngine } from "./engine-kit.ts";
import { Replica, rowsOf } from "./replica.ts";

const MIB = 1_024 * 1_024;
const numbers = (count: number): string => `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
const countTo = (count: number): string => `${numbers(count)} SELECT count(*) FROM n`;
/** By the clock below, these take about 50 and 500 ms. */
const [MEDIUM, REPORT] = [countTo(10_000), countTo(100_000)];
const resultOf = (outcome: SqlOutcome | undefined) =>
  outcome && ("reason" in outcome ? outcome.reason : outcome.tables[0]?.rows);

function setUp(freeBytes?: number) {
  const files = Object.assign(new FragileFiles(), { freeBytes: () => freeBytes });
  const views = new ReadViews();
  const arriving: EngineRequest[] = [];
  const clock = { ms: 0, onRead: () => {} };
  const nowMs = (): number => {
    clock.onRead();
    clock.ms += 5;
    return clock.ms;
  };
  const startEngine = () =>
    new TestEngine(files, undefined, { viewMemory: views.memory, nowMs, poll: () => arriving.splice(0) });
  const engine = startEngine()
    .expect()
    .push(...FILLED);
  const random = (length: number) => new Uint8Array(length);
  const loaded = { pages: 0 };
  const reader = new ViewReader({
    module: sqliteModule(),
    files,
    views,
    nowMs,
    random,
    openToRead: (name) => {
      const file = files.open(name);
      const read: typeof file.read = (into, at) => {
        if (into.length === PAGE_BYTES) loaded.pages++;
        return file.read(into, at);
      };
      return { ...file, read };
    },
  });
  let lastId = 0;
  const open = (slot = 0, isRetry = false): ReadView => {
    const request = { slot, id: ++lastId, history: "h", positionMin: 0, positionMax: 1e9, isRetry };
    views.request(request);
    return engine.call("openView", request) as ReadView;
  };
  const read = (view: ReadView, sql = ROUNDS) => resultOf(reader.run({ view, read: readOf(sql) }));
  return { files, views, engine, startEngine, reader, open, read, arriving, clock, loaded };
}

function setUpScheduler(confirmedPosition = 2) {
  const parts = setUp();
  const { engine, views, reader } = parts;
  /** Each runs the read that a thread has received. */
  const posted: (() => Promise<void>)[] = [];
  let lastId = 0;
  const slowReads = new SlowReads({
    env: { after: () => ({ cancel() {} }) } as never,
    views,
    confirmedPosition: () => confirmedPosition,
    engine: {
      call: (name, args) => Object.assign(Promise.resolve(engine.call(name, ...args)), { id: 0 }) as never,
      newId: () => ++lastId,
      wake: () => void engine.push(),
    },
    connect: ({ onReplies }) => ({
      close: async () => {},
      post: (request) =>
        void posted.push(() => setImmediate(onReplies([{ type: "answer", id: 0, value: reader.run(request) }]))),
    }),
  });
  const start = async (sql: string, required = { history: "h", position: 2 }, more?: Partial<SlowRead>) => {
    const job = { result: "pending" as unknown, abandon: (_cause?: unknown) => {} };
    const stopped = { ...new SqlRefusal("stopped", ""), ...required };
    void slowReads
      .run(
        { onEnd: (abandon) => Object.assign(job, { abandon }) },
        { read: readOf(sql), stopped, isWeak: false, isRetry: false, ...more },
      )
      .then((outcome) => Object.assign(job, { result: resultOf(outcome) }));
    return await setImmediate(job);
  };
  return { ...parts, posted, start };
}

it("the engine stops a slow read, and sooner if a request waits or its caller has given up", () => {
  const { engine, arriving } = setUp();
  const run = (sql: string, mayMove: boolean) => resultOf(engine.call("read", readOf(sql), mayMove));
  arriving.push({ type: "abandon", id: 1 });
  equal(run(MEDIUM, false), "stopped");
  deepEqual([run(MEDIUM, true), run(REPORT, true), run(REPORT, false)], [[[10_000]], "stopped", [[100_000]]]);
  arriving.push(commandAt(3, `UPDATE t SET round = (${REPORT})`));
  equal(run(MEDIUM, true), "stopped");
  deepEqual(engine.rows(ROUNDS), [[100_000, 20]]);
});

it("a read that is stopped at any point leaves no trace in the connection", () => {
  const script = `CREATE VIRTUAL TABLE words USING fts5(text); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high);
    ${numbers(500)} INSERT INTO words SELECT 'tea ' || i FROM n; ${numbers(500)} INSERT INTO boxes SELECT i, i, i + 1 FROM n`;
  const [stopping, other] = [new Replica(script), new Replica(script)];
  const read = readOf("SELECT count(*), sum(rank) FROM words('tea') CROSS JOIN boxes ON id = words.rowid");
  const writes = ["INSERT INTO words VALUES ('milk')", "INSERT INTO boxes VALUES (NULL, 1, 2)"];
  let stops = 0;
  for (let wasStopped = true; wasStopped; stops++) {
    stopping.restart();
    let checks = 0;
    stopping.db.box.budget.shouldStop = () => checks++ === stops;
    wasStopped = isStopped(runRead(stopping.db, read));
    stopping.db.box.budget.shouldStop = undefined;
    deepEqual(rowsOf(stopping.run(writes)), rowsOf(other.run(writes)));
    deepEqual(runRead(stopping.db, read), runRead(other.db, read));
    equal(stopping.digest, other.digest);
  }
  ok(stops > 10);
});

it("a view keeps its state during later commits, and the next view has them", () => {
  const { engine, views, open, read } = setUp();
  for (let round = 0; round < 6; round++) {
    const view = open();
    engine.push(nextRound(3 + 2 * round));
    deepEqual(read(view), [[2 * round, 20]]);
    views.release(0);
    // After two checkpoints in a row, different states have the same number of frames.
    if (round >= 2) engine.call("flush");
    engine.push(nextRound(4 + 2 * round));
  }
});

it("a checkpoint waits for earlier views and retries, and revokes later ones", () => {
  const { engine, views, open, read } = setUp();
  open(0);
  const flushed = engine.start("flush");
  open(1, true);
  const later = open(0);
  engine.push(nextRound(3));
  equal(flushed(), undefined);
  views.release(1);
  engine.push();
  equal(flushed()?.type, "answer");
  // The new journal has intact frames wherever the view expects some.
  for (let position = 4; position < 10; position++) engine.push(nextRound(position));
  equal(read(later), undefined);
});

for (const isRetry of [false, true])
  it(`a freeze waits ${isRetry ? "until a retry ends" : "three seconds for a view"}, and writes continue`, () => {
    const { engine, views, open } = setUp();
    const view = open(1, isRetry);
    const frozen = engine.start("freeze", 1, true);
    for (let second = 1; second <= 3; second++) {
      engine.push(nextRound(2 + second));
      deepEqual([engine.rows(ROUNDS), frozen()], [[[second, 20]], undefined]);
      engine.retry();
    }
    deepEqual([views.isOpen(view), frozen() === undefined], [isRetry, isRetry]);
    views.release(1);
    engine.push();
    equal(frozen()?.type, "answer");
  });

it("a view is revoked once the journal takes a quarter of the spare space", () => {
  const { engine, views, files, open } = setUp(60 * MIB);
  const view = open();
  let position = 2;
  const writeMebibytes = (count: number): void => {
    for (let i = 0; i < count; i++)
      engine.push(commandAt(++position, `UPDATE t SET text = randomblob(${MIB}) WHERE id = 1`));
  };
  // Without a view, the limit is below 8 MiB.
  writeMebibytes(8);
  ok(views.isOpen(view) && files.bytesOf(JOURNAL).length > 8 * MIB);
  writeMebibytes(5);
  ok(!views.isOpen(view) && files.bytesOf(JOURNAL).length < 8 * MIB);
});

it("a view ends before its file is replaced or recovered", () => {
  const { engine, files, views, startEngine, open, read } = setUp();
  const copy = new TestEngine(new FragileFiles())
    .expect()
    .push(...FILLED, nextRound(3))
    .backup();
  engine.call("flush");
  const view = open();
  files.onStep = (step) => ok(!step.endsWith(DATA) || !views.isOpen(view));
  engine.install(copy, true);
  equal(read(view), undefined);
  const next = open();
  startEngine().expect(3);
  equal(read(next), undefined);
});

it("a reader verifies pages, and their numbers in the journal", () => {
  const { engine, files, open, read } = setUp();
  engine.call("flush");
  engine.push(nextRound(3));
  const [journal, data] = [files.bytesOf(JOURNAL), files.bytesOf(DATA)];
  const lastFrame = journal.length - 4_120;
  for (const [bytes, at] of [
    [journal, lastFrame],
    [data, 200],
  ] as const) {
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    equal(read(open()), undefined);
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  }
  deepEqual(read(open()), [[1, 20]]);
});

it("a read gets no view that is too old, unconfirmed, or of another incarnation", async () => {
  const { engine, start, posted } = setUpScheduler(2);
  equal((await start(ROUNDS, { history: "h", position: 3 })).result, undefined);
  equal((await start(ROUNDS, { history: "other", position: 2 })).result, undefined);
  engine.install(
    new TestEngine(new FragileFiles())
      .expect()
      .push(...FILLED, nextRound(3))
      .backup(),
    false,
  );
  equal((await start(ROUNDS)).result, undefined);
  const weak = await start(ROUNDS, undefined, { isWeak: true });
  await posted.pop()?.();
  deepEqual(weak.result, [[1, 20]]);
});

it("a short read overtakes any number of reports, which all finish", async () => {
  const { start, posted } = setUpScheduler();
  const jobs = [await start(REPORT), await start(REPORT), await start(REPORT), await start(MEDIUM)];
  equal(posted.length, 2);
  while (posted.length > 1) await posted.pop()?.();
  deepEqual(
    jobs.map(({ result }) => result),
    ["pending", "pending", "pending", [[10_000]]],
  );
  while (posted.length > 0) await posted.pop()?.();
  for (const { result } of jobs.slice(0, 3)) deepEqual(result, [[100_000]]);
});

it("an abandoned read stops, and lets a checkpoint run", async () => {
  const { engine, start, posted, clock } = setUpScheduler();
  clock.onRead = (await start(REPORT)).abandon;
  const flushed = engine.start("flush");
  await posted.pop()?.();
  equal(clock.ms, 5);
  equal(flushed()?.type, "answer");
});

it("a reader loads only the pages that have changed since its last read", () => {
  const { engine, views, open, read, loaded } = setUp();
  engine.push(commandAt(3, `CREATE TABLE large AS ${numbers(200)} SELECT i, zeroblob(3000) FROM n`));
  engine.call("flush");
  const total = "SELECT sum(i) FROM large";
  deepEqual(read(open(), total), [[20_100]]);
  ok(loaded.pages > 200);
  for (let round = 1; round <= 3; round++) {
    loaded.pages = 0;
    engine.push(commandAt(3 + round, `UPDATE large SET i = i + 1 WHERE rowid = ${round}`));
    deepEqual(read(open(), total), [[20_100 + round]]);
    equal(loaded.pages, 1);
  }
  // The reader never sees this write in the journal.
  views.release(0);
  engine.push(commandAt(7, "UPDATE large SET i = 1")).call("flush");
  deepEqual(read(open(), total), [[200]]);
});

it("a reader that keeps its connection returns what the engine does, after any kind of write", () => {
  const { engine, views, open, read } = setUp();
  const writes = [
    "CREATE VIRTUAL TABLE words USING fts5(text)",
    "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
    "INSERT INTO words VALUES ('tea')",
    `${numbers(300)} INSERT INTO words SELECT 'tea ' || i FROM n`,
    "INSERT INTO words(words, rank) VALUES ('rank', 'bm25(5.0)')",
    "INSERT INTO words(words) VALUES ('optimize')",
    `${numbers(300)} INSERT INTO boxes SELECT i, i, i + 1 FROM n`,
    "DELETE FROM boxes WHERE id > 10",
    "CREATE INDEX rounds ON t (round)",
    "ANALYZE",
    "UPDATE t SET round = id",
    "ANALYZE",
    "UPDATE t SET text = randomblob(20000) WHERE id = 1",
    "DELETE FROM t WHERE id < 15",
    "ALTER TABLE t ADD COLUMN added DEFAULT 7",
    "DROP TABLE words",
    "DROP TABLE t",
    "CREATE TABLE t AS SELECT 1 AS round, randomblob(90000)",
  ];
  const reads = [
    "SELECT * FROM t",
    "EXPLAIN QUERY PLAN SELECT * FROM t WHERE round = 0",
    "SELECT count(*), sum(rank) FROM words('tea')",
    "SELECT count(*) FROM boxes WHERE low > 5",
  ];
  for (const [at, write] of writes.entries()) {
    engine.push(commandAt(3 + at, write));
    for (const sql of reads)
      deepEqual(read(open(), sql), resultOf(engine.call("read", readOf(sql))), `${sql} after ${write}`);
    // A preempted read must not keep any page in use.
    views.setContended(0, true);
    if (at >= 6) equal(read(open(), `SELECT (${REPORT}) FROM boxes`), "stopped");
    views.setContended(0, false);
  }
});
