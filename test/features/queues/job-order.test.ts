import { deepEqual, equal, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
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
