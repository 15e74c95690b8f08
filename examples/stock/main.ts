// A small shop with Fastify and Drizzle. docs/guides/web-application.md walks through it.
//
//   COOKIE_SECRET="$(openssl rand -hex 32)" node --import tsx examples/stock/main.ts
import { createServer } from "node:http";
import { Network } from "mosaik";
import { handler } from "mosaik/http";
import { buildApp } from "./app.ts";
import { openShop } from "./shop.ts";

const { COOKIE_SECRET, DATABASE_MAX_MIB, HOST, PORT, RATE_LIMIT, SCRAPE_PORT, TRUST_PROXY } = process.env;
if (COOKIE_SECRET === undefined) throw new Error("COOKIE_SECRET is not set: use at least 32 random characters");

// Not `await using`, which would close the node at the end of this file, while the server still runs.
const network = await Network.fromEnv("shop");
const shop = openShop(network, {
  ship: async ({ id, item }) => console.log(`shipping ${item} for order ${id}`),
  databaseMaxBytes: Number(DATABASE_MAX_MIB ?? 1_024) * 2 ** 20,
});
const app = await buildApp(network, shop, {
  cookieSecret: COOKIE_SECRET,
  requestsPerMinute: Number(RATE_LIMIT ?? 600),
  trustProxy: TRUST_PROXY,
});
// /metrics has its own port, because the shop's is public.
const metrics = SCRAPE_PORT
  ? createServer(handler(network)).listen(Number(SCRAPE_PORT), HOST ?? "127.0.0.1")
  : undefined;

for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, async () => {
    await app.close(); // first, because the last requests need the node
    await network.close(); // lets running jobs finish
    metrics?.close();
  });

console.log(await app.listen({ host: HOST ?? "127.0.0.1", port: Number(PORT ?? 8080) }));
