import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { endOf, freePortRange, kill, spawnProgram } from "../../support/children.ts";

test("identical workers of `node:cluster` form an in-memory group, which survives a signal to two of three", {
  timeout: 60_000,
}, async (t) => {
  const variables = { MOSAIK_WORKERS: "3", MOSAIK_LISTEN: `127.0.0.1:${await freePortRange(7)}` };
  const primary = spawnProgram("test/system/e2e/cluster-process.ts", [], variables);
  t.after(() => kill(primary));
  deepEqual(JSON.parse((await endOf(primary)).stdout), { counts: [1, 2, 3, 4, 5], signals: ["SIGINT", "SIGINT"] });
});
