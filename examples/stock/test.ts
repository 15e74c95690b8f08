// Tests the whole shop on one node in memory: node --import tsx examples/stock/test.ts
import { deepEqual, equal } from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Network } from "mosaik";
import { buildApp } from "./app.ts";
import { openShop } from "./shop.ts";

/** Starts a shop, and logs a customer in. */
async function start(t: TestContext, requestsPerMinute = 100) {
  const network = await Network.create("shop", { expect: 1 });
  const shipped: string[] = [];
  const shop = openShop(network, { ship: async ({ id }) => void shipped.push(id) });
  const app = await buildApp(network, shop, { cookieSecret: "test".repeat(8), requestsPerMinute });
  t.after(() => app.close().then(() => network.close()));
  await network.when.ready();

  const login = await app.inject().post("/login").body({ name: "ada" });
  const headers = { cookie: login.cookies.map(({ name, value }) => `${name}=${encodeURIComponent(value)}`).join("; ") };
  const order = (item: string) => app.inject({ method: "POST", url: "/orders", headers, body: { item } });
  return { app, shop, shipped, headers, order };
}

test("the shop sells only the three teas that it has, and reports their shipping", { timeout: 60_000 }, async (t) => {
  const { app, shop, shipped, headers, order } = await start(t);
  const events = await app.inject({ url: "/events", headers, payloadAsStream: true });

  const replies = await Promise.all(["tea", "tea", "tea", "tea"].map(order));
  deepEqual(replies.map(({ statusCode }) => statusCode).sort(), [201, 201, 201, 409]);
  deepEqual((await app.inject("/items")).json(), ["cocoa", "coffee"]);

  for await (const _ of events.stream())
    if ((await shop.listOrders("ada")).every(({ status }) => status === "shipped")) break;
  deepEqual(shipped.sort(), replies.flatMap((reply) => reply.json().id ?? []).sort());
  deepEqual(await shop.listOrders("bob"), []);
});

test("the shop rejects anonymous, invalid and excessive requests", async (t) => {
  const { app, order } = await start(t, 3);
  const anonymous = await app.inject("/orders");
  deepEqual([anonymous.statusCode, anonymous.cookies], [401, []]);
  equal((await order("")).statusCode, 400);
  equal((await order("tea")).statusCode, 429);
});
