// The behaviours that Keyv 6 requires of a store. Its own suite is not published.
import { setTimeout as sleep } from "node:timers/promises";
import { Keyv } from "keyv-6";
import { Network } from "mosaik";
import { keyvStore } from "mosaik/adapters";
import { afterAll, describe, expect, test } from "vitest";

const network = await Network.create("keyv-6", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("web", { expect: 1 });
afterAll(() => network.close());

let names = 0;
const open = (options = {}, name = `test-${++names}`) => new Keyv({ store: keyvStore(group, { name }), ...options });
const listed = (source) => Array.fromAsync(source.iterator());

describe.each([{}, { namespace: "shop" }, { serialization: false }, { checkExpired: false }])(
  "Keyv with %o",
  (options) => {
    test("sets, finds and deletes a key", async () => {
      const keyv = open(options);
      expect([await keyv.get("a"), await keyv.has("a"), await keyv.delete("a")]).toEqual([undefined, false, false]);
      expect(await keyv.set("a", 1)).toBe(true);
      expect([await keyv.get("a"), await keyv.has("a"), await keyv.delete("a")]).toEqual([1, true, true]);
      expect(await keyv.has("a")).toBe(false);
      await keyv.disconnect();
    });

    test("returns values as they were set", async () => {
      const keyv = open(options);
      for (const value of [false, null, undefined, 0, -1.5, "", ":a'\"\\", 2n ** 60n, { a: [{ expires: 1 }] }]) {
        expect(await keyv.set("a", value)).toBe(true);
        expect(await keyv.get("a")).toEqual(value);
      }
      await keyv.set("a", Buffer.from("tea"));
      expect([...(await keyv.get("a"))]).toEqual([...Buffer.from("tea")]);
    });

    test("bulk calls have a result for each key", async () => {
      const keyv = open(options);
      expect(await keyv.setMany(["a", "b"].map((key) => ({ key, value: key })))).toEqual([true, true]);
      expect(await keyv.getMany(["b", "c", "a"])).toEqual(["b", undefined, "a"]);
      expect(await keyv.hasMany(["b", "c"])).toEqual([true, false]);
      expect(await keyv.deleteMany(["a", "c"])).toEqual([true, false]);
      for (const method of ["setMany", "getMany", "hasMany", "deleteMany"]) expect(await keyv[method]([])).toEqual([]);
    });

    test("entries expire, and the iterator lists the others by their original keys", async () => {
      const keyv = open(options);
      const long = "k".repeat(2_000);
      expect(await listed(keyv)).toEqual([]);
      await keyv.set("a", 1, 100);
      await keyv.setMany([
        { key: "b", value: 2, ttl: 100 },
        { key: long, value: 3, ttl: 600_000 },
      ]);
      await sleep(150);
      expect([await keyv.get("a"), await keyv.has("b")]).toEqual([undefined, false]);
      expect(await listed(keyv)).toEqual([[long, 3]]);
      expect((await keyv.getRaw(long)).expires).toBeGreaterThan(Date.now());
    });

    test("a write does not overtake an earlier delete", async () => {
      const keyv = open(options);
      await Promise.all([keyv.delete("a"), keyv.set("a", 1)]);
      expect(await Promise.all([keyv.get("a"), keyv.delete("a"), keyv.get("a")])).toEqual([1, true, undefined]);
    });
  },
);

test("namespaces are separate for every call", async () => {
  const all = [undefined, "a", "a::b"].map((namespace) => open({ namespace }, "shared"));
  for (const [at, keyv] of all.entries()) await keyv.set("key", at);
  expect(await Promise.all(all.map(listed))).toEqual([[["key", 0]], [["key", 1]], [["key", 2]]]);
  await all[0].clear();
  await all[1].delete("key");
  expect(await Promise.all(all.map((keyv) => keyv.get("key")))).toEqual([undefined, undefined, 2]);
});

test("the store that Keyv exposes takes deadlines and namespaces", async () => {
  const { store } = open();
  expect(store.namespace).toBeUndefined();
  store.namespace = "shop";
  await store.set("past", "old");
  await store.set("past", "new", Date.now() - 1);
  await store.setMany([
    { key: "soon", value: "text", expires: Date.now() + 100 },
    { key: "never", value: "text" },
  ]);
  await sleep(150);
  expect(await store.hasMany(["past", "soon", "never"])).toEqual([false, false, true]);
  expect(await listed(store)).toEqual([["never", "text"]]);
  store.namespace = undefined;
  expect(await listed(store)).toEqual([]);
});

test("setMany reports the entry that failed, and why", async () => {
  const keyv = open();
  const codes = [];
  keyv.on("error", ({ code }) => codes.push(code));
  const entries = [1, 2_000_000].map((size) => ({ key: `${size}`, value: "x".repeat(size) }));
  expect([await keyv.setMany(entries), codes]).toEqual([[true, false], ["too-large"]]);
});
