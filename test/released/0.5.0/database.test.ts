import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { FileStep } from "../../../src/sqlite/file/messages.ts";
import { CommandFeed } from "../../../src/sqlite/member/command-feed.ts";
import { FragileFiles, JOURNAL, TestEngine } from "../../features/sqlite/engine-kit.ts";
import { recording } from "../recordings.ts";
import type { recordDatabase } from "./record-database.ts";
import { applyOf, contentOf, filesWith, REPLAYS, resultsOf } from "./replay.ts";

const { log, results, content, stored, backup } = recording<ReturnType<typeof recordDatabase>>("0.5.0", "database");

/** @param skipped - the number of commands that did not run again */
function assertResults(replayed: typeof results, skipped = 0): void {
  for (const [at, { name }] of log.entries())
    if (at >= skipped) deepEqual({ name, ...replayed[at - skipped] }, { name, ...results[at] });
}

for (const [how, replay] of Object.entries(REPLAYS)) {
  test(`a log of 0.5.0 has the same outcomes, digests and rows when it is replayed ${how}`, () => {
    const replayed = replay(log);
    assertResults(replayed.results);
    deepEqual(contentOf(replayed.engine), content);
  });
}

test("a file of 0.5.0 opens with the commands and the rejections in its journal, and continues its digest", () => {
  ok(stored.files[JOURNAL]?.length);
  const engine = new TestEngine(filesWith(stored.files)).expect(stored.checkpointed);
  equal(engine.call("position"), stored.position);
  for (const { position, outcome } of results.slice(0, stored.position)) {
    const verdict = engine.call("verdict", position);
    deepEqual(
      typeof verdict === "string" ? verdict : { reason: verdict.reason, message: verdict.message },
      Array.isArray(outcome) ? "applied" : outcome,
    );
  }
  assertResults(resultsOf(engine.push(...log.slice(stored.checkpointed).map(applyOf))), stored.position);
  deepEqual(contentOf(engine), content);
});

test("a file that a member of 0.5.0 sends is installed", () => {
  const engine = new TestEngine(new FragileFiles()).expect();
  engine.install(backup, false);
  deepEqual(contentOf(engine.expect(log.length)), content);
});

test("a snapshot of 0.5.0 names the file's position, and carries the later commands", () => {
  const steps: FileStep[] = [];
  const bytes = Uint8Array.of(1, 2);
  new CommandFeed("new", { send: (step) => void steps.push(step), onLock() {} }).restore([
    ["old", 7],
    [8, bytes],
  ]);
  deepEqual(steps, [
    { type: "expect", history: "new", previous: "old", position: 7, isStart: false },
    { type: "apply", position: 8, isSampled: false, isRecovered: true, bytes },
  ]);
});
