import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { FileStep } from "../../../src/sqlite/file/messages.ts";
import { CommandFeed } from "../../../src/sqlite/member/command-feed.ts";
import { testDatabaseLog } from "../database-log.ts";

testDatabaseLog("0.5.0");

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
