import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { FragileFiles, JOURNAL, TestEngine } from "../features/sqlite/engine-kit.ts";
import type { recordDatabase } from "./0.5.0/record-database.ts";
import { applyOf, contentOf, filesWith, REPLAYS, resultsOf } from "./0.5.0/replay.ts";
import { recording } from "./recordings.ts";

/** Replays the log in a release's `database.json`, and opens its files. */
export function testDatabaseLog(version: string): void {
  const { log, results, content, stored, backup } = recording<ReturnType<typeof recordDatabase>>(version, "database");

  /** @param skipped - the number of commands that did not run again */
  function assertResults(replayed: typeof results, skipped = 0): void {
    for (const [at, { name }] of log.entries())
      if (at >= skipped) deepEqual({ name, ...replayed[at - skipped] }, { name, ...results[at] });
  }

  for (const [how, replay] of Object.entries(REPLAYS)) {
    test(`a log of ${version} has the same outcomes, digests and rows when it is replayed ${how}`, () => {
      const replayed = replay(log);
      assertResults(replayed.results);
      deepEqual(contentOf(replayed.engine), content);
    });
  }

  test(`a file of ${version} opens with the commands and the rejections in its journal, and continues its digest`, () => {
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

  test(`a file that a member of ${version} sends is installed`, () => {
    const engine = new TestEngine(new FragileFiles()).expect();
    engine.install(backup, false);
    deepEqual(contentOf(engine.expect(log.length)), content);
  });
}
