import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { commandAt, FILLED, FragileFiles, JOURNAL, nextRound, ROUNDS, readOf, TestEngine } from "./engine-kit.ts";

test("a lone write is one write to the journal", () => {
  const files = new FragileFiles();
  const engine = new TestEngine(files).expect().push(...FILLED);
  const steps: string[] = [];
  files.onStep = (step) => steps.push(step);
  engine.push(nextRound(3));
  assert.deepEqual(steps, [`write ${JOURNAL}`]);
});

test("a failing disk blocks commands and strong reads, but not weak reads", () => {
  const files = new FragileFiles();
  const engine = new TestEngine(files).expect().push(...FILLED);
  files.onStep = (step) => {
    if (step.startsWith("write")) throw new Error("ENOSPC");
  };
  const strong = engine.push(nextRound(3)).start("read", readOf(ROUNDS));
  engine.push({ type: "call", id: 100, name: "read", args: [readOf(ROUNDS)], mayOvertake: true });
  assert.equal(engine.replies.at(-1)?.type, "answer");
  engine.push({ type: "call", id: 101, name: "read", args: [readOf(ROUNDS)], mayOvertake: false });
  engine.push({ type: "abandon", id: 101 }).retry();
  assert.match(engine.health.trouble ?? "", /ENOSPC/);
  assert.equal(strong(), undefined);
  assert.ok(!engine.replies.some((reply) => reply.type === "outcome" && reply.position === 3));
  files.onStep = () => {};
  engine.retry();
  assert.equal(strong()?.type, "answer");
  assert.deepEqual(engine.health, { trouble: undefined, damage: undefined });
  assert.deepEqual(engine.rows(ROUNDS), [[1, 20]]);
  assert.ok(!engine.replies.some((reply) => "id" in reply && reply.id === 101), "the abandoned call did not run");
});

test("a frozen file stays unchanged and delays snapshots, until too many commands have followed", () => {
  const engine = new TestEngine(new MemoryFiles(), 1_000).expect().push(...FILLED);
  const { bytes } = engine.call("freeze", 1, false);
  const before = engine.call("readFrozen", 1, 0, bytes);
  const flush = engine.push(nextRound(3)).start("flush");
  assert.deepEqual(engine.call("readFrozen", 1, 5, bytes), before.subarray(5));
  assert.equal(flush(), undefined);
  engine.push(nextRound(4), nextRound(5), nextRound(6));
  assert.equal(flush()?.type, "answer");
  assert.throws(() => engine.call("readFrozen", 1, 0, 1), /changed too much/);
});

test("a file that is ahead of a copy is kept, and made durable", () => {
  const copy = new TestEngine(new MemoryFiles()).expect().push(...FILLED, nextRound(3));
  const files = new FragileFiles();
  new TestEngine(files)
    .expect()
    .push(...FILLED, nextRound(3), nextRound(4))
    .install(copy.backup(), false);
  files.losePower(() => false);
  assert.deepEqual(new TestEngine(files).expect(3).rows(ROUNDS), [[2, 20]]);
});

test("the file knows its recent rejections, even if it is full, and does not guess about older ones", () => {
  const engine = new TestEngine(new MemoryFiles()).expect().push(...FILLED);
  const tooLarge = (position: number) => commandAt(position, "INSERT INTO t (text) VALUES (zeroblob(9000))", 4_096);
  engine.push(nextRound(3), ...Array.from({ length: 100 }, (_, i) => tooLarge(4 + i)), nextRound(104));
  assert.equal(engine.call("verdict", 3), "applied");
  assert.deepEqual(
    { ...(engine.call("verdict", 103) as object) },
    { reason: "full", message: "database or disk is full", code: "SQLITE_FULL" },
  );
  assert.throws(() => engine.call("verdict", 105), /has not reached/);
  engine.push(...Array.from({ length: 4_000 }, (_, i) => commandAt(105 + i, "nonsense")));
  const verdicts = [3, 7, 8, 104].map((position) => engine.call("verdict", position));
  assert.deepEqual(
    verdicts.map((verdict) => (typeof verdict === "string" ? verdict : verdict.reason)),
    ["too-old", "too-old", "full", "applied"],
  );
});

test("a transaction that is larger than the cache survives a restart", () => {
  const files = new MemoryFiles();
  const many = "WITH n(i) AS (SELECT 21 UNION ALL SELECT i + 1 FROM n WHERE i < 10000)";
  const engine = new TestEngine(files).expect().push(...FILLED);
  // The freeze keeps it in the journal.
  engine.call("freeze", 1, false);
  engine.push(commandAt(3, `${many} INSERT INTO t SELECT i, 0, zeroblob(3900) FROM n`), nextRound(4));
  assert.deepEqual(new TestEngine(files).expect(4).rows(ROUNDS), [[1, 10_000]]);
});
