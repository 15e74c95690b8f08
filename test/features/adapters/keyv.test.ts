// Keyv over a group of two nodes.
import { deepEqual, equal, match } from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { createCache } from "cache-manager";
import { Keyv } from "keyv";
import { keyvStore } from "../../../src/adapters/index.ts";
import { defineMap, Network } from "../../../src/index.ts";
import { setOnGroupClock } from "../collections/members.ts";
import { Pair } from "./pair.ts";

describe("keyv", () => {
  it("has the same entries on both nodes, each for its time", async () => {
    await using pair = await Pair.open();
    const [first, second] = [pair.first, pair.second].map(
      ({ group }) => new Keyv({ store: keyvStore(group, { consistency: "strong" }) }),
    ) as [Keyv, Keyv];
    equal(await first.set("ada", { age: 36 }), true);
    await first.set("short", 1, 300);
    deepEqual(await second.get("ada"), { age: 36 });
    deepEqual(await second.getMany(["ada", "bob"]), [{ age: 36 }, undefined]);
    while (await second.has("short"));
    await second.setMany([
      { key: "bob", value: 1 },
      { key: "cyd", value: 2, ttl: 60_000 },
    ]);
    deepEqual(await first.hasMany(["bob", "cyd", "dan"]), [true, true, false]);
    equal(await first.delete(["bob", "cyd"]), true);
    equal(await second.delete("ada"), true);
    equal(await first.get("ada"), undefined);
  });

  it("clears one namespace and leaves the others, whatever their names", async () => {
    await using pair = await Pair.open();
    const open = (namespace: string) => new Keyv({ store: keyvStore(pair.first.group), namespace });
    const [short, long] = [open("a"), open("a:b")];
    await Promise.all([short.set("b:key", 1), long.set("key", 2)]);
    deepEqual([await short.get("b:key"), await long.get("key")], [1, 2]);
    await short.clear();
    deepEqual([await short.get("b:key"), await long.get("key")], [undefined, 2]);
  });

  it("reports group-full in the status once writes are rejected", async () => {
    await using network = await Network.create("keyv-full", { listen: "127.0.0.1:0" });
    const group = network.collections.join("web", { expect: 1, maxBytes: 40_000 });
    const cache = new Keyv({ store: keyvStore(group) });
    for (let at = 0; await cache.set(`k${at}`, "x".repeat(1_000)); at++);
    await group.collection(defineMap("sessions")).set("ada", 1);
    match(inspect(await network.status(), { depth: 9 }), /leave a quarter/);
  });

  it("serves cache-manager", async () => {
    await using pair = await Pair.open();
    const store = keyvStore(pair.first.group, { evictAboveBytes: 100_000 });
    const cache = createCache({ stores: [new Keyv({ store })], ttl: 60_000 });
    const url = `/search?q=${"a".repeat(2_000)}`;
    deepEqual([await cache.wrap(url, () => "first"), await cache.wrap(url, () => "second")], ["first", "first"]);
    await cache.mset<unknown>([
      { key: "ada", value: Buffer.from("tea") },
      { key: "bob", value: 2 },
    ]);
    deepEqual(await cache.mget(["ada", "bob", "cyd"]), [Buffer.from("tea"), 2, undefined]);
    equal(typeof (await cache.ttl("ada")), "number");
    await cache.mdel(["ada"]);
    deepEqual(await cache.mget(["ada", "bob"]), [undefined, 2]);
    await cache.clear();
    equal(await cache.get(url), undefined);
    await cache.disconnect();
  });

  it("without a majority reads continue, and writes say that they failed", async () => {
    await using pair = await Pair.open();
    const cache = new Keyv({ store: keyvStore(pair.first.group, { timeoutMs: 200 }) });
    const errors: unknown[] = [];
    cache.on("error", (error) => errors.push(error));
    // This write must succeed on a busy host too, so it has the default timeout.
    equal(await new Keyv({ store: keyvStore(pair.first.group) }).set("ada", 1), true);
    // Versions before 0.3.0 wrote a TTL in group time, which stands still without a leader.
    const expired = JSON.stringify({ value: 1, expires: Date.now() - 1 });
    await setOnGroupClock(pair.first.group, "keyv/keyv", "keyv:expired", 600_000, expired);
    await pair.second.network.close();
    await pair.first.group.when.offline();
    equal(await cache.get("ada"), 1);
    deepEqual([await cache.get("expired"), await cache.has("expired"), errors], [undefined, false, []]);
    equal(await cache.set("ada", 2), false);
    match(`${errors}`, /majority|voters/);
  });
});
