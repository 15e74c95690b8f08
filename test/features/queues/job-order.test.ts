import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineQueue, Rejection } from "../../../src/index.ts";
import { local, summary } from "./setup.ts";

local("a job stays blocked until the last job of its `after` has ended", async (shop) => {
  const parts = shop.collection(defineQueue<string>("parts"));
  const sums = shop.collection(defineQueue<string>("sums"));
  parts.work(() => {});
  const after = [(await parts.add("a", { delayMs: 1_000 })).result, (await parts.add("b", { delayMs: 5_000 })).result];
  await sums.add("sum", { id: "sum", after });
  await shop.advance(2_000);
  deepEqual([parts.counts.done, summary(sums, "sum")], [1, "blocked 0"]);
  await shop.advance(4_000);
  deepEqual([parts.counts.done, summary(sums, "sum")], [2, "waiting 0"]);
});

local("`priority` does not reorder the jobs of one key", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  await queue.addMany([5, 0, -5].map((priority, at) => ({ value: `job ${at}`, key: "a", priority })));
  const seen: string[] = [];
  queue.work(({ value }) => void seen.push(value));
  await shop.when.matches(() => queue.counts.done === 3);
  deepEqual(seen, ["job 0", "job 1", "job 2"]);
});

local("each job of a worker has a higher token than the job before it", async (shop) => {
  const queue = shop.collection(defineQueue<string, number>("q"));
  queue.work(({ token }) => token);
  const [first, second] = [await queue.run("a"), await queue.run("b")];
  ok(second > first, `${second} came after ${first}`);
});

local("`cancel` does not change a job that is done", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q"));
  queue.work(() => {});
  await queue.run("x", { id: "x" });
  equal((await queue.cancel("x")).result, false);
  equal(queue.get("x")?.state, "done");
});

const after = (...ids: string[]) => ids.map((id) => ({ queue: "steps", id }));

local("`addMany` makes a job wait for one that its array lists later, even in another batch", async (shop) => {
  const steps = shop.collection(defineQueue<string>("steps"));
  const others = Array.from({ length: 5 }, () => ({ value: "x".repeat(100_000), delayMs: 60_000 }));
  const jobs = [{ value: "ship", after: after("charge") }, ...others, { value: "charge", id: "charge" }];
  equal((await steps.addMany(jobs)).result, 7);
  const ran: string[] = [];
  steps.work(({ value }) => {
    ran.push(value);
    throw new Rejection("card-declined");
  });
  await shop.advance(1_000);
  deepEqual([ran, steps.counts.failed], [["charge"], 2]);
  const cycle = [
    { value: "nest", id: "nest" },
    { value: "hen", id: "hen", after: after("egg") },
    { value: "egg", id: "egg", after: after("hen") },
  ];
  await rejects(steps.addMany(cycle), { code: "bad-option", message: /wait for each other/ });
  equal(steps.get("nest"), undefined);
  await rejects(steps.addMany([{ value: "a", after: [null] }, null] as never), { code: "bad-option" });
});

local("jobs of one key keep their order when a transaction moves them behind their `after`", async (shop) => {
  const steps = shop.collection(defineQueue<string>("steps"));
  await shop.transaction((on) => {
    on(steps).add("first", { key: "ada", after: after("a", "b") });
    on(steps).add("second", { key: "ada", after: after("b") });
    on(steps).add("third", { key: "ada", after: after("b", "a") });
    for (const id of ["a", "b"]) on(steps).add(id, { id });
  });
  const ran: string[] = [];
  steps.work(({ value }) => void ran.push(value));
  await shop.advance(1_000);
  deepEqual(ran, ["a", "b", "first", "second", "third"]);
});
