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
      if (first) await Promise.all([stock.get(first)]);
      on(stock).set(key, ((await stock.get(key)) ?? 0) + 1);
    });
  await Promise.all(times(50, (at) => add(`${at}`)));
  equal(runs, 50);
  await Promise.all(times(50, (at) => add(`${at}`, "price")));
  ok((await stock.values()).every((count) => count === 2));
});

withClient("callbacks that await only their reads see their writes, and do not disturb each other", async (client) => {
  const stock = client.collection(Stock);
  let runs = 0;
  const order = (at: number) =>
    client.transaction(async (on) => {
      runs++;
      for (const item of [`tea${at}`, `milk${at}`, `tea${at}`]) on(stock).set(item, ((await stock.get(item)) ?? 0) + 1);
    });
  const count = async () => {
    for (const item of ["tea0", "tea0", "tea0"]) ok((await stock.get(item)) !== 3 && (await stock.size()) === 6);
  };
  await Promise.all([order(0), order(1), order(2)]);
  deepEqual([runs, await stock.get("tea0"), await stock.get("milk2")], [3, 2, 1]);
  await Promise.all([order(0), count()]);
});

withClient("after any other wait, a plain read of a written key fails the transaction", async (client, shop) => {
  const stock = client.collection(Stock);
  await stock.set("tea", 5);
  const sold = client.transaction(async (on) => {
    await shop.nodes.sleep(1);
    for (const item of ["tea", "tea"]) on(stock).set(item, ((await stock.get(item)) ?? 0) - 1);
  });
  await rejects(sold, { code: "bad-option", message: /read it first/ });
  equal(await stock.get("tea"), 5);
});

for (const busyKey of ["tea", "views"]) {
  withClient(`a callback with several plain reads commits while others read "${busyKey}"`, async (client, shop) => {
    const [own, stock] = [client.collection(Stock), shop.connect().collection(Stock)];
    shop.route = (deliver) => shop.nodes.sleep(10).then(deliver);
    let [isBusy, runs] = [true, 0];
    const calls: Promise<unknown>[] = [];
    const traffic = (async () => {
      for (; isBusy; await shop.nodes.sleep(7)) calls.push(own.get(busyKey), stock.increment("views"));
    })();
    const ordered = client.transaction(async (on) => {
      runs++;
      await shop.nodes.sleep(1);
      for (const item of ["tea", "milk", "sugar", "cups"]) on(own).set(item, ((await own.get(item)) ?? 0) + 1);
    });
    await ordered.finally(() => (isBusy = false));
    await Promise.all([traffic, ...calls]);
    deepEqual([runs, await own.get("tea")], [2, 1]);
  });
}
