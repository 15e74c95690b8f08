import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { factoryOn, GROUP, simFiles } from "./bench.ts";

test("a process that is killed at any call while it replaces a snapshot leaves the old or the new one", async () => {
  for (let call = 1; ; call++) {
    const files = simFiles(call);
    const store = await (await factoryOn(files, call)).open(GROUP);
    const install = (index: number) =>
      store.resetTo({ index, term: 1, configuration: new Uint8Array(0), data: Uint8Array.of(index) });
    await install(10);
    const killed = files.crashAfter(call, "kill").then(() => true);
    const finished = install(20).then(() => store.close());
    const wasKilled = await Promise.race([killed, finished.then(() => false)]);
    if (!wasKilled) return ok(call > 3, `the replacement took ${call} calls`);
    const reopened = await (await factoryOn(files, call + 1_000)).open(GROUP);
    equal(reopened.storeId, store.storeId, `the store was quarantined after a kill at call ${call}`);
    ok([10, 20].includes(reopened.last.index));
    await reopened.close();
  }
});
