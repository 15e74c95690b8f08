// Each test runs twice with the same assertions: on a member, and through a client.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type Client, Rejection } from "../../../src/client/index.ts";
import { codeOf, Held, soon, summary, times } from "../queues/setup.ts";
import {
  Doors,
  Jobs,
  Log,
  Mode,
  Owner,
  Ranks,
  resultOf,
  type Shop,
  Stock,
  Tags,
  Things,
  take,
  withClient,
} from "./setup.ts";

function both(title: string, play: (from: Client, shop: Shop) => Promise<void>): void {
  // With `await`, a member's reads look like those of a client.
  withClient(`member: ${title}`, (_client, shop) => play(shop.group as unknown as Client, shop));
  withClient(`client: ${title}`, play);
}

/** A member's property is a client's method. */
async function read<T>(property: () => Promise<T>): Promise<T> {
  return typeof property === "function" ? property() : property;
}

both("a map", async (from) => {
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
  await stock.update("milk", () => undefined);
  deepEqual([[...(await stock.keys())], [...(await stock.values())], await stock.has("milk")], [["tea"], [2], false]);
  equal(await resultOf(stock.delete("milk")), false);
  await stock.clear({ timeoutMs: 500 });
  equal(await read(stock.size), 0);
});

both("lifetimes", async (from, { nodes }) => {
  const stock = from.collection(Stock);
  for (const key of ["updated", "touched"]) await stock.set(key, 1, { ttlMs: 1_000 });
  await stock.update("updated", () => 2);
  await stock.touch("touched", { ttlMs: 60_000 });
  await nodes.sleep(3_000);
  deepEqual([...(await stock.keys())], ["touched"]);
});

both("values are captured unchanged, and a bad one fails only its own call", async (from) => {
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

both("a set, a cell and a write-once value", async (from) => {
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

both("a list", async (from) => {
  const log = from.collection(Log);
  deepEqual(await Promise.all([..."abcd"].map((one) => resultOf(log.push(one)))), [1, 2, 3, 4]);
  deepEqual([await resultOf(log.shift()), await resultOf(log.pop())], ["a", "d"]);
  const options = { ifPosition: await read(log.changedAt) };
  deepEqual(await resultOf(log.splice(0, 1, ["x", "y"], options)), ["b"]);
  equal(await resultOf(log.splice(0, 1, [], options)), false);
  deepEqual([await read(log.length), await log.at(-1)], [3, "c"]);
});

both("a priority queue", async (from) => {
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

both("a transaction writes all or nothing", async (from) => {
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

both("locks are granted in order, and fence writes", async (from, { nodes }) => {
  const [doors, mode, log] = [from.collection(Doors), from.collection(Mode), from.collection(Log)];
  const [lease, controller] = [await doors.acquire("front"), new AbortController()];
  const withdrawn = doors.acquire("front", { signal: controller.signal });
  const runs = times(5, () => doors.run("front", (own) => resultOf(log.push(`${own.token}`, { lease: own }))));
  equal(await doors.tryAcquire("front"), undefined);
  await nodes.sleep(40_000);
  controller.abort(new Error("no longer needed"));
  await rejects(withdrawn, /no longer needed/);
  equal(await resultOf(mode.set("open", { lease })), true);
  await lease.release();
  deepEqual(await nodes.within(500, Promise.all(runs)), [1, 2, 3, 4, 5]);
  ok(Number(await log.at(0)) > lease.token);
  deepEqual([lease.isHeld, lease.signal.aborted, await resultOf(mode.set("late", { lease }))], [false, false, false]);
  await rejects(log.push("late", { lease }), { code: "lease-lost" });
});

both("the ways in which an attempt ends", async (from, { nodes, group }) => {
  const [jobs, stock, hooks] = [from.collection(Jobs), from.collection(Stock), [] as string[]];
  const expected = {
    returns: "done 1",
    finishes: "done 1",
    postpones: "done 1",
    throws: "failed 2 error",
    rejects: "failed 1 no-stock",
    hangs: "failed 2 timeout",
    unstorable: "failed 1 error",
  };
  for (const id of Object.keys(expected)) await jobs.add(id, { id });
  const worker = jobs.work(
    async ({ id, finish, save, progress, postpone, signal }) => {
      if (id === "finishes") void finish((on) => on(stock).increment("sold"));
      if (id === "throws") throw new Error("busy", { cause: Object.assign(new Error("inner"), { code: "EBUSY" }) });
      if (id === "rejects") throw new Rejection("no-stock", 5n);
      if (id === "hangs") await new Promise((resolve) => signal.addEventListener("abort", resolve));
      if (id !== "postpones" || progress === 99) return id === "unstorable" ? () => {} : id;
      await Promise.all(times(100, (step) => save(step)));
      throw postpone(100);
    },
    {
      ...{ concurrency: 3, attempts: 2, attemptTimeoutMs: 300, backoffMs: () => 10 },
      onCompleted: ({ id }) => hooks.push(id),
      onFailed: ({ id }, _error, { isLastAttempt }) => hooks.push(isLastAttempt ? id : `${id} first`),
    },
  );
  await soon(nodes, () => hooks.length === 9);
  await nodes.within(500, worker.close());
  for (const [id, state] of Object.entries(expected)) equal(summary(group.collection(Jobs), id), state, id);
  deepEqual(hooks.sort(), [...Object.keys(expected), "hangs first", "throws first"].sort());
  deepEqual([(await jobs.get("throws"))?.failure?.code, (await jobs.get("rejects"))?.failure?.data], ["EBUSY", 5n]);
  deepEqual([await stock.get("sold"), group.collection(Jobs).workers], [1, []]);
});

both("a job is cancelled, and another handed back", async (from, { nodes, group }) => {
  const [jobs, held] = [from.collection(Jobs), new Held<string, unknown>()];
  const worker = jobs.work(held.handler);
  for (const id of ["a", "b"]) await jobs.add(id, { id });
  await soon(nodes, () => held.all.length === 1);
  await jobs.cancel("a");
  await nodes.sleep(3_000);
  deepEqual([codeOf(held.at(0).job.signal.reason), held.all.length], ["job-failed cancelled", 1]);
  await rejects(held.at(0).job.save(1), { code: "job-failed" });
  held.at(0).resolve("ignored");
  await soon(nodes, () => held.all.length === 2);
  await worker.close({ signal: AbortSignal.abort() });
  deepEqual([codeOf(held.at(1).job.signal.reason), summary(group.collection(Jobs), "b")], ["closed", "waiting 0"]);
});
