// A copy of a member's file either has all writes, or shows that it does not.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/env/index.ts";
import { hasFlag, writeFlag } from "../../../src/sqlite/file/journal-flag.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { blankDatabase, LOCK_PAGE, PAGE_BYTES, verifiedSize } from "../../../src/sqlite/sql/pages.ts";
import { commandAt, DATA, FILLED, FragileFiles, JOURNAL, nextRound, ROUNDS, TestEngine } from "./engine-kit.ts";

const GROWTH = commandAt(4, "INSERT INTO t SELECT NULL, round, text FROM t");
const isFlagged = (files: FragileFiles, name = DATA): boolean => hasFlag(files.open(name));

function filled(): { files: FragileFiles; engine: TestEngine } {
  const files = new FragileFiles();
  const engine = new TestEngine(files).expect().push(...FILLED);
  engine.call("flush");
  return { files, engine };
}

function importOf(bytes: Uint8Array): string | unknown[][] | undefined {
  const engine = new TestEngine(new MemoryFiles());
  engine.call("receive", 1, 0, bytes, false);
  return engine.call("import", 1, "h") ?? engine.expect(0).rows(ROUNDS);
}

test("an import rejects a running member's file, and accepts it after a clean stop", () => {
  const { files, engine } = filled();
  engine.push(nextRound(3));
  match(String(importOf(files.bytesOf(DATA))), /^was copied from a running or crashed member.*--accept-data-loss/);
  engine.call("finish");
  deepEqual(importOf(files.bytesOf(DATA)), [[1, 20]]);
  deepEqual(importOf(Buffer.concat([files.bytesOf(DATA), Buffer.alloc(2 * PAGE_BYTES)])), [[1, 20]]);
});

test("the flag reaches no backup, even if it is written while the file is frozen", () => {
  const { files, engine } = filled();
  const backup = engine.push(nextRound(3)).backup();
  const { bytes } = engine.call("freeze", 1, true);
  engine.push(nextRound(4));
  ok(isFlagged(files));
  deepEqual(Buffer.from(engine.call("readFrozen", 1, 0, 2 * bytes)), backup);
  deepEqual(importOf(backup), [[1, 20]]);
});

test("after a power loss at any step, the file is flagged or has all reported writes, and a flag has its journal", () => {
  const random = new SeededRandom(1);
  const states = [[[0, 20]], [[1, 20]], [[1, 40]]].map(String);
  for (let failing = 0, isDone = false; !isDone; failing++) {
    for (const keptPercent of [0, 60, 100]) {
      const { files, engine } = filled();
      let count = 0;
      let reported = 0;
      files.onStep = () => ok(count++ < failing, "no power");
      for (const apply of [nextRound(3), GROWTH]) {
        engine.push(apply);
        if (count <= failing) reported++;
      }
      engine.start("flush");
      isDone = count <= failing;
      files.onStep = () => {};
      files.losePower(() => random.chance(keptPercent, 100));
      const step = `step ${failing}, ${keptPercent}% kept`;
      if (isFlagged(files)) {
        files.onStep = (one) => ok(one !== `write ${DATA}`);
        ok(new TestEngine(files).expect(2).call("position") > 2, step);
      } else {
        const found = importOf(files.bytesOf(DATA));
        ok(
          states.indexOf(String(found)) >= reported || (reported === 0 && found === "is truncated"),
          `${step}: ${found}`,
        );
      }
    }
  }
});

test("a disk without room for the flag stops nothing, and a later commit writes it", () => {
  const { files, engine } = filled();
  files.onStep = (step) => ok(step !== `write ${DATA}`, "ENOSPC");
  deepEqual(engine.push(nextRound(3)).rows(ROUNDS), [[1, 20]]);
  equal(isFlagged(files), false);
  files.onStep = () => {};
  engine.push(nextRound(4));
  ok(isFlagged(files));
});

test("a flag whose journal was lost is no page of the database", () => {
  for (const later of [[], [nextRound(3)]]) {
    const { files, engine } = filled();
    const size = files.bytesOf(DATA).length;
    engine.push(nextRound(3));
    files.remove(JOURNAL);
    const restarted = new TestEngine(files).expect(2).push(...later);
    equal(restarted.backup().length, size);
    equal(files.bytesOf(DATA).length, size);
  }
});

test("a file that is set aside is flagged only if its journal could not be moved into it", () => {
  for (const isDamaged of [false, true]) {
    const { files, engine } = filled();
    engine.push(nextRound(3));
    if (isDamaged) files.open("damaged");
    engine.push({ type: "set-aside" });
    equal(isFlagged(files, "previous.sqlite"), isDamaged);
  }
});

test("the flag avoids the page that SQLite never writes", () => {
  const file = new MemoryFiles().open(DATA);
  file.write(blankDatabase(), 0);
  writeFlag(file, LOCK_PAGE - 1);
  deepEqual([hasFlag(file), verifiedSize(file), file.size()], [true, PAGE_BYTES, (LOCK_PAGE + 1) * PAGE_BYTES]);
});
