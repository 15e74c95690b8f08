import { deepEqual } from "node:assert/strict";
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
