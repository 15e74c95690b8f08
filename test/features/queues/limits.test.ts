// Keys, limits and delays. Numbered titles are failure scenarios, as in workers.test.ts.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import { anotherKeyGetsItsTurn } from "./backlogs.ts";
import { countsOf, Held, local, times } from "./setup.ts";

const Chores = defineQueue<string>("chores");
const HOUR_MS = 3_600_000;

local("15: no job overtakes one with the same key that is retried or postponed", async (shop) => {
  const chores = shop.collection(Chores);
  const seen: string[] = [];
  await chores.addMany(["a1", "a2", "a3", "b1"].map((value, at) => ({ value, key: value.charAt(0), priority: -at })));
  chores.work(
    (job) => {
      const count = seen.push(job.value) && seen.filter((value) => value === "a1").length;
      if (job.value === "a1" && count === 1) throw new Error("once");
      if (job.value === "a1" && count === 2) throw job.postpone(1_000);
    },
    { concurrency: 10, backoffMs: 1_000 },
  );
  await shop.advance(2_000);
  deepEqual(seen, ["b1", "a1", "a1", "a1", "a2", "a3"]);
});

local("16: a new key gets the next turn, although another has 1,000 jobs", (shop) =>
  anotherKeyGetsItsTurn(shop, 1_000),
);

local("17: `limit.running` holds for all workers together, while more are added", async (shop) => {
  const [queue, held] = [shop.collection(defineQueue<string>("q", { limit: { running: 100 } })), new Held()];
  await queue.addMany(times(300, () => ({ value: "x" })));
  const started: number[] = [];
  for (let workers = 0; workers < 4; workers++) {
    queue.work(held.handler, { concurrency: 40 });
    await shop.advance(100);
    started.push(held.all.length);
  }
  deepEqual(started, [40, 80, 100, 100]);
  await queue.cancel(held.at(0).job.id);
  await shop.advance(100);
  equal(held.all.length, 100, "a cancelled handler counts until it returns");
  for (const { resolve } of held.all.slice(0, 10)) resolve();
  await shop.advance(100);
  deepEqual([held.all.length, queue.counts.running], [110, 100]);
});

local("18: other keys continue when one has used up its rate", async (shop) => {
  const queue = shop.collection(defineQueue<string>("q", { limitPerKey: { rate: { count: 2, perMs: 1_000 } } }));
  let seen = "";
  await queue.addMany([..."aaaaab"].map((value) => ({ value, key: value })));
  queue.work(({ value }) => void (seen += value));
  await shop.advance(500);
  await queue.add("c", { key: "c" });
  await shop.advance(499);
  equal(seen, "abac");
  await shop.advance(2);
  equal(seen, "abacaa");
  await shop.advance(1_001);
  equal(seen, "abacaaa");
});

local("`limit.rate` holds in every span, for all workers, even if the queue is empty in between", async (shop) => {
  const limit = { rate: { count: 3, perMs: 1_000 } };
  const queue = shop.collection(defineQueue<null>("q", { limit }));
  const worker = queue.work(() => {});
  await queue.run(null);
  await shop.advance(900);
  await Promise.all([queue.run(null), queue.run(null)]);
  const starts = Array.from(queue.jobs("done"), ({ startedAtMs }) => startedAtMs as number);
  await worker.close();
  await queue.clear();
  for (const _ of [1, 2]) queue.work(() => {}, { concurrency: 5 });
  await queue.addMany(times(6, () => ({ value: null })));
  await shop.advance(2_200);
  for (const { startedAtMs } of queue.jobs("done")) starts.push(startedAtMs as number);
  equal(starts.sort((a, b) => a - b).length, 9);
  for (let at = 3; at < 9; at++) ok((starts[at] as number) - (starts[at - 3] as number) >= 1_000, `${starts}`);
});

local("20: a paused queue starts nothing when a delay ends", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler, { concurrency: 2 });
  await chores.addMany([{ value: "running" }, { value: "delayed", delayMs: 1_000 }]);
  await shop.advance(0);
  deepEqual([(await chores.pause()).result, (await chores.pause()).result, chores.isPaused], [true, false, true]);
  held.at(0).resolve();
  await shop.advance(5_000);
  deepEqual([held.values, countsOf(chores)], [["running"], { waiting: 1, done: 1 }]);
  await chores.resume();
  await shop.advance(0);
  deepEqual(held.values, ["running", "delayed"]);
});

local("21: a short delay is punctual behind a long one", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler, { concurrency: 2 });
  await chores.add("hours", { id: "hours", key: "k", delayMs: 5 * HOUR_MS });
  await shop.advance(100);
  await chores.add("second", { key: "k", delayMs: 1_000 });
  await shop.advance(999);
  deepEqual(held.values, []);
  await shop.advance(1);
  deepEqual(held.values, ["second"]);
  held.at(0).resolve();
  equal((await chores.retry("hours")).result, true);
  await shop.advance(0);
  deepEqual(held.values, ["second", "hours"]);
});

local("a debounced job runs once, after the last change", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler);
  for (const value of ["a", "b", "c"]) {
    await chores.add(value, { id: "x", replace: true, delayMs: 1_000 });
    await shop.advance(999);
  }
  deepEqual(held.values, []);
  await shop.advance(1);
  deepEqual(held.values, ["c"]);
});
