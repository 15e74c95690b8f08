import { deepEqual } from "node:assert/strict";
import type { Client } from "../../../src/client/index.ts";
import { deferred } from "../../../src/env/index.ts";
import { Stock, withClient } from "./setup.ts";

withClient("a transaction does not overwrite a change to a key that it has read", async (client) => {
  const stock = client.collection(Stock);
  let runs = 0;
  await client.transaction(async (on) => {
    const count = (await on(stock).get("tea")) ?? 0;
    if (++runs === 1) await stock.increment("tea", 10);
    on(stock).set("tea", count + 1);
  });
  deepEqual([runs, await stock.get("tea")], [2, 11]);
});

/** Sells one item in each of many concurrent transactions. */
async function sellConcurrently(client: Client, count: number) {
  const stock = client.collection(Stock);
  const counts = { runs: 0, mostOpenAfterLastSale: 0 };
  let open = 0;
  const sell = () =>
    client.transaction(async (on) => {
      counts.runs++;
      open++;
      const left = (await on(stock).get("tea")) ?? 0;
      if (left > 0) on(stock).set("tea", left - 1);
      else counts.mostOpenAfterLastSale = Math.max(counts.mostOpenAfterLastSale, open);
      open--;
      return left > 0;
    });
  const sales = await Promise.all(Array.from({ length: count }, sell));
  return { ...counts, sold: sales.filter(({ result }) => result).length };
}

withClient("concurrent transactions on one entry take turns, so each runs at most twice", async (client, shop) => {
  shop.route = (deliver) => shop.nodes.sleep(10).then(deliver);
  await client.collection(Stock).set("tea", 64);
  const { runs, sold } = await sellConcurrently(client, 64);
  deepEqual([runs, sold, await client.collection(Stock).get("tea")], [2 * 64 - 1, 64, 0]);
});

withClient("the waiting transactions continue concurrently once an item has sold out", async (client) => {
  await client.collection(Stock).set("tea", 3);
  const { sold, mostOpenAfterLastSale } = await sellConcurrently(client, 64);
  deepEqual([sold, mostOpenAfterLastSale], [3, 60]);
});

withClient("a transaction that is stuck in its turn does not block the others", async (client) => {
  const stock = client.collection(Stock);
  const add = (by: number, pause?: () => Promise<unknown>) =>
    client.transaction(async (on) => {
      const count = (await on(stock).get("tea")) ?? 0;
      await pause?.();
      on(stock).set("tea", count + by);
    });
  const inSecondRun = deferred();
  const other = inSecondRun.promise.then(() => add(10));
  let runs = 0;
  await add(1, async () => {
    if (++runs === 1) return stock.set("tea", 100);
    inSecondRun.resolve();
    return other;
  });
  deepEqual([runs, await stock.get("tea")], [3, 111]);
});
