import { equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { factoryOn, GROUP, simFiles } from "./bench.ts";

test("an append whose sync has failed is either rejected or survives a power loss", async () => {
  const steps: string[] = [];
  const files = simFiles(1, (step) => steps.push(step));
  const store = await (await factoryOn(files, 1)).open(GROUP);
  const append = (index: number) => store.append([{ index, term: 1, kind: 1, data: new Uint8Array(2_000).fill(1) }]);
  await append(1);
  steps.length = 0;
  // An append writes, and then syncs.
  files.failAfter(2);
  const acknowledged = await append(2).then(
    () => 2,
    () => 1,
  );
  match(steps[1] ?? "", / sync .* EIO$/);
  files.crash();
  const reopened = await (await factoryOn(files, 2)).open(GROUP);
  equal(reopened.storeId, store.storeId);
  ok(reopened.last.index >= acknowledged, `entry ${acknowledged} was acknowledged, but is lost`);
});
