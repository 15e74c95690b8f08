// Written against version 0.2.0. Later versions must compile and run it unchanged.
import { deepEqual, equal, rejects } from "node:assert/strict";
import {
  defineCell,
  defineList,
  defineMap,
  defineOnce,
  definePriorityQueue,
  defineSet,
  MosaikError,
  Network,
} from "mosaik";
import { z } from "zod";

const network = await Network.create("shop", { listen: "127.0.0.1:0", nodeName: "shop-0", logger: false });
const shop = network.collections.join("shop", { expect: 1, maxBytes: 8_000_000 });
const stock = shop.collection(defineMap<string, number>("stock"));
const users = shop.collection(
  defineMap("users", { keys: z.number(), schema: z.object({ name: z.string().default("guest") }) }),
);
const orders = shop.collection(defineList<string>("orders", { maxLength: 100 }));

const { position } = await stock.set("tea", 10, { ttlMs: 60_000, timeoutMs: 30_000 });
const changes = stock.watch({ initial: true, where: (key) => key === "tea" });
equal((await stock.set("tea", 11, { ifPosition: position })).result, true);
equal((await stock.set("tea", 12, { ifPosition: position })).result, false);
const count: number = (await stock.increment("tea", 2)).result;
equal(count, 13);
for await (const change of changes) if (change.type === "set" && change.value === 13) break;

const { result: left } = await shop.transaction((on) => {
  const next = (stock.get("tea") ?? 0) - 1;
  on(stock).set("tea", next);
  on(orders).push("tea");
  return next;
});
deepEqual([left satisfies number, [...orders]], [12, ["tea"]]);

await users.set(1, {});
equal(users.get(1)?.name satisfies string | undefined, "guest");
await rejects(
  users.set(2, { name: 2 as never }),
  (error) => MosaikError.is(error, "schema-rejected") && error.details.issues.length === 1,
);

const online = shop.collection(defineSet("online"));
await online.add("ada", { leaseMs: 10_000 });
const Motto = defineCell<string>("motto");
await shop.collection(Motto).update((motto = "fresh") => `${motto} daily`);
const founder = shop.collection(defineOnce<string>("founder"));
await founder.set("ada");
const jobs = shop.collection(definePriorityQueue<string, { mail: string }>("jobs", { capacity: 10 }));
await jobs.set({ key: "welcome", value: { mail: "ada" }, priority: 1 });
await shop.sync();
await shop.when.matches(() => online.has("ada"));
console.log(
  shop.collection(Motto, { readOnly: true }).get(),
  await founder.value(),
  (await jobs.takeMin()).result?.value.mail,
);
await network.close();
