import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { testDatabaseLog } from "../database-log.ts";
import { recording } from "../recordings.ts";
import { replayUploads } from "./uploads.ts";

testDatabaseLog("0.7.0");

test("the steps of large writes have the same bytes and outcomes as in 0.7.0, also after each of its snapshots", () => {
  const recorded = recording<ReturnType<typeof replayUploads>>("0.7.0", "uploads");
  deepEqual(replayUploads(), recorded);
  for (const from of recorded) deepEqual(replayUploads(from), recorded.slice(from.position));
});
