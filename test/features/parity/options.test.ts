import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { keyvStore } from "../../../src/adapters/index.ts";
import {
  DELETE,
  defineCache,
  defineCell,
  defineList,
  defineLocks,
  defineMachine,
  defineMap,
  defineSet,
} from "../../../src/index.ts";
import { localCollections } from "../../../src/testing/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";
import { Doors, Log, Mode, Owner, Ranks, resultOf, Stock, Tags, Things, token } from "../client/setup.ts";
import { parity, read } from "./kit.ts";

type Define = (name: string, options: never) => unknown;

const untyped = (options: unknown): never => options as never;
const item = { key: "ada", value: "Ada", priority: 1 };

parity("an option that a call does not know is an error, and nothing is written", async (from) => {
  const [stock, tags, mode] = [from.collection(Stock), from.collection(Tags), from.collection(Mode)];
  const [log, ranks] = [from.collection(Log), from.collection(Ranks)];
  const calls: ((options: never) => unknown)[] = [
    (options) => stock.set("tea", 1, options),
    (options) => stock.increment("tea", 1, options),
    (options) => stock.update("tea", () => DELETE, options),
    (options) => stock.touch("tea", options),
    (options) => stock.delete("tea", options),
    (options) => stock.clear(options),
    (options) => stock.keys(options),
    (options) => Reflect.apply(stock.get, stock, ["tea", options]),
    (options) => tags.add("new", options),
    (options) => mode.set("on", options),
    (options) => from.collection(Owner).set("ada", options),
    (options) => log.push("line", options),
    (options) => ranks.set(item, options),
    (options) => from.collection(Doors).acquire("front", options),
    (options) => from.collection(Doors).tryAcquire("front", options),
    (options) => stock.watch(options),
    (options) => from.transaction((on) => on(stock).set("tea", 1), options),
    (options) => from.transaction((on) => on(stock).set("tea", 1, options)),
  ];
  const unset: object[] = [{ colour: undefined }, { colour: undefined, timeoutMs: 5_000 }, { constructor: undefined }];
  for (const call of calls)
    for (const options of [{ ttl: 60 }, { NX: true }, { colour: "red", timeoutMs: undefined }, ...unset])
      await rejects(async () => call(untyped(options)), { code: "bad-option" }, `${call}`);
  await rejects(log.push("one", untyped("two")), { code: "bad-option" });
  const sizes = await Promise.all([stock.size, tags.size, log.length, ranks.size].map(read));
  deepEqual([sizes, await mode.get()], [[0, 0, 0, 0], undefined]);
});

parity("a known option may be undefined", async (from) => {
  const [stock, mode] = [from.collection(Stock), from.collection(Mode)];
  const unset = { signal: undefined, timeoutMs: undefined, lease: undefined };
  const options = untyped({ ...unset, ttlMs: undefined, expiresAt: undefined });
  await stock.set("tea", 1, options);
  await stock.increment("tea", 1, options);
  await stock.update("tea", (now = 0) => now + 1, options);
  await from.transaction((on) => on(stock).increment("tea", 1, options), untyped(unset));
  await mode.set("on", options);
  deepEqual([await stock.get("tea"), await mode.get()], [4, "on"]);
});

scenario("a state machine's calls treat undefined options the same on a member and a client", async (nodes) => {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 1 });
  const machine = defineMachine("bell", {
    state: () => ({}),
    commands: { ring: (_, times: number) => times },
    queries: { size: (_, size: number) => size },
  });
  const bell = network.groups.join("bell", { machine, expect: 1 });
  await Promise.all([group.when.online(), bell.when.online()]);
  const { fetch, close } = simulatedGateway({ group, collections: [], machines: [bell], token });
  const env = { ...nodes.world.env("client"), warn: () => {} };
  const client = openTestedClient(env, "http://127.0.0.1", { token, fetch });
  for (const from of [bell, client.machine<typeof machine>("bell")]) {
    const unknown = { code: "bad-option", message: /`colour` is unknown/ };
    await rejects(from.execute({ ring: 1 }, untyped({ colour: undefined })), unknown);
    await rejects(from.query({ size: 2 }, untyped({ colour: undefined })), unknown);
    equal((await from.query({ size: 2 }, { consistency: undefined, timeoutMs: undefined })).result, 2);
  }
  await client.close();
  await close();
});

parity("the error for an option of Redis names ours", async (from) => {
  const stock = from.collection(Stock);
  const fixes = [
    [{ ttl: 60 }, /`ttlMs`, in milliseconds/],
    [{ EX: 60, ttlMs: 5 }, /`ttlMs`, in milliseconds/],
    [{ PXAT: 1 }, /`expiresAt`/],
    [{ NX: true }, /`ifPosition: 0`.*`result`/],
    [{ XX: true }, /`ifPosition`.*`result`/],
  ] as const;
  for (const [options, message] of fixes) await rejects(stock.set("tea", 1, untyped(options)), { message });
});

parity("an `ifPosition` that is undefined or null is an error", async (from) => {
  const [stock, mode, things] = [from.collection(Stock), from.collection(Mode), from.collection(Things)];
  for (const options of [{ ifPosition: undefined }, { ifPosition: null }].map(untyped)) {
    const calls = [
      () => stock.set("tea", 1, options),
      () => stock.increment("tea", 1, options),
      () => stock.update("tea", () => 1, options),
      () => stock.delete("tea", options),
      () => mode.set("on", options),
      () => from.collection(Ranks).set(item, options),
      () => from.collection(Log).splice(0, 0, ["line"], options),
      () => from.transaction((on) => on(stock).set("tea", 1, options)),
      () => from.transaction((on) => on(mode).set("on", options)),
    ];
    for (const call of calls) await rejects(call(), { code: "bad-option", message: /ifPosition/ }, `${call}`);
  }
  const entry = await stock.entry("tea");
  // @ts-expect-error: the position of a missing entry is undefined
  await rejects(stock.set("tea", 1, { ifPosition: entry?.position }), /entry\?\.position \?\? 0/);
  deepEqual([await stock.get("tea"), await mode.get()], [undefined, undefined]);
  equal(await resultOf(things.set("a value", { ifPosition: undefined })), true);
});

test("a definition, a wait and a cache reject an option that they do not know", async () => {
  for (const define of [defineMap, defineSet, defineCell] as Define[])
    throws(() => define("a", untyped({ ttlMs: 60 })), { code: "bad-option", message: /pass it to each write/ });
  for (const define of [defineList, defineLocks, defineCache] as Define[])
    throws(() => define("a", untyped({ ttl: 60 })), { code: "bad-option" });
  const group = localCollections();
  await rejects(group.sync(untyped({ colour: "red" })), { code: "bad-option" });
  await rejects(group.collection(Mode).value(untyped({ colour: "red" })), { code: "bad-option" });
  await rejects(group.collection(defineCache("cache")).set("a", 1, untyped({ EX: 60 })), /`ttlMs`/);
});

parity("a cache cannot have the name of a map that is open", async (from, { group }) => {
  await from.collection(Stock).set("tea", 1);
  throws(() => group.collection(defineCache(Stock.name)), { code: "definition-conflict", message: /as a map/ });
  throws(() => keyvStore(group, { name: Stock.name }), { code: "definition-conflict" });
  await group.collection(defineCache("prices")).set("tea", 3);
  throws(() => group.collection(defineMap("prices")), { code: "definition-conflict", message: /as a cache/ });
  equal(group.collection(defineMap("prices"), { readOnly: true }).get("tea"), 3);
});

const Prices = defineCache<string, number>("prices");

parity(
  "a cache can be read everywhere, and a client cannot write to it",
  async (from, { group, subject }) => {
    await group.collection(Prices).set("tea", 3);
    const prices = from.collection(Prices);
    deepEqual([await prices.get("tea"), await prices.has("milk")], [3, false]);
    if (subject !== "client") return;
    const asMap = from.collection(defineMap<string, number>("prices"));
    deepEqual(await asMap.entries(), [["tea", 3]]);
    for (const write of [asMap.set("tea", 1), asMap.clear(), from.transaction((on) => on(asMap).delete("tea"))])
      await rejects(write, { code: "bad-option" });
    equal(await prices.get("tea"), 3);
  },
  [Prices],
);
