// The shop's HTTP server, which runs on any number of nodes. See README.md in this folder for commands to try.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import express, { type NextFunction, type Request, type Response } from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { Network } from "mosaik";
import { rateLimitStore, sessionStore } from "mosaik/adapters";
import { closeServer, handler } from "mosaik/http";
import { Shop } from "./shop.ts";

declare module "express-session" {
  interface SessionData {
    customer?: string;
  }
}

const network = await Network.fromEnv("shop");
const group = network.collections.join("shop");
const shop = new Shop(group);
const shutdown = new AbortController();

const app = express();
app.use(handler(network)); // /livez and /readyz
app.get("/status", (_, response) => {
  const { isLeader, term, position, members } = group;
  response.json({ peer: network.peerId, addresses: network.status().addresses, isLeader, term, position, members });
});

// Rate limits and sessions are shared, so it does not matter which node a client reaches.
const limit = Number(process.env["SHOP_LIMIT"] ?? 100);
app.use(rateLimit({ windowMs: 10_000, limit, store: rateLimitStore(group, { name: "rate-limit" }) }));
const secret = process.env["SHOP_COOKIE_SECRET"] ?? "only to try it out";
app.use(session({ store: sessionStore(session.Store, group), secret, resave: false, saveUninitialized: false }));

app.get("/stock", async (_, response) => {
  await group.sync(); // catch up with writes acknowledged on any node
  response.json(Object.fromEntries(shop.stock));
});
app.post("/stock/:item", async ({ params, query }, response) => {
  const { result: left } = await shop.stock.increment(params.item, countOf(query["add"]));
  response.json({ [params.item]: left });
});

app.post("/login/:customer", ({ params, session }, response) => {
  session.customer = params.customer;
  response.json({ customer: params.customer });
});
app.get("/orders", async (_, response) => {
  await group.sync();
  response.json(Object.fromEntries(shop.orders));
});
app.put("/orders/:id", async ({ params, query, session }, response) => {
  const { customer } = session;
  if (customer === undefined) return void response.status(401).json({ error: "log in first: POST /login/NAME" });
  const order = await shop.order(params.id, { customer, item: String(query["item"]), count: countOf(query["count"]) });
  response.status(order === undefined ? 409 : 200).json(order ?? { error: "sold out" });
});
app.delete("/orders/:id", async ({ params }, response) => {
  answer(response, await shop.cancel(params.id));
});
app.post("/orders/:id/ship", async ({ params }, response) => {
  answer(response, await shop.ship(params.id, endOf(response)));
});

/** Streams recent order changes and then new ones, one JSON object per line. */
app.get("/live", async (_, response) => {
  const signal = AbortSignal.any([endOf(response), shutdown.signal]);
  try {
    for await (const change of shop.journal.watch({ since: 0, signal })) {
      if (change.type === "insert") response.write(`${JSON.stringify(change.value)}\n`);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  response.end();
});

app.use((error: Error, _: Request, response: Response, next: NextFunction) => {
  if (response.headersSent) return next(error);
  // After a 503, the client can retry on any node. If the order did go through, it is not placed twice.
  response.status(error instanceof RangeError ? 400 : 503).json({ error: error.message });
});

const server = createServer(app).listen(Number(process.env["PORT"] ?? 8080), process.env["HOST"] ?? "127.0.0.1");
await once(server, "listening");
console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);

process.once("SIGTERM", async () => {
  shutdown.abort(); // ends the `/live` responses
  await closeServer(server);
  await network.close(); // transfers leadership
  process.exit();
});

function answer(response: Response, order: object | undefined): void {
  response.status(order === undefined ? 404 : 200).json(order ?? { error: "no such order" });
}

function countOf(text: unknown): number {
  const count = Number(text ?? 1);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new RangeError(`the count must be a positive integer, got ${text}`);
}

/** Returns a signal that aborts when the client disconnects or the response is complete. */
function endOf(response: Response): AbortSignal {
  const controller = new AbortController();
  response.once("close", () => controller.abort());
  return controller.signal;
}
