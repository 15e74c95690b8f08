import { deepEqual, equal, rejects } from "node:assert/strict";
import type { RemoteMap } from "../../../src/client/index.ts";
import { DELETE, type Key } from "../../../src/index.ts";
import { Jobs, Log, Mode, Owner, Ranks, resultOf, Stock, Tags, Things, take } from "../client/setup.ts";
import { times } from "../queues/setup.ts";
import { parity, read } from "./kit.ts";

parity("a map", async (from) => {
  const stock = from.collection(Stock);
  const changes = stock.watch();
  const { position } = await stock.set("tea", 1);
  deepEqual(await take(changes, 1), [{ type: "set", key: "tea", value: 1, position }]);
  deepEqual(await stock.entry("tea"), { value: 1, position, expiresInMs: undefined });
  equal(await resultOf(stock.set("tea", 9, { ifPosition: 0, timeoutMs: 500 })), false);
  equal(await resultOf(stock.increment("tea", undefined, { timeoutMs: 500 })), 2);
  await rejects(
    stock.update("tea", () => 9, { ifPosition: position }),
    { code: "condition-failed" },
  );
  await rejects(stock.update("tea", (async () => 9) as never), { code: "bad-option" });
  await Promise.all(times(30, () => stock.update("milk", (now = 0) => now + 1)));
  deepEqual(Object.fromEntries(await stock.entries()), { tea: 2, milk: 30 });
  await stock.update("milk", () => DELETE);
  deepEqual([[...(await stock.keys())], [...(await stock.values())], await stock.has("milk")], [["tea"], [2], false]);
  equal(await resultOf(stock.delete("milk")), false);
  await stock.clear({ timeoutMs: 500 });
  equal(await read(stock.size), 0);
});

parity("a read without a `limit` returns every item, or fails", async (from, { group, subject }) => {
  const numbers = times(1_100, (at) => at);
  await group.collection(Stock).setMany(numbers.map((at) => [`key-${at}`, at]));
  await group.collection(Log).pushMany(numbers.map(String));
  await group.collection(Jobs).addMany(numbers.map((at) => ({ value: `${at}` })));
  await group.transaction((on) => {
    for (const at of numbers) on(group.collection(Ranks)).set({ key: `key-${at}`, value: "", priority: at });
  });
  const [stock, log] = [from.collection(Stock), from.collection(Log)];
  const [ranks, jobs] = [from.collection(Ranks), from.collection(Jobs)];
  for (const items of [
    stock.keys(),
    stock.values(),
    stock.entries(),
    subject === "client" ? log.values() : group.collection(Log),
    ranks.range(),
    jobs.jobs("waiting"),
  ])
    equal([...(await items)].length, 1_100);
  if (subject !== "client") return;
  deepEqual(await stock.values({ offset: 1_050, limit: 2 }), [1_050, 1_051]);
  await group.collection(Log).pushMany(times(9, () => "x".repeat(500_000)));
  const [large, small] = [log.values(), stock.size()];
  await rejects(large, { code: "too-large", message: /read in pages/ });
  equal(await small, 1_100);
});

parity("`update` deletes only if its callback returns `DELETE`", async (from) => {
  const [stock, mode] = [from.collection(Stock), from.collection(Mode)];
  await Promise.all([stock.set("tea", 0), mode.set("open")]);
  const nothing = { code: "bad-option", message: /returned nothing for an existing entry/ };
  // @ts-expect-error: the callback may return nothing
  const early = stock.update("tea", (count) => (count ? count - 1 : undefined));
  await rejects(early, nothing);
  // @ts-expect-error: the callback returns nothing
  const empty = mode.update(() => {});
  await rejects(empty, nothing);
  deepEqual([await stock.get("tea"), await mode.get()], [0, "open"]);
  equal(await resultOf(stock.update("milk", () => undefined as never)), undefined);
  const left: number | undefined = await resultOf(stock.update("tea", (count) => (count ? count - 1 : DELETE)));
  await mode.update(() => DELETE);
  deepEqual([left, await read(stock.size), await mode.get()], [undefined, 0, undefined]);
});

parity("lifetimes", async (from, { sleep }) => {
  const stock = from.collection(Stock);
  for (const key of ["updated", "touched"]) await stock.set(key, 1, { ttlMs: 1_000 });
  await stock.update("updated", () => 2);
  await stock.touch("touched", { ttlMs: 60_000 });
  await sleep(3_000);
  deepEqual([...(await stock.keys())], ["touched"]);
});

parity("values are captured unchanged, and a bad one fails only its own call", async (from) => {
  const things = from.collection(Things);
  const value = { big: 5n, zero: -0, at: new Date(5), map: new Map([[1, Uint8Array.of(2)]]), tag: { $set: undefined } };
  const [copy, cycle] = [structuredClone(value), [] as unknown[]];
  cycle.push(cycle);
  const bad = [() => {}, new (class Order {})(), cycle, { signal: new AbortController().signal }];
  const calls = [
    things.set("value", value),
    ...bad.map((one) => rejects(things.set("bad", one), { code: "not-encodable" })),
    ...[1.5e6, 3e6].map((length) => rejects(things.set("bad", "x".repeat(length)), { code: "too-large" })),
    things.set("like options", { timeoutMs: 1, lease: "a year" }),
    things.set("last", 1),
  ];
  value.big = 6n;
  await Promise.all(calls);
  deepEqual([...(await things.values())], [copy, { timeoutMs: 1, lease: "a year" }, 1]);
});

parity("a set, a cell and a write-once value", async (from) => {
  const [tags, mode, owner] = [from.collection(Tags), from.collection(Mode), from.collection(Owner)];
  deepEqual(await Promise.all([tags.add("a"), tags.add("a"), tags.add("b"), tags.delete("b")].map(resultOf)), [
    true,
    false,
    true,
    true,
  ]);
  deepEqual([[...(await tags.keys())], await tags.has("b"), await read(tags.size)], [["a"], false, 1]);
  const values = mode.watch();
  await Promise.all([mode.set("on", { timeoutMs: 500 }), mode.set("off")]);
  equal(await resultOf(mode.update((now) => `${now}!`)), "off!");
  await mode.delete({ timeoutMs: 500 });
  deepEqual(await take(values, 5), [undefined, "on", "off", "off!", undefined]);
  deepEqual([await resultOf(owner.set("a")), await resultOf(owner.set("b")), await owner.get()], [true, false, "a"]);
});

parity("a list", async (from) => {
  const log = from.collection(Log);
  deepEqual(await Promise.all([..."abcd"].map((one) => resultOf(log.push(one)))), [1, 2, 3, 4]);
  deepEqual([await resultOf(log.shift()), await resultOf(log.pop())], ["a", "d"]);
  const options = { ifPosition: await read(log.changedAt) };
  deepEqual(await resultOf(log.splice(0, 1, ["x", "y"], options)), ["b"]);
  equal(await resultOf(log.splice(0, 1, [], options)), false);
  deepEqual([await read(log.length), await log.at(-1)], [3, "c"]);
});

parity("a priority queue", async (from) => {
  const ranks = from.collection(Ranks);
  for (const [priority, key] of [..."abcd"].entries())
    await ranks.set({ key, value: key, priority }, { timeoutMs: 500 });
  await ranks.update("a", { priority: 9 });
  deepEqual(
    Array.from(await ranks.range({ from: 2, descending: true }), ({ key }) => key),
    ["a", "d", "c"],
  );
  deepEqual([await ranks.min(), await ranks.max()], [await resultOf(ranks.takeMin()), await resultOf(ranks.takeMax())]);
  deepEqual([await resultOf(ranks.deleteRange({ below: 3 })), await read(ranks.size)], [1, 1]);
});

parity("a transaction writes all or nothing", async (from) => {
  const [stock, log] = [from.collection(Stock), from.collection(Log)];
  const create = () =>
    from.transaction((on) => {
      on(log).push("created");
      on(stock).set("tea", 1, { ifPosition: 0 });
      return "done";
    });
  equal(await resultOf(create()), "done");
  await rejects(create(), { code: "condition-failed" });
  equal(await read(log.length), 1);
});

parity("a read sees the unawaited writes before it", async (from, { subject }) => {
  const [stock, tags, mode, log] = [
    from.collection(Stock),
    from.collection(Tags),
    from.collection(Mode),
    from.collection(Log),
  ];
  const writes = [stock.set("tea", 1), tags.add("a"), mode.set("on", { timeoutMs: 500 }), log.push("a")];
  const together = from.transaction((on) => on(stock).set("milk", 2));
  // A member's reads are synchronous, so they cannot wait.
  if (subject !== "client") await Promise.all([...writes, together]);
  const reads = [stock.get("tea"), stock.get("milk"), read(stock.size), tags.has("a"), mode.get(), log.at(0)];
  deepEqual(await Promise.all(reads), [1, 2, 2, true, "on", "a"]);
});

parity("keys of different types stay apart, and unusual values come back alike", async (from, { group }) => {
  const things = from.collection(Things) as unknown as RemoteMap<Key, unknown>;
  const keys = [1, "1", 1n, 0.5, 2 ** 60, "", "__proto__", "\u2028"];
  const values = [
    null,
    false,
    Buffer.of(1),
    [undefined],
    Object.create(null),
    new Set([Number.NaN]),
    2 ** 60,
    { a: undefined },
  ];
  await Promise.all(keys.map((key, at) => things.set(key, values[at])));
  deepEqual([...(await things.keys())], keys);
  deepEqual([...(await things.values())], [...group.collection(Things).values()]);
  await things.update(1, (now) => [now]);
  deepEqual(
    [await things.get(1), await things.get("1"), await things.has("1"), await things.has(2)],
    [[null], false, true, false],
  );
});

parity("invalid calls fail alike, and change nothing", async (from) => {
  const [stock, things, log, ranks] = [
    from.collection(Stock),
    from.collection(Things),
    from.collection(Log),
    from.collection(Ranks),
  ];
  await things.set("text", "a");
  const calls = [
    () => stock.get({} as never),
    () => stock.set(Number.NaN as never, 1),
    () => stock.set("tea", undefined as never),
    () => stock.set("tea", 1, { ttlMs: 1_000, expiresAt: 5 }),
    () => stock.set("tea", 1, { ifPosition: -1 }),
    () => stock.update("tea", () => 1, { ifPosition: -1 }),
    () => stock.update("tea", () => 1, { ttlMs: -1 }),
    () => stock.increment("tea", Number.NaN),
    () => (things as typeof stock).increment("text"),
    () => log.splice(Number.NaN, 0),
    () => log.push("a", { ifPosition: 0 } as never),
    () => ranks.set({ key: "a", value: "a", priority: Number.NaN }),
    () => ranks.deleteRange({ to: 1 } as never),
  ];
  for (const call of calls) await rejects(async () => call(), { code: "bad-option" }, String(call));
  deepEqual([await read(stock.size), await read(log.length), await read(ranks.size)], [0, 0, 0]);
});

parity("lifetimes survive an increment, and end with a set", async (from, { sleep }) => {
  const [stock, tags, mode] = [from.collection(Stock), from.collection(Tags), from.collection(Mode)];
  const brief = { ttlMs: 1_000 };
  await Promise.all([
    stock.increment("a", 1, brief),
    stock.set("b", 1, brief),
    tags.add("a", brief),
    mode.set("a", brief),
  ]);
  await Promise.all([stock.increment("a", 1, { ttlMs: 60_000 }), stock.set("b", 2), mode.update((now) => `${now}!`)]);
  await sleep(3_000);
  deepEqual([[...(await stock.keys())], await tags.has("a"), await mode.get()], [["b"], false, undefined]);
});
