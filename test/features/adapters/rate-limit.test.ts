// express-rate-limit over a group of two nodes, with a server on each.
import { deepEqual, equal, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import express, { type NextFunction, type Request, type Response } from "express";
import { type Options, rateLimit } from "express-rate-limit";
import { fastifyRateLimitStore, rateLimitStore, type StoreOptions } from "../../../src/adapters/index.ts";
import { Pair, type PairNode } from "./pair.ts";
import { single } from "./single.ts";

function service({ group }: PairNode, limits: Partial<Options>, options: StoreOptions = {}) {
  const app = express();
  const complaints: string[] = [];
  const note = (error: unknown): void => void complaints.push(String(error));
  const common = { windowMs: 60_000, logger: { error: note, warn: note } };
  app.use(rateLimit({ ...common, limit: 5, store: rateLimitStore(group, { ...options, name: "all" }), ...limits }));
  // A second limit for the same client.
  app.use("/twice", rateLimit({ ...common, limit: 2, store: rateLimitStore(group, { name: "twice" }) }));
  app.get("/refused", (_, response) => void response.status(400).end("refused"));
  app.use((_, response) => void response.end("served"));
  app.use((error: Error, _: Request, response: Response, __: NextFunction) => {
    response.status(503).end(error.message);
  });
  return { app, complaints };
}

async function statusOf(url: string): Promise<number> {
  const response = await fetch(url);
  await response.text();
  return response.status;
}

describe("a rate limit", () => {
  it("counts the requests to both nodes", async () => {
    await using pair = await Pair.open();
    const [first, second] = [service(pair.first, {}), service(pair.second, {})];
    const urls = [await pair.serve(first.app), await pair.serve(second.app)];
    const statuses = await Promise.all(Array.from({ length: 14 }, (_, at) => statusOf(`${urls[at % 2]}/`)));
    deepEqual(statuses.filter((status) => status === 200).length, 5);
    deepEqual(statuses.filter((status) => status === 429).length, 9);
    deepEqual([...first.complaints, ...second.complaints], []);
  });

  it("counts by name, whatever the order in which a node creates its limits", async () => {
    await using pair = await Pair.open();
    const load = ({ group }: PairNode, names: readonly string[]) => {
      const app = express();
      for (const name of names)
        app.get(`/${name}`, rateLimit({ limit: 2, store: rateLimitStore(group, { name }) }), (_, to) => to.end());
      return pair.serve(app);
    };
    const [first, second] = [await load(pair.first, ["login", "signup"]), await load(pair.second, ["signup", "login"])];
    const statuses = [];
    for (const url of [`${first}/login`, `${second}/login`, `${second}/signup`, `${second}/login`])
      statuses.push(await statusOf(url));
    deepEqual(statuses, [200, 200, 200, 429]);
  });

  it("requires a name", async () => {
    await using node = await single();
    for (const create of [rateLimitStore, fastifyRateLimitStore])
      for (const options of [undefined, { timeoutMs: 1_000 }])
        throws(() => create(node.group, options as never), { code: "bad-option", message: /`name` is required/ });
  });

  it("ends its window after the first request, and begins another", async () => {
    await using pair = await Pair.open();
    const url = await pair.serve(service(pair.first, { limit: 1, windowMs: 1_000 }).app);
    equal(await statusOf(url), 200);
    while ((await statusOf(url)) === 429);
    equal(await statusOf(url), 429);
  });

  it("stands beside another one, and does not count what it should skip", async () => {
    await using pair = await Pair.open();
    const { app, complaints } = service(pair.first, { skipFailedRequests: true, limit: 3 });
    const url = await pair.serve(app);
    const store = rateLimitStore(pair.second.group, { name: "all", consistency: "strong" });
    for (let request = 0; request < 10; request++) {
      equal(await statusOf(`${url}/refused`), 400);
      // The count is taken back after the answer.
      while ((await store.get("127.0.0.1"))?.totalHits !== 0);
    }
    deepEqual(await Promise.all([`${url}/twice`, `${url}/twice`].map(statusOf)), [200, 200]);
    equal(await statusOf(`${url}/twice`), 429);
    deepEqual(complaints, []);
  });

  it("takes nothing back from a window that is over", async () => {
    await using pair = await Pair.open();
    const store = rateLimitStore(pair.first.group, { name: "rate-limit" });
    await store.decrement("ada");
    equal((await store.increment("ada")).totalHits, 1);
    await store.resetKey("ada");
    equal(await store.get("ada"), undefined);
  });

  it("accepts keys that are not strings, and a window given as text", async () => {
    await using node = await single();
    const store = rateLimitStore(node.group, { name: "rate-limit" });
    store.init({ windowMs: "60000" as never });
    for (const key of [undefined, null, Number.NaN, { toString: () => "id" }] as never[]) {
      await Promise.all([store.increment(key), store.increment(key)]);
      await store.decrement(key);
      const { totalHits, resetTime } = (await store.get(String(key))) ?? {};
      deepEqual([totalHits, Math.round((Number(resetTime) - Date.now()) / 60_000)], [1, 1]);
      await store.resetKey(key);
      equal(await store.get(key), undefined);
    }
  });

  it("uses the right window with @fastify/rate-limit 9, which passes `max` and `ban`", async () => {
    await using node = await single();
    const store = new (fastifyRateLimitStore(node.group, { name: "rate-limit" }))({
      timeWindow: 60_000,
      max: () => 5,
      exponentialBackoff: true,
    });
    for (const hits of [1, 2]) {
      const result = await new Promise<{ current: number; ttl: number } | undefined>((resolve) =>
        store.incr("ada", (_, counted) => resolve(counted), 5, -1),
      );
      deepEqual([result?.current, Math.round(Number(result?.ttl) / 60_000)], [hits, 1]);
    }
  });

  it("without a majority a request fails, or passes if the service says so", async () => {
    await using pair = await Pair.open();
    const options = { timeoutMs: 200 };
    const strict = await pair.serve(service(pair.first, {}, options).app);
    const lax = await pair.serve(service(pair.first, { passOnStoreError: true }, options).app);
    await pair.second.network.close();
    await pair.first.group.when.offline();
    deepEqual([await statusOf(strict), await statusOf(lax)], [503, 200]);
  });
});
