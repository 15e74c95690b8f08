// A web API on a state machine, which runs on any number of nodes. See README.md in this folder for commands to try.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import express, { type NextFunction, type Request, type Response } from "express";
import { MosaikError, Network } from "mosaik";
import { closeServer, eventStream, handler } from "mosaik/http";
import { z } from "zod";
import { NewOrder, OrderBook } from "./machine.ts";

const PAGE = readFileSync(join(import.meta.dirname, "index.html"));
const Key = z.string({ error: "send the header Idempotency-Key" }).min(1).max(100);
const Id = z.coerce.number().int().min(1);
const Paging = z.object({ before: Id.optional(), limit: Id.max(100).default(20) });

const network = await Network.fromEnv("exchange");
const book = network.groups.join("eth-usdc", { machine: OrderBook });

const app = express();
app.use(handler(network)); // /livez and /readyz
app.get("/", (_, response) => void response.type("html").send(PAGE));
app.get("/status", (_, response) => void response.json({ state: book.state, isLeader: book.isLeader }));

app.post("/orders", express.json(), async (request, response) => {
  const order = NewOrder.parse(request.body); // a real exchange takes the trader from the session
  const idempotencyKey = `${order.trader}/${Key.parse(request.get("idempotency-key"))}`;
  response.status(201).json((await book.execute({ place: order }, { idempotencyKey })).result);
});
app.delete("/orders/:id", async ({ params }, response) => {
  await book.execute({ cancel: Id.parse(params.id) }); // needs no key, because a repeat changes nothing
  response.status(204).end();
});
app.get("/orders/:id", async ({ params }, response) => {
  response.json((await book.query({ order: Id.parse(params.id) })).result);
});
app.get("/orders", async ({ query }, response) => {
  response.json((await book.query({ orders: Paging.parse(query) })).result);
});
app.get("/market", (_, response) => eventStream(book.subscribe("market"), ({ result }) => result).sendTo(response));

app.use((error: unknown, _: Request, response: Response, next: NextFunction) => {
  const [status, message] = answerTo(error) ?? [];
  if (status === undefined || response.headersSent) return next(error);
  response.status(status).json({ error: message });
});

/** Undefined for a bug, which Express logs and answers with 500. */
function answerTo(error: unknown): [status: number, message: string] | undefined {
  if (error instanceof z.ZodError) return [400, z.prettifyError(error)];
  if (MosaikError.is(error, "command-rejected", "query-rejected") && error.details.reason !== "unknown")
    return [error.details.reason === "not-found" ? 404 : 409, error.details.reason];
  if (MosaikError.is(error, "key-reused")) return [422, "this Idempotency-Key belongs to a different order"];
  if (!MosaikError.is(error) || MosaikError.is(error, "command-failed", "query-failed")) return undefined;
  // Every request is safe to repeat on any node, even if its outcome is unknown.
  return [503, "try again"];
}

const server = createServer(app).listen(Number(process.env["PORT"] ?? 8080), process.env["HOST"] ?? "127.0.0.1");
await once(server, "listening");
console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);

for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, async () => {
    await closeServer(server); // also ends the event streams
    await network.close();
  });
