// A cache as one process sees it.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { inspect } from "node:util";
import { keyvStore } from "../../../src/adapters/index.ts";
import { type CollectionGroup, defineCache } from "../../../src/collections/index.ts";
import { SeededRandom } from "../../../src/env/index.ts";
import { localCollections } from "../../../src/testing/index.ts";

const PAGE = "x".repeat(1_000);

test("a cache sets, expires, deletes and clears entries", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<string, number>("prices", { ttlMs: 1_000 }));
  deepEqual(await cache.set("tea", 3), { position: group.position, result: true });
  await cache.set("milk", 2, { ttlMs: 5_000 });
  equal(await cache.getOrCompute("rice", () => 4), 4);
  deepEqual([cache.get("tea"), cache.has("rice"), cache.size], [3, true, 3]);
  await group.advance(1_000);
  deepEqual([cache.get("tea"), cache.has("rice"), cache.size], [undefined, false, 1]);
  deepEqual([(await cache.delete("milk")).result, (await cache.delete("milk")).result], [true, false]);
  await cache.set("tea", 3);
  await cache.clear();
  equal(cache.size, 0);
  await group.close();
});

test("a cache evicts the least recently used entry, and an entry that is too large removes the old value", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<string, string>("pages", { maxBytes: 4_000, ttlMs: 60_000 }));
  for (const key of "abc") await cache.set(key, PAGE);
  cache.get("a");
  await cache.set("d", PAGE);
  deepEqual(
    [..."abcd"].filter((key) => cache.has(key)),
    ["a", "c", "d"],
  );
  deepEqual(await cache.set("a", PAGE.repeat(4)), { position: group.position, result: false });
  equal(await cache.getOrCompute("a", () => PAGE.repeat(4)), PAGE.repeat(4));
  deepEqual([cache.has("a"), cache.size], [false, 2]);
  await group.close();
});

test("a cache prints its entries, clears a prefix, and expires an entry", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<string, number>("c"));
  await cache.set("user:1", 1);
  await cache.set("code", 2, { ttlMs: 1_000 });
  await cache.clear({ prefix: "user:" });
  match(inspect(cache), /cache: 'c', size: 1, first: Map\(1\) { 'code' => 2 }/);
  await group.advance(1_000);
  equal(cache.size, 0);
  await group.close();
});

test("mistakes get clear errors", async () => {
  throws(() => defineCache("c", { maxBytes: 5 }), /maxBytes.*at least 1024/);
  throws(() => defineCache("c", { ttlMs: 0 }), /ttlMs/);
  throws(() => defineCache("c".repeat(250)), /at most 243 bytes/);
  const group = localCollections();
  const cache = group.collection(defineCache("c"));
  await rejects(cache.set("a", 1, { ifPosition: 0 } as never), /ifPosition.*not supported/);
  await rejects(cache.getOrCompute("a", 1 as never), /must be a function/);
  await rejects(
    cache.getOrCompute("a", () => () => {}),
    { code: "not-encodable" },
  );
  await rejects(
    group.transaction((on) => on(cache).delete("a")),
    /after the transaction/,
  );
  const reader = group.collection(defineCache("c"), { readOnly: true }) as typeof cache;
  throws(() => reader.getOrCompute("a", () => 1), /readOnly/);
  await group.close();
});

test("callers of one process share a computation, and a hit sends nothing", async () => {
  const group = localCollections();
  const Users = defineCache<string, { id: number }>("users");
  let runs = 0;
  const load = () => group.collection(Users).getOrCompute("ada", () => ({ id: ++runs }));
  const users = await Promise.all(Array.from({ length: 1_000 }, load));
  deepEqual([runs, users[999], new Set(users).size], [1, { id: 1 }, 1_000]);
  await group.sync();
  const { position } = group;
  ok(position <= 4, `${position} commands`);
  deepEqual([await load(), group.position], [{ id: 1 }, position]);
  equal(await group.collection(Users).getOrCompute("bob", () => undefined), undefined);
  equal(group.collection(Users).size, 1);
  await group.close();
});

test("after a throw, the next caller computes in its own async context", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<string, string>("c"));
  const user = new AsyncLocalStorage<string>();
  const compute = (): string => {
    if (user.getStore() === "ada") throw new Error("down");
    return `by ${user.getStore()}`;
  };
  const calls = ["ada", "bob", "cyd"].map((name) =>
    user.run(name, () => cache.getOrCompute("k", compute).catch(String)),
  );
  deepEqual(await Promise.all(calls), ["Error: down", "by bob", "by bob"]);
  user.disable();
  await group.close();
});

test("a caller that follows a delete never gets the result from before it, and a signal ends a wait", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<string, string>("c"));
  const stop = new AbortController();
  let later: Promise<string> | undefined;
  const first = await cache.getOrCompute("k", async () => {
    await group.collection(defineCache("c")).delete("k");
    later = cache.getOrCompute("k", () => "new");
    const aborted = cache.getOrCompute("k", () => "never", { signal: stop.signal });
    stop.abort(new Error("too slow"));
    await rejects(aborted, /too slow/);
    return "old";
  });
  deepEqual([first, await later, cache.get("k")], ["old", "new", "new"]);
  await group.close();
});

test("a read-only workload sends ever fewer reports", async () => {
  const group = localCollections();
  const cache = group.collection(defineCache<number, number>("c"));
  await Promise.all(Array.from({ length: 3_000 }, (_, key) => cache.set(key, key)));
  const { position } = group;
  for (let second = 0; second < 120; second++) {
    for (let key = second % 3; key < 3_000; key += 3) cache.get(key);
    await group.advance(1_000);
  }
  equal(group.position - position, 7);
  await group.close();
});

const KEYS = 2_000;
/** A tenth of the keys, each with five characters and a value of one byte. */
const MAX_BYTES = (KEYS / 10) * 176;

function zipfTrace(length: number): string[] {
  const random = new SeededRandom(1, "zipf");
  let total = 0;
  const sums = Array.from({ length: KEYS }, (_, rank) => (total += 1 / (rank + 1)));
  return Array.from({ length }, () => {
    const point = (random.uint32() / 2 ** 32) * total;
    return String(10_000 + sums.findIndex((sum) => sum >= point));
  });
}

interface Store {
  get(key: string): unknown;
  set(key: string, value: number): unknown;
}

async function hitRate(trace: readonly string[], store: Store): Promise<number> {
  let hits = 0;
  for (const key of trace) {
    if ((await store.get(key)) !== undefined) hits++;
    else await store.set(key, 1);
  }
  return (100 * hits) / trace.length;
}

function exactLru(): Store {
  const keys = new Set<string>();
  return {
    get: (key) => (keys.delete(key) ? keys.add(key) : undefined),
    set: (key) => keys.add(key).size > KEYS / 10 && keys.delete(keys.values().next().value as string),
  };
}

const STORES: Record<string, (group: CollectionGroup) => Store> = {
  "a cache": (group) => group.collection(defineCache("c", { maxBytes: MAX_BYTES, ttlMs: 60_000 })),
  Keyv: (group) => keyvStore(group, { evictAboveBytes: MAX_BYTES }),
};

for (const [name, open] of Object.entries(STORES)) {
  test(`on a Zipf trace, the hit rate of ${name} is within a point of exact LRU`, async () => {
    const trace = zipfTrace(5_000);
    const group = localCollections();
    const [rate, exact] = [await hitRate(trace, open(group)), await hitRate(trace, exactLru())];
    ok(Math.abs(rate - exact) < 1, `${rate}% instead of ${exact}%`);
    await group.close();
  });
}
