import { deepEqual, equal } from "node:assert/strict";
import type { Client } from "../../../src/client/index.ts";
import type { RemoteOn } from "../../../src/client/types.ts";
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

/** Adds 1 to each key in one transaction, which awaits `pause` after its reads. */
function addOne(client: Client, keys: string[], pause?: () => unknown, timeoutMs?: number) {
  const stock = client.collection(Stock);
  const run = async (on: RemoteOn) => {
    const counts = await Promise.all(keys.map((key) => on(stock).get(key)));
    await pause?.();
    for (const [at, key] of keys.entries()) on(stock).set(key, (counts[at] ?? 0) + 1);
  };
  return client.transaction(run, { timeoutMs });
}

withClient("a transaction that is stuck in its turn does not block the others", async (client) => {
  const inSecondRun = deferred();
  const other = inSecondRun.promise.then(() => addOne(client, ["tea"]));
  let runs = 0;
  const stall = () => {
    if (++runs === 1) return;
    inSecondRun.resolve();
    return other;
  };
  await Promise.all([addOne(client, ["tea"]), addOne(client, ["tea"], stall)]);
  deepEqual([runs, await client.collection(Stock).get("tea")], [3, 3]);
});

withClient("transactions with slow callbacks do not delay a fast one", async (client, shop) => {
  const slow = Array.from({ length: 5 }, () => addOne(client, ["tea"], () => shop.nodes.sleep(300)));
  await shop.nodes.sleep(450);
  await addOne(client, ["tea"], undefined, 100);
  await Promise.all(slow);
  equal(await client.collection(Stock).get("tea"), 6);
});

withClient("a transaction that waits at one entry does not delay those at its other entries", async (client, shop) => {
  shop.route = (deliver) => shop.nodes.sleep(10).then(deliver);
  const sales = Array.from({ length: 40 }, (_, at) => addOne(client, [`item-${at}`, "total"]));
  await shop.nodes.sleep(100);
  await addOne(client, ["item-39"], undefined, 200);
  await Promise.all(sales);
  equal(await client.collection(Stock).get("item-39"), 2);
});

withClient("a transaction that backs off after a conflict does not delay the others", async (client, shop) => {
  let runs = 0;
  const inSeventhRun = deferred();
  const unlucky = addOne(client, ["tea", "milk"], async () => {
    if (++runs <= 7) await shop.group.collection(Stock).increment("milk", 1);
    if (runs === 7) inSeventhRun.resolve();
  });
  await inSeventhRun.promise;
  await shop.nodes.sleep(30);
  await addOne(client, ["tea"]);
  equal(runs, 7);
  await unlucky;
});

withClient("transactions that wait at different entries and need both all commit", async (client, shop) => {
  shop.route = (deliver) => shop.nodes.sleep(10).then(deliver);
  const keys = [["milk"], ["tea"], ["milk", "tea"], ["tea", "milk"], ["tea"]];
  await Promise.all(Array.from({ length: 60 }, (_, at) => addOne(client, keys[at % 5] as string[])));
  const stock = client.collection(Stock);
  deepEqual([await stock.get("milk"), await stock.get("tea")], [36, 48]);
});
