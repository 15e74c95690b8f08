import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { testDatabaseLog } from "../database-log.ts";
import { recording } from "../recordings.ts";
import { replayLock } from "./writer-lock.ts";

testDatabaseLog("0.6.0");

test("the writer lock admits the same commands as in 0.6.0, also after each of its snapshots", () => {
  const recorded = recording<ReturnType<typeof replayLock>>("0.6.0", "writer-lock");
  deepEqual(replayLock(), recorded);
  for (const from of recorded) deepEqual(replayLock(from), recorded.slice(from.position));
});
