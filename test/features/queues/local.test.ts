// What one process sees of a queue, without a network.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { defineList, defineMap, defineQueue, MosaikError, Rejection } from "../../../src/index.ts";
import { local } from "./setup.ts";

local("jobs start by priority, and then in the order in which they were added", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  const priorities = { a: 0, b: 5, c: -1, d: 0 };
  const jobs = Object.entries(priorities).map(([value, priority]) => ({ value, priority }));
  equal((await queue.addMany(jobs)).result, 4);
  const seen: string[] = [];
  queue.work(({ value }) => void seen.push(value));
  await shop.when.matches(() => queue.counts.done === 4);
  deepEqual(seen, ["c", "a", "d", "b"]);
});

local("`run` gives the result, or the failure with the reason and data of a rejection", async (shop) => {
  const queue = shop.collection(defineQueue<number, number>("q"));
  queue.work(({ value }) => {
    if (value < 0) throw new Rejection("negative", { value });
    return 2 * value;
  });
  equal(await queue.run(21), 42);
  await rejects(queue.run(-1, { id: "bad" }), (error) => {
    ok(MosaikError.is(error, "job-failed"));
    deepEqual([error.details.id, error.details.reason, error.details.data], ["bad", "negative", { value: -1 }]);
    return true;
  });
  equal(queue.get("bad")?.attempts, 1);
});

local("a job that throws is retried with back-off, and fails after its last attempt", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  const attempts: number[] = [];
  const handler = ({ attempt }: { attempt: number }): never => {
    attempts.push(attempt);
    throw new Error("the mailer is down");
  };
  queue.work(handler, { attempts: 3, backoffMs: (attempt) => attempt * 1_000 });
  await queue.add("x", { id: "x" });
  await shop.when.matches(() => queue.counts.delayed === 1);
  await shop.advance(2_999);
  deepEqual(attempts, [1, 2]);
  await shop.advance(1);
  await shop.when.matches(() => queue.counts.failed === 1);
  equal(queue.get("x")?.failure?.message, "the mailer is down");
  match(queue.get("x")?.failure?.stack ?? "", /at handler/);
});

local("a followed list becomes jobs, whose writes commit with them", async (shop) => {
  const orders = shop.collection(defineList<{ customer: string; cents: number }>("orders", { maxLength: 2 }));
  const owed = shop.collection(defineMap<string, number>("owed"));
  const billing = shop.collection(defineQueue<{ customer: string; cents: number }>("billing"));
  await orders.push({ customer: "ada", cents: 1 });
  billing.follow(orders, { key: ({ customer }) => customer, where: ({ cents }) => cents > 0 });
  billing.work((job) => job.finish((on) => on(owed).increment(job.value.customer, job.value.cents)), {
    concurrency: 5,
  });
  await shop.when.matches(() => billing.counts.done === 1);
  await orders.pushMany([10, 0, 100, 1_000].map((cents) => ({ customer: cents === 10 ? "bob" : "ada", cents })));
  await shop.when.matches(() => billing.counts.done === 4);
  deepEqual(Object.fromEntries(owed), { ada: 1_101, bob: 10 });
  equal(orders.length, 2);
});

local("a job waits for its `after`, and sees their results", async (shop) => {
  const parts = shop.collection(defineQueue<number, number>("parts", { keepDoneMs: 0 }));
  const sums = shop.collection(defineQueue<null, number>("sums"));
  const after = await Promise.all([1, 2].map(async (value) => (await parts.add(value)).result));
  sums.work((job) => job.after.reduce((sum, { id }) => sum + (parts.get(id) as { result: number }).result, 0));
  const sum = sums.run(null, { after });
  await shop.when.matches(() => sums.counts.blocked === 1);
  parts.work(({ value }) => 10 * value);
  equal(await sum, 30);
  await shop.advance(2_000);
  equal(parts.counts.done, 0);
});

local("a schedule adds one job for each time", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  const times: number[] = [];
  queue.work(({ dueAtMs }) => void times.push(dueAtMs));
  queue.schedule("tick", 60_000, "x");
  queue.schedule("tick", 60_000, "x");
  await shop.advance(3 * 60_000);
  await shop.when.matches(() => times.length === 3);
  deepEqual(
    times.map((ms) => ms - (times[0] as number)),
    [0, 60_000, 120_000],
  );
});

local("the options of BullMQ are rejected with their names here", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  await rejects(queue.add("x", { delay: 5 } as never), /`delay` is unknown; .*`delayMs`/);
  await rejects(queue.add("x", { backoff: 5 } as never), /`backoff` is unknown; .*`backoffMs`/);
  await rejects(Reflect.apply(queue.add, queue, ["name", { id: "7" }, { delay: 5 }]), /jobs have no name/);
  await rejects(queue.add("welcome", { to: "ada" } as never), /`to` is unknown.*jobs have no name/);
  throws(() => queue.work(() => {}, { limiter: {} } as never), /pass `limit` to `defineQueue`/);
});
