import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { endOf, spawnProgram } from "../../support/children.ts";

it("a member that missed 1% of 200,000 keys transfers less than a tenth of a snapshot", async () => {
  const { exitCode, stdout } = await endOf(spawnProgram("examples/state-sync/main.ts"));
  const [before, missed, transferred = "", after] = stdout.split("\n");
  equal(before, "the member has 200000 keys");
  equal(missed, "the member missed 1500 updates and 500 deletes");
  const [bytes = Number.NaN, snapshotBytes = 0] = (transferred.match(/\d{4,}/g) ?? []).map(Number);
  ok(bytes < snapshotBytes / 10, transferred);
  equal(after, "the member has 199500 keys");
  equal(exitCode, 0);
});
