// Version 0.5.0 does not know the flag of a member's file. It must still open the file after a crash, and keep the flag out of its copies.
import { deepEqual, equal, ok } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { SeededRandom } from "../../../src/env/index.ts";
import { hasFlag } from "../../../src/sqlite/file/journal-flag.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { buildOf } from "../../compat/builds/releases.ts";
import { DATA, FragileFiles, ROUNDS, TestEngine } from "./engine-kit.ts";

test("after a power loss at any step and a rollback, the backups of 0.5.0 restore", async () => {
  const build = await buildOf("0.5.0", 'export * from "./test/features/sqlite/engine-kit.ts";');
  const old: typeof import("./engine-kit.ts") = await import(pathToFileURL(join(build, "dist", "index.js")).href);
  const log = [old.nextRound(3), old.commandAt(4, "INSERT INTO t SELECT NULL, round, text FROM t"), old.nextRound(5)];
  const random = new SeededRandom(1);
  let flagged = 0;
  for (let failing = 0, isDone = false; !isDone; failing++) {
    for (const keptPercent of [0, 60, 100]) {
      const files = new FragileFiles();
      const engine = new TestEngine(files).expect().push(...old.FILLED);
      engine.call("flush");
      let count = 0;
      files.onStep = () => ok(count++ < failing, "no power");
      for (const apply of log.slice(0, 2)) engine.push(apply);
      engine.start("flush");
      isDone = count <= failing;
      files.onStep = () => {};
      files.losePower(() => random.chance(keptPercent, 100));
      if (hasFlag(files.open(DATA))) flagged++;

      const rolledBack = new old.TestEngine(files).expect(2);
      const step = `step ${failing}, ${keptPercent}% kept`;
      // The first command does not grow the file, so it would not overwrite a flag that 0.5.0 took for a page.
      for (const applies of [log.slice(0, 1), log.slice(1)]) {
        const copy = new MemoryFiles().open(DATA);
        const backup = rolledBack.push(...applies).backup();
        copy.write(backup, 0);
        equal(hasFlag(copy), false, step);
        new old.TestEngine(new MemoryFiles()).install(backup, false);
      }
      const restored = new TestEngine(new MemoryFiles());
      restored.call("receive", 1, 0, rolledBack.backup(), false);
      equal(restored.call("import", 1, "h"), undefined, step);
      deepEqual(restored.expect(0).rows(ROUNDS), [[2, 40]], step);
    }
  }
  ok(flagged > 0);
});
