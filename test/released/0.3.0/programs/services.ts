// Written against version 0.3.0. Later versions must compile and run it unchanged.
import { equal, rejects } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { type Call, defineService, MosaikError, Network, Rejection, type ServiceClient } from "mosaik";
import { z } from "zod";

const Quotes = defineService("quotes", {
  request: z.object({ item: z.string(), count: z.number() }),
  reply: z.number(),
  idempotent: true,
});
const options = { listen: "127.0.0.1:0", secret: randomBytes(16).toString("hex"), logger: false } as const;
const server = await Network.create("shop", options);
const caller = await Network.create("shop", { ...options, bootstrap: server.status().addresses });

const serving = server.services.serve(
  Quotes,
  ({ item, count }, { from, signal }: Call) => {
    signal.throwIfAborted();
    equal(from.id, caller.peerId);
    if (item !== "tea") throw new Rejection("unknown-item", { item });
    return 3 * count;
  },
  { concurrency: 8 },
);

const quotes: ServiceClient<{ item: string; count: number }, number> = caller.services.connect(Quotes, {
  timeoutMs: 60_000,
});
await quotes.when.online();
const price = await quotes.call({ item: "tea", count: 2 }, { to: server.peerId });
const reason = await quotes
  .call({ item: "coffee", count: 1 })
  .catch((error: unknown) => MosaikError.is(error, "call-rejected") && error.details.reason);
await serving.close();
await quotes.when.offline();
await rejects(quotes.call({ item: "tea", count: 1 }, { timeoutMs: 50 }), { code: "no-server" });

console.log(price, reason);
await Promise.all([caller.close(), server.close()]);
