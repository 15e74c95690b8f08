// Outside Node, a client cannot tell which callback makes a plain read. That must neither hide a conflict nor starve a transaction.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { times } from "../queues/setup.ts";
import { Stock, withClient } from "./setup.ts";

withClient("other callers that read and write a busy key do not starve a transaction", async (client, shop) => {
  const stock = shop.connect().collection(Stock);
  const own = client.collection(Stock);
  let [isBusy, runs] = [true, 0];
  const traffic = (async () => {
    while (isBusy) await Promise.all([own.get("views"), own.get("tea"), stock.increment("views"), shop.nodes.sleep(5)]);
  })();
  await client.transaction(async (on) => {
    runs++;
    on(own).set("tea", ((await on(own).get("tea")) ?? 0) + 1);
    await shop.nodes.sleep(100);
  });
  isBusy = false;
  await traffic;
  deepEqual([runs, await own.get("tea")], [2, 1]);
});

withClient("transactions on different keys all commit, and run once if they read first", async (client) => {
  const stock = client.collection(Stock);
  let runs = 0;
  const add = (key: string, first?: string) =>
    client.transaction(async (on) => {
      runs++;
      if (first) await stock.get(first);
      on(stock).set(key, ((await stock.get(key)) ?? 0) + 1);
    });
  await Promise.all(times(50, (at) => add(`${at}`)));
  equal(runs, 50);
  await Promise.all(times(50, (at) => add(`${at}`, "price")));
  ok((await stock.values()).every((count) => count === 2));
});

withClient("a plain read of a key that the callback has written fails the transaction", async (client) => {
  const stock = client.collection(Stock);
  await stock.set("tea", 5);
  const sold = client.transaction(async (on) => {
    for (const item of ["tea", "tea"]) on(stock).set(item, ((await stock.get(item)) ?? 0) - 1);
  });
  await rejects(sold, { code: "bad-option", message: /read it first/ });
  equal(await stock.get("tea"), 5);
});
