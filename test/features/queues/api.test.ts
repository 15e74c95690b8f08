// Watching, transactions, read-only views, options and permissions.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { defineList, defineMap, defineQueue, type JobChange, type Queue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { ROLES, refusalOf, retag } from "../../support/groups/roles-kit.ts";
import { codeOf, countsOf, Held, LEASE, local, observer, soon, summary, times, voter } from "./setup.ts";

const Chores = defineQueue<string>("chores");
const Sums = defineMap<string, number>("sums");

function record(changes: AsyncIterable<JobChange<string, void, unknown>>): string[] {
  const lines: string[] = [];
  void (async () => {
    for await (const { id, job } of changes) lines.push(`${id} ${job?.state ?? "gone"} ${job?.progress ?? ""}`.trim());
  })();
  return lines;
}

local("`watch` reports each state and progress of the jobs that `where` selects", async (shop) => {
  const chores = shop.collection(Chores);
  await chores.addMany(["mine/old", "other"].map((id) => ({ id, value: id, delayMs: 60_000 })));
  const where = (id: string): boolean => id.startsWith("mine/");
  const [lines, initial] = [record(chores.watch({ where })), record(chores.watch({ where, initial: true }))];
  chores.work((job) => job.save(50));
  await chores.run("x", { id: "mine/new" });
  await chores.delete("mine/new");
  await chores.cancel("other");
  await shop.advance(100);
  deepEqual(
    lines,
    ["waiting", "running", "running 50", "done 50", "gone"].map((state) => `mine/new ${state}`),
  );
  deepEqual(initial, ["mine/old delayed", ...lines]);
});

local("a slow reader of `watch` skips changes, and still gets the last one of each job", async (shop) => {
  const chores = shop.collection(Chores);
  const changes = chores.watch();
  await chores.addMany(["done", "deleted"].map((id) => ({ id, value: "v".repeat(1_000_000) })));
  await chores.delete("deleted");
  chores.work(async (job) => {
    for (let step = 1; step <= 100; step++) await job.save(step);
  });
  await shop.when.matches(() => chores.counts.done === 1);
  const lines = record(changes);
  await shop.advance(0);
  ok(lines.length < 100, `${lines.length} changes`);
  equal(lines.at(-1), "done done 100");
  ok([undefined, "deleted gone"].includes(lines.findLast((line) => line.startsWith("deleted"))));
});

local("`jobs` lists one state in order, from an offset, as it was when the loop started", async (shop) => {
  const chores = shop.collection(Chores);
  await chores.addMany([..."abc"].map((id) => ({ id, value: id })));
  await chores.addMany([..."xyz"].map((id, at) => ({ id, value: id, delayMs: 9_000 - at })));
  const idsOf = (...input: Parameters<typeof chores.jobs>): string =>
    Array.from(chores.jobs(...input), ({ id }) => id).join("");
  deepEqual([idsOf("waiting"), idsOf("waiting", { offset: 2 }), idsOf("delayed")], ["abc", "c", "zyx"]);
  for (const { id } of chores.jobs("waiting")) await chores.cancel(id);
  deepEqual([idsOf("cancelled"), idsOf("cancelled", { offset: 1 }), idsOf("done")], ["cba", "ba", ""]);
});

local("a transaction reads its own changes to a queue, and commits all or none", async (shop) => {
  const [chores, sums] = [shop.collection(Chores), shop.collection(Sums)];
  await chores.addMany(["cancelled", "deleted", "retried"].map((id) => ({ id, value: id, delayMs: 9_000, key: "k" })));
  const change = (fails: boolean) =>
    shop.transaction((on) => {
      const queue = on(chores);
      queue.add("added", { id: "added", key: "k" });
      queue.cancel("cancelled");
      queue.delete("deleted");
      queue.retry("retried");
      queue.pause();
      on(sums).increment("n");
      if (fails) throw new Error("changed my mind");
      return [countsOf(chores), chores.get("added")?.value, chores.isPaused];
    });
  await rejects(change(true), /changed my mind/);
  deepEqual([countsOf(chores), chores.isPaused, sums.size], [{ delayed: 3 }, false, 0]);
  const counts = { waiting: 2, cancelled: 1 };
  deepEqual((await change(false)).result, [counts, "added", true]);
  deepEqual([countsOf(chores), chores.isPaused, sums.get("n")], [counts, true, 1]);
  for (const method of ["run", "clear", "work", "schedule", "follow"] as const)
    await rejects(
      shop.transaction(
        (on) => void (on(chores) as unknown as Queue<string>)[method](...([] as unknown as [never, never, never])),
      ),
      new RegExp(method),
    );
});

scenario("transactions that read a queue are retried if another node changes it first", async (nodes) => {
  const groups = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const calls = groups.flatMap((group) => {
    const [chores, sums] = [group.collection(Chores), group.collection(Sums)];
    const unique = group.collection(defineQueue<string>("unique"));
    return times(4, () => [
      group.transaction((on) => void (chores.counts.waiting < 3 && on(chores).add("x"))),
      group.transaction((on) => {
        if (unique.get("x") !== undefined) return;
        on(unique).add("x", { id: "x" });
        on(sums).increment("n");
      }),
    ]).flat();
  });
  await nodes.within(5_000, Promise.all(calls));
  for (const group of groups) {
    await group.sync();
    deepEqual([countsOf(group.collection(Chores)), group.collection(Sums).get("n")], [{ waiting: 3 }, 1]);
  }
});

local("a read-only queue reads, and throws for every method that writes", async (shop) => {
  await shop.collection(Chores).add("x", { id: "x" });
  const view = shop.collection(Chores, { readOnly: true });
  deepEqual([countsOf(view), view.get("x")?.value, [...view.jobs("waiting")].length], [{ waiting: 1 }, "x", 1]);
  for (const method of "add addMany run cancel retry delete clear pause resume work schedule follow".split(" "))
    throws(() => Reflect.get(view, method)("x"), /readOnly/, method);
});

local("a queue and a collection of another kind cannot share a name", async (shop) => {
  await shop.collection(defineMap<string, number>("chores")).set("a", 1);
  await rejects(async () => shop.collection(Chores).add("x"), { code: "definition-conflict" });
});

local("wrong options from plain JavaScript are rejected by name, and change nothing", async (shop) => {
  // biome-ignore lint/suspicious/noExplicitAny: these calls have no types
  const [queue, define] = [shop.collection(Chores), defineQueue] as any[];
  const list = shop.collection(defineList("list"));
  const handler = (): void => {};
  const wrong = (call: (options: object) => unknown, ...all: readonly object[]) =>
    all.map((options) => [Object.keys(options)[0] as string, () => call(options)] as const);
  const ofJobs = [
    ...[
      { id: 7 },
      { id: "" },
      { id: "é".repeat(513) },
      { id: "\ud83d" },
      { key: null },
      { priority: "1" },
      { priority: Number.NaN },
    ],
    ...[
      { delayMs: -1 },
      { delayMs: "5" },
      { at: "tomorrow" },
      { at: new Date(Number.NaN) },
      { at: new Date(0), delayMs: 1 },
      { jobId: "a" },
    ],
    ...[
      { after: "a" },
      { after: ["a"] },
      { after: [{ queue: "q" }] },
      { after: Array(10_001) },
      { replace: true },
      { replace: 1, id: "a" },
    ],
  ];
  const calls = [
    ...wrong((options) => queue.add("x", options), ...ofJobs, { signal: {} }),
    ...wrong((options) => queue.run("x", options), ...ofJobs, { signal: {} }, { timeoutMs: -1 }),
    ...wrong((options) => queue.addMany([{ value: "x", ...options }]), ...ofJobs, { data: "x" }),
    ...wrong(
      (options) => queue.work(handler, options),
      { concurrency: 0 },
      { concurrency: "4" },
      { concurrency: 10_001 },
      { attempts: 0 },
    ),
    ...wrong(
      (options) => queue.work(handler, options),
      { backoffMs: -1 },
      { attemptTimeoutMs: 0 },
      { leaseMs: 4_999 },
      { timeoutMs: 1 },
    ),
    ...wrong(
      (options) => define("q", options),
      { limit: 5 },
      { limit: { running: 0 } },
      { limitPerKey: { rate: { count: 1 } } },
    ),
    ...wrong(
      (options) => define("q", options),
      { maxBytes: 1 },
      { keepDoneMs: -1 },
      { keepFailedMs: null },
      { attempts: 3 },
    ),
    ...wrong(
      (options) => queue.follow(list, options),
      { since: -1 },
      { where: true },
      { key: "k" },
      { key: async () => "k" },
    ),
    ...wrong((options) => queue.watch(options), { initial: 1 }, { where: "a" }),
    ...wrong((options) => queue.clear(options), { state: "completed" }),
    ...wrong((options) => queue.jobs("done", options), { offset: -1 }),
    ["value", () => queue.add()],
    ["value", () => queue.addMany([{}])],
    ["jobs", () => queue.addMany(["x"])],
    ["jobs", () => queue.addMany([null])],
    ["options", () => queue.add("x", null)],
    ["options", () => queue.run("x", null)],
    ["options", () => queue.work(handler, 5)],
    ["options", () => queue.clear("failed")],
    ["handler", () => queue.work("./handler.js")],
    ["next", () => queue.schedule("s", "0 3 * * *", "x")],
    ["next", () => queue.schedule("s", 0, "x")],
    ["next", () => queue.schedule("s", () => 5, "x")],
    ["list", () => queue.follow(shop.collection(Sums))],
    ["list", () => queue.follow()],
    ["state", () => queue.jobs()],
    ...["get", "cancel", "retry", "delete"].map((method) => ["id", () => queue[method](7)] as const),
  ] as const;
  for (const [option, call] of calls)
    await rejects(async () => call(), { code: "bad-option", message: new RegExp(option) }, `${option}: ${call}`);
  await shop.advance(0);
  equal(shop.position, 0);
});

scenario("a node without `require.write` reads a queue, and its worker runs only while it may write", async (nodes) => {
  const join = async (name: string, ...tags: readonly string[]) => {
    const group = (await nodes.start(name, { tags })).collections.join("shop", { expect: 1, require: ROLES });
    await nodes.within(10_000, group.when.online());
    return group.collection(Chores);
  };
  const [chores, reader, held] = [await join("ada", "in", "write", "vote"), await join("bob", "in"), new Held()];
  reader.work(held.handler, LEASE);
  await chores.add("x", { id: "x" });
  deepEqual((await refusalOf(reader.add("y"))).details.rejected, ["y"]);
  for (const call of [
    reader.run("y"),
    reader.addMany([{ value: "y" }]),
    reader.cancel("x"),
    reader.clear(),
    reader.pause(),
  ])
    await refusalOf(call);
  await nodes.sleep(2_000);
  deepEqual([summary(reader, "x"), chores.workers], ["waiting 0", []]);
  equal(nodes.log.filter(({ level, message }) => level === "warn" && /worker is waiting/.test(message)).length, 1);
  retag(nodes, "bob", ["in", "write"]);
  await soon(nodes, () => held.all.length === 1, 5_000);
  retag(nodes, "bob", ["in"]);
  await soon(nodes, () => chores.counts.running === 0, 10_000);
  equal(codeOf(held.at(0).job.signal.reason), "lease-lost");
});

local("writes accept `timeoutMs` and `signal`", async (shop) => {
  const [chores, deadline] = [shop.collection(Chores), { timeoutMs: 1_000, signal: new AbortController().signal }];
  await chores.add("x", { id: "x", ...deadline });
  for (const method of ["cancel", "retry", "delete"] as const)
    equal((await chores[method]("x", deadline)).result, true);
  for (const method of ["pause", "resume"] as const) equal((await chores[method](deadline)).result, true);
});

local("an `addMany` that fails in a later batch says how many jobs it has added", async (shop) => {
  const queue = shop.collection(defineQueue<string | undefined>("many"));
  const jobs = Array.from({ length: 8 }, (_, at) => ({ value: at === 7 ? undefined : "x".repeat(100_000) }));
  await rejects(queue.addMany(jobs), { outcome: "unknown", message: /after the first 6 items were applied/ });
  equal(queue.counts.waiting, 6);
});
