// A database's transaction must notice each write, so that it does not repeat it. Locks and reads do not count.
import { deepEqual, ok } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { addTransactionProbe } from "../../../src/env/index.ts";
import { Doors, Jobs, Stock } from "../client/setup.ts";
import { parity } from "./kit.ts";

parity("a surrounding SQL transaction notices writes, but not locks or reads", async (from) => {
  const [stock, jobs, doors] = [from.collection(Stock), from.collection(Jobs), from.collection(Doors)];
  const context = new AsyncLocalStorage<string[]>();
  const removeProbe = addTransactionProbe({
    database: "shop",
    isInCallback: () => context.getStore() !== undefined,
    onSideEffect: (target) => context.getStore()?.push(target),
  });
  const effectsOf = async (work: () => Promise<unknown>): Promise<string[]> => {
    const targets: string[] = [];
    await context.run(targets, work);
    return targets;
  };
  try {
    const writes = [
      () => stock.set("tea", 1),
      () => stock.update("tea", (count = 0) => count + 1),
      () => from.transaction((on) => void on(stock).set("tea", 3)),
      () => jobs.add("ship"),
    ];
    for (const write of writes) ok((await effectsOf(write)).length > 0, String(write));
    deepEqual(await effectsOf(async () => stock.get("tea")), []);
    deepEqual(await effectsOf(async () => (await doors.acquire("front")).release()), []);
  } finally {
    removeProbe();
    context.disable();
  }
});
