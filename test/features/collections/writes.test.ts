import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import {
  type CollectionGroup,
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  defineOnce,
  definePriorityQueue,
  defineSet,
  type On,
} from "../../../src/collections/index.ts";
import { type Acquire, KIND } from "../../../src/collections/state/index.ts";
import { type Deadline, LIMITS, MosaikError, type Receipt } from "../../../src/env/index.ts";
import { type PeerId, UniqueId } from "../../../src/identity/index.ts";
import { localCollections } from "../../../src/testing/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { three } from "./members.ts";
import { Replicas } from "./replicas.ts";

const Counts = defineMap<string, number>("counts");
const Jobs = defineList<number>("jobs");
const Locks = defineLocks("locks");

async function alone(nodes: Nodes): Promise<CollectionGroup> {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  await group.when.online();
  return group;
}

/** The leader comes first. */
async function leaderFirst(nodes: Nodes): Promise<[CollectionGroup, CollectionGroup, CollectionGroup]> {
  return (await three(nodes)).sort((a, b) => Number(b.isLeader) - Number(a.isLeader));
}

test("no write has an effect with a lost lease, or with a lease of another group", async () => {
  const [shop, other] = [localCollections(), localCollections()];
  const [map, list, set] = [shop.collection(Counts), shop.collection(Jobs), shop.collection(defineSet("set"))];
  const [cell, queue] = [shop.collection(defineCell<number>("cell")), shop.collection(definePriorityQueue("queue"))];
  const held = await shop.collection(Locks).acquire("a");
  await rejects(map.set("a", 1, { lease: await other.collection(Locks).acquire("a") }), { code: "bad-option" });
  await map.update("a", () => 1, { lease: held });
  await list.pushMany([1], { lease: held });
  await set.addMany(["a"], { lease: held });
  await queue.set({ key: "a", value: 1, priority: 1 });
  await held.release();
  const options = { lease: held };
  const writes = [
    map.update("a", () => 2, options),
    map.clear(options),
    map.setMany([["a", 2]], options),
    set.clear(options),
    set.addMany(["b"], options),
    cell.update(() => 2, options),
    list.push(2, options),
    list.pushMany([2], options),
    list.pop(options),
    list.shift(options),
    queue.takeMin(options),
    queue.takeMax(options),
    queue.deleteRange({}, options),
    shop.transaction((on) => on(map).clear(options)),
    shop.transaction((on) => on(map).clear(), options),
  ];
  await Promise.all(writes.map((write) => rejects(write, { code: "lease-lost", outcome: "not-applied" })));
  deepEqual([[...map], [...list], [...set], cell.get(), queue.size], [[["a", 1]], [1], ["a"], undefined, 1]);
});

scenario("the error for a wrong argument names the fix", async (nodes) => {
  const map = (await alone(nodes)).collection(Counts);
  await rejects(map.set("a", 1, 5_000 as never), { message: /^`options` must be an object, such as `\{ ttlMs:/ });
  await rejects(map.delete("a", 5_000 as never), { message: /such as `\{ timeoutMs:/ });
  await rejects(map.set("a", new (class User {})() as never), {
    code: "not-encodable",
    message: /instance of User: use a plain copy, or define the collection with a `codec`; the write was to/,
  });
  await rejects(map.set("a", Promise.resolve(1) as never), { message: /`await` missing\?\); the write was to/ });
});

scenario("an option works or is rejected", async (nodes) => {
  const group = await alone(nodes);
  const [map, list] = [group.collection(Counts), group.collection(Jobs)];
  await rejects(list.push(1, { ttlMs: 1_000 } as never), { code: "bad-option", message: /ttlMs.*push/ });
  await rejects(map.clear({ ifPosition: 1 } as never), { code: "bad-option" });
  await rejects(map.set("a", 1, { ttlms: 1_000 } as never), { code: "bad-option" });
  await rejects(
    map.update("a", () => 1, { ifPosition: 7 }),
    { code: "condition-failed" },
  );
  // Members cannot decode a lease this long, so it is shortened.
  ok((await group.collection(Locks).tryAcquire("a", { leaseMs: 2 ** 50 }))?.isHeld);
});

test("a transaction with a failed condition writes nothing, and `on` ends with it", async () => {
  const shop = localCollections();
  const [map, list, once] = [shop.collection(Counts), shop.collection(Jobs), shop.collection(defineOnce("once"))];
  let runs = 0;
  let leaked: On | undefined;
  for (const claim of [(on: On) => on(map).set("a", 1, { ifPosition: 0 }), (on: On) => on(once).set(1)]) {
    const run = (on: On): void => {
      leaked = on;
      claim(on);
      on(list).push(++runs);
    };
    await shop.transaction(run);
    await rejects(shop.transaction(run), { code: "condition-failed", outcome: "not-applied" });
  }
  deepEqual([runs, [...list]], [4, [1, 3]]);
  throws(() => leaked?.(list).push(5), { code: "bad-option" });
});

scenario("a transaction that reads after a write with `capacity` is serializable", async (nodes) => {
  const group = await alone(nodes);
  const top = group.collection(definePriorityQueue("top", { capacity: 1 }));
  const enter = (key: string, priority: number) =>
    group.transaction((on) => {
      on(top).set({ key, priority, value: null });
      return top.get(key) !== undefined;
    });
  const [high, low] = await Promise.all([enter("high", 100), enter("low", 1)]);
  deepEqual([high.result, low.result], [true, false]);
});

scenario("`pushMany` cuts batches by bytes, and flushes a slow source", async (nodes) => {
  const list = (await alone(nodes)).collection(defineList<number>("l".repeat(256)));
  equal((await list.pushMany(Array.from({ length: 4_096 }, () => 1))).result, 4_096);
  async function* slowly(): AsyncGenerator<number> {
    for (const length of [4_097, 4_098]) {
      yield 1;
      await nodes.sleep(50);
      equal(list.length, length);
    }
  }
  await list.pushMany(slowly());
});

test("`increment` rejects a sum that is not safe, or that the schema rejects", async () => {
  const shop = localCollections();
  const ids = shop.collection(Counts);
  await ids.set("a", Number.MAX_SAFE_INTEGER - 1);
  equal((await ids.increment("a")).result, Number.MAX_SAFE_INTEGER);
  await rejects(ids.increment("a"), { code: "bad-option", message: /safe integers/ });
  await shop.transaction((on) => {
    on(ids).set("a", 0);
    on(ids).increment("a");
  });
  equal(ids.get("a"), 1);
  const validate = (value: unknown) =>
    Number(value) >= 0 ? { value: Number(value) } : { issues: [{ message: "negative" }] };
  const stock = shop.collection(
    defineMap<string, number>("stock", { schema: { "~standard": { version: 1, vendor: "test", validate } } }),
  );
  equal((await stock.increment("tea", 1, { ttlMs: 5_000 })).result, 1);
  await rejects(stock.increment("tea", -2), { code: "schema-rejected" });
  await rejects(
    shop.transaction((on) => on(stock).increment("tea", -2)),
    { code: "schema-rejected" },
  );
  equal((await stock.increment("tea", 1, { ifPosition: 0 })).result, Number.NaN);
  equal((await stock.increment("tea", -1, { ttlMs: 9_000 })).result, 0);
  equal(stock.entry("tea")?.expiresInMs, 5_000);
});

test("the smallest `permits` and the range of sums count from version 2 on", () => {
  for (const version of [1, 2]) {
    const replicas = new Replicas();
    replicas.version = version;
    const peer = UniqueId.from("ada") as PeerId;
    const acquire = (number: number, permits: number, mayWait: boolean) => {
      const operation: Acquire = {
        code: 30,
        kind: KIND.locks,
        collection: "locks",
        key: "a",
        number,
        peer,
        leaseMs: 5_000,
        permits,
        mayWait,
      };
      return replicas.write([operation]);
    };
    deepEqual(
      [acquire(1, 1, false), acquire(2, 3, false), acquire(3, 3, true)],
      version === 1 ? [1, 2, 3] : [1, false, 0],
    );
    const add = { code: 4, kind: KIND.map, collection: "map", key: "a", by: 2 ** 52, lifetime: undefined };
    equal(replicas.write([add, add]), version === 1 ? 2 ** 53 : "refused: out-of-range");
    replicas.check();
  }
});

scenario("`outcomeOf` returns every taken item, and never reports a rejected write as applied", async (nodes) => {
  const [leader, own] = await leaderFirst(nodes);
  const items = Array.from({ length: 300 }, (_, at) => at);
  await own.collection(Jobs).pushMany(items);
  const stop = new AbortController();
  const { signal } = stop;
  const receiptOf = (call: Promise<unknown>): Promise<Receipt> =>
    call.then(
      () => Promise.reject(new Error("answered in time")),
      (error: unknown) => (MosaikError.is(error, "outcome-unknown") ? error.details.receipt : Promise.reject(error)),
    );
  const claims = [1, 2].map((value) => receiptOf(own.collection(Counts).set("a", value, { ifPosition: 0, signal })));
  const takes = items.map(() => receiptOf(own.collection(Jobs).shift({ signal })));
  await nodes.sleep(0);
  stop.abort();
  const receipts = await Promise.all(takes);
  for (const value of [1, 2]) await own.collection(Counts).set("later", value);
  deepEqual(await Promise.all(receipts.map(async (receipt) => (await own.outcomeOf(receipt))?.result)), items);
  const rejected = (await claims[1]) as Receipt;
  equal(await own.outcomeOf(rejected), undefined);
  await rejects(leader.outcomeOf(rejected), { code: "outcome-unknown" });
});

scenario("busy writers recover from a transaction, in order and with the values of their calls", async (nodes) => {
  const [reader, ...writers] = await leaderFirst(nodes);
  const Rows = defineList<{ writer: number; at: number }>("rows");
  nodes.slownessUs = 15_000;
  const calls: Promise<unknown>[] = [];
  const row = { writer: 0, at: 0 };
  let lastMs = 0;
  for (row.at = 0; row.at < 100; row.at++) {
    if (row.at === 10) calls.push(writers[0].transaction(() => writers[0].collection(Rows).length));
    for (const [writer, group] of writers.entries()) {
      row.writer = writer;
      const beganMs = nodes.nowMs();
      calls.push(
        group
          .collection(Rows)
          .push(row)
          .then(() => (lastMs = nodes.nowMs() - beganMs)),
      );
    }
    await nodes.sleep(20);
  }
  await Promise.all(calls);
  ok(lastMs < 100, `the last write took ${lastMs} ms`);
  await reader.sync();
  for (const writer of [0, 1]) {
    const own = [...reader.collection(Rows)].filter((one) => one.writer === writer).map(({ at }) => at);
    deepEqual(own, [...Array(100).keys()]);
  }
});

scenario("a write without a deadline does not wait forever behind a dead process", async (nodes) => {
  const groups = await three(nodes);
  const dying = groups.findIndex((group) => !group.isLeader);
  const leader = groups.find((group) => group.isLeader) as CollectionGroup;
  const counts = leader.collection(Counts);
  nodes.slownessUs = 15_000;
  const own = (groups[dying] as CollectionGroup).collection(Counts);
  // The leader makes the first attempt conflict, so the second has a place in the line.
  await new Promise<void>((onSecondRun) => {
    let runs = 0;
    const next = (): number => {
      void (++runs < 2 ? counts.increment("a") : onSecondRun());
      return 0;
    };
    own.update("a", next).catch(() => {});
  });
  nodes.kill(["ada", "bob", "cyd"][dying] as string);
  const beganMs = nodes.nowMs();
  await nodes.within(10_000, counts.set("a", 0, { timeoutMs: Number.POSITIVE_INFINITY }));
  ok(nodes.nowMs() - beganMs >= 1_000, "the write did not wait in line");
});

test("places of dead processes leave the line from version 2 on, even if no write needs their keys", () => {
  for (const version of [1, 2]) {
    const replicas = new Replicas();
    replicas.version = version;
    replicas.write([replicas.put("map", "a", 1)], {
      isRepeated: true,
      preconditions: [replicas.precondition("map", "a", 7)],
    });
    replicas.timeMs += 3_000;
    replicas.write([replicas.put("map", "b", 1)], { client: 2 });
    equal(replicas.state.line.size, version === 1 ? 1 : 0);
  }
});

scenario("plain writes are not starved by later updates of the same process", async (nodes) => {
  const counts = (await alone(nodes)).collection(Counts);
  let updates = 0;
  const updaters = Array.from({ length: 5 }, async () => {
    for (; updates < 100; updates++) await counts.update("a", (count = 0) => count + 1);
  });
  const writes: Promise<unknown>[] = [];
  for (let round = 3; round < 9; round++) {
    await counts.set("other", round);
    writes.push(counts.increment("a"));
  }
  await Promise.all(writes);
  ok(updates < 60, `the writes waited for ${updates} updates`);
  await Promise.all(updaters);
});

scenario("the `signal` and `timeoutMs` of a write in a transaction apply to the transaction", async (nodes) => {
  const [ada] = await three(nodes);
  const counts = ada.collection(Counts);
  const write = (options: Deadline) =>
    ada.transaction(
      (on) => {
        on(counts).set("first", 1);
        on(counts).set("second", 1, options);
      },
      { timeoutMs: 60_000 },
    );
  await rejects(write({ signal: AbortSignal.abort() }), { name: "AbortError" });
  nodes.cut(["ada"], ["bob", "cyd"]);
  await nodes.sleep(15_000);
  await rejects(nodes.within(2_000, write({ timeoutMs: 500 })), { code: "group-offline" });
  const aborter = new AbortController();
  const aborted = write({ signal: aborter.signal });
  aborter.abort();
  await rejects(nodes.within(2_000, aborted), { name: "AbortError" });
  equal(counts.size, 0);
  nodes.heal();
  await write({ signal: new AbortController().signal, timeoutMs: 60_000 });
  equal(counts.size, 2);
});

test("the reader of a cell can tell that values were skipped", async () => {
  const cell = localCollections().collection(defineCell<string>("cell"));
  const values = cell.watch();
  const reader = values[Symbol.asyncIterator]();
  const next = async () => [(await reader.next()).value, values.isAfterGap];
  deepEqual(await next(), [undefined, false]);
  const large = "x".repeat(1_000_000);
  for (let bytes = 0; bytes <= LIMITS.watchBytesMax; bytes += large.length) await cell.set(large);
  await cell.set("merged");
  deepEqual(await next(), ["merged", true]);
  await cell.set("next");
  deepEqual(await next(), ["next", false]);
});
