import { deepEqual, equal } from "node:assert/strict";
import { Mode, resultOf, Stock, Tags, withClient } from "../client/setup.ts";
import { times } from "../queues/setup.ts";
import { parity, read } from "./kit.ts";

parity("`size` follows the entries as they expire and are renewed", async (from, { sleep }) => {
  const stock = from.collection(Stock);
  await Promise.all(times(10, (at) => stock.set(`${at}`, at, { ttlMs: 1_000 * (at + 1) })));
  await sleep(2_500);
  equal(await read(stock.size), 8);
  await Promise.all([stock.touch("2", { ttlMs: 60_000 }), stock.set("3", 3), stock.set("gone", 0, { expiresAt: 1 })]);
  equal(await read(stock.size), 8);
  await sleep(3_000);
  equal(await read(stock.size), 7);
});

withClient("`ttlMs` follows the member's wall clock, whatever that of the client shows", async (client, shop) => {
  shop.skewMs = -1_800_000;
  const member = shop.nodes.world.node("member-1");
  for (const from of [client, shop.group as unknown as typeof client]) {
    const [stock, tags, mode] = [from.collection(Stock), from.collection(Tags), from.collection(Mode)];
    const ttl = { ttlMs: 60_000 };
    await Promise.all([stock.set("set", 1, ttl), stock.increment("increment", 1, ttl), stock.set("touch", 1)]);
    await Promise.all([stock.update("update", () => 1, ttl), stock.touch("touch", ttl), tags.add("add", ttl)]);
    await resultOf(from.transaction((on) => on(mode).set("on", ttl)));
    const sizes = async () => [await read(stock.size), await read(tags.size), await mode.get()];
    member.jumpWallClock(55_000);
    deepEqual(await sizes(), [4, 1, "on"]);
    member.jumpWallClock(5_000);
    deepEqual(await sizes(), [0, 0, undefined]);
  }
});
