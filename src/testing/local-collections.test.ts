import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { defineMap } from "../collections/index.ts";
import { localCollections } from "./index.ts";
import { START_MS } from "./local-machine.ts";

test("collections in a unit test", async () => {
  const shop = localCollections();
  const stock = shop.collection(defineMap<string, number>("stock"));
  const sessions = shop.collection(defineMap<string, { user: string }>("sessions"));
  await stock.set("tea", 3);
  const { result, position } = await shop.transaction((on) => {
    on(stock).set("tea", (stock.get("tea") ?? 0) - 1);
    on(sessions).set("s", { user: "ada" }, { ttlMs: 60_000 });
    return stock.get("tea");
  });
  deepEqual([result, position, shop.position, stock.get("tea")], [2, 2, 2, 2]);
  await shop.advance(59_999);
  equal(sessions.entry("s")?.expiresInMs, 1);
  await shop.advance(2);
  equal(sessions.has("s"), false);
  await shop.when.matches(() => stock.size === 1);
  await shop.close();
});

test("an entry of local collections ends at its `expiresAt`", async () => {
  const shop = localCollections();
  const tokens = shop.collection(defineMap<string, number>("tokens"));
  await tokens.set("a", 1, { expiresAt: START_MS + 1_000 });
  await shop.advance(999);
  equal(tokens.has("a"), true);
  await shop.advance(1);
  equal(tokens.has("a"), false);
  await shop.close();
});
