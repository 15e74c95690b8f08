// Jobs that compete for memory or for their turn.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { defineList, defineMap, defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { countsOf, Held, type HeldJob, local, observer, outcomeOf, soon, summary, times, voter } from "./setup.ts";

const KiB = 1_024;
const text = (kib: number): string => "x".repeat(kib * KiB);

scenario("handlers can add the next stage of a pipeline while `addMany` keeps the backlog full", async (nodes) => {
  const group = await voter(nodes, "ada", { maxBytes: 256 * KiB });
  const [first, second] = [group.collection(defineQueue<string>("1")), group.collection(defineQueue<string>("2"))];
  let count = 0;
  second.work(() => void count++, { concurrency: 10 });
  const adding = first.addMany(times(200, () => ({ value: text(1) })));
  await nodes.sleep(500);
  match(nodes.network("ada").status().problems[0]?.message ?? "", /job queues leave a quarter free/);
  first.work(async ({ value }) => void (await second.add(value)), { concurrency: 5, attempts: 1 });
  await nodes.within(5_000, adding);
  await soon(nodes, () => count === 200);
});

scenario("a job whose awaited result can never fit fails after its attempts", async (nodes) => {
  const jobs = (await voter(nodes, "ada", { maxBytes: 128 * KiB })).collection(defineQueue<null, string>("jobs"));
  const runs = times(3, () => outcomeOf(jobs.run(null, { id: "page" })));
  await soon(nodes, () => jobs.counts.waiting === 1);
  jobs.work(() => text(50), { attempts: 2 });
  deepEqual(new Set(await nodes.within(5_000, Promise.all(runs))), new Set(["job-failed group-full"]));
  equal(summary(jobs, "page"), "failed 2 group-full");
});

scenario("jobs that add more jobs leave room for other collections, and are retried less and less", async (nodes) => {
  const group = await voter(nodes, "ada", { maxBytes: 128 * KiB });
  const crawl = group.collection(defineQueue<string>("crawl"));
  let runs = 0;
  await crawl.add(text(10));
  crawl.work((job) => {
    runs++;
    return job.finish((on) => void times(2, () => on(crawl).add(job.value)));
  });
  await nodes.sleep(30_000);
  await group.collection(defineMap<string, string>("sessions")).set("ada", text(8));
  ok(runs < 150, `${runs} runs`);
});

scenario("the outcomes of `run` do not fill a queue, even if their callers close", async (nodes) => {
  const Pages = defineQueue<null, string>("pages", { maxBytes: 128 * KiB });
  const pages = (await voter(nodes, "ada")).collection(Pages);
  pages.work(() => text(50));
  for (let at = 0; at < 10; at++) await pages.run(null);
  for (const name of ["bob", "cyd", "dan"]) {
    const caller = await observer(nodes, name);
    await caller.collection(Pages).run(null);
    await caller.close();
  }
  equal(await pages.run(null), text(50));
});

scenario("a failed job does not keep a follower from taking an item above the queue's limit", async (nodes) => {
  const group = await voter(nodes, "ada");
  const list = group.collection(defineList<string>("list"));
  const jobs = group.collection(defineQueue<string>("jobs", { maxBytes: 16 * KiB }));
  jobs.follow(list);
  jobs.work(({ value }) => ok(value !== "bad"), { attempts: 1 });
  await list.pushMany(["bad", text(20), "last"]);
  await soon(nodes, () => [...jobs.jobs("done")].some(({ value }) => value === "last"));
  equal(countsOf(jobs)["failed"], 1);
});

for (const delayMs of [0, 100]) {
  scenario(`jobs that poll with postpone(${delayMs}) do not starve the job that they wait for`, async (nodes) => {
    const jobs = (await voter(nodes, "ada")).collection(defineQueue<string>("jobs"));
    await jobs.addMany([...times(4, () => ({ value: "poll" })), { value: "make" }]);
    let isMade = false;
    jobs.work(async (job) => {
      isMade ||= job.value === "make";
      await nodes.sleep(50);
      if (!isMade) throw job.postpone(delayMs);
    });
    await soon(nodes, () => jobs.counts.done === 5);
  });
}

scenario("a `leave` that fails leaves the workers running", async (nodes) => {
  const group = await voter(nodes, "ada");
  const jobs = group.collection(defineQueue<string, string>("jobs"));
  jobs.work(({ value }) => value);
  equal(await jobs.run("before"), "before");
  equal(await outcomeOf(group.leave()), "last-voter");
  equal(await nodes.within(1_000, jobs.run("after")), "after");
});

for (const workers of [1, 10]) {
  local(`a job whose \`finish\` can never fit fails after ten minutes (workers: ${workers})`, async (shop) => {
    const jobs = shop.collection(defineQueue<string>("jobs", { maxBytes: 4 * KiB }));
    times(workers, () => jobs.work((job) => job.finish((on) => on(jobs).add(text(10))), { attempts: 1 }));
    await jobs.add("x", { id: "x" });
    await shop.advance(590_000);
    equal(summary(jobs, "x"), "delayed 0");
    await shop.advance(80_000);
    equal(summary(jobs, "x"), "failed 1 error");
  });
}

for (const { runMs, delayMs } of [
  { runMs: 660_000, delayMs: 0 },
  { runMs: 0, delayMs: 660_000 },
]) {
  local(`a run of ${runMs} ms and a \`postpone\` of ${delayMs} ms do not count as waiting for room`, async (shop) => {
    const [jobs, held] = [shop.collection(defineQueue<string>("jobs", { maxBytes: 4 * KiB })), new Held()];
    const lackRoom = ({ job, reject }: HeldJob<string, void>) =>
      job.finish((on) => void on(jobs).add(text(10))).catch(reject);
    jobs.work(held.handler, { attempts: 1 });
    await jobs.add("x", { id: "x" });
    await shop.advance(0);
    await lackRoom(held.at(0));
    await shop.advance(2_000 + runMs);
    held.at(1).reject(held.at(1).job.postpone(delayMs));
    await shop.advance(2_000 + delayMs);
    await lackRoom(held.at(2));
    await shop.advance(0);
    equal(summary(jobs, "x"), "delayed 0");
  });
}

local("a slow job whose `finish` can never fit fails too", async (shop) => {
  const [jobs, held] = [shop.collection(defineQueue<string>("jobs", { maxBytes: 4 * KiB })), new Held()];
  jobs.work(held.handler, { attempts: 1 });
  await jobs.add("x", { id: "x" });
  for (let run = 0; run < 25 && jobs.counts.failed === 0; run++) {
    await shop.advance(3_600_000);
    const { job, reject } = held.at(run);
    await job.finish((on) => void on(jobs).add(text(10))).catch(reject);
    await shop.advance(0);
    // The time that the handler runs does not count as waiting.
    if (run < 10) equal(summary(jobs, "x"), "delayed 0");
  }
  equal(summary(jobs, "x"), "failed 1 error");
});

local("handlers can add to their own queue while `addMany` keeps it at its limit", async (shop) => {
  const jobs = shop.collection(defineQueue<string>("jobs", { maxBytes: 64 * KiB }));
  const adding = jobs.addMany(times(100, () => ({ value: text(1) })));
  await shop.advance(0);
  jobs.work(async ({ value }) => void (value.startsWith("x") && (await jobs.add(`y${value}`))), { attempts: 1 });
  await adding;
  await shop.when.matches(() => jobs.counts.waiting + jobs.counts.running === 0);
  equal(jobs.counts.failed, 0);
});

scenario("a node that leaves hands back a job that takes too long, with no attempt spent", async (nodes) => {
  const Slow = defineQueue<null>("slow");
  const [jobs, bob] = [(await voter(nodes, "ada")).collection(Slow), await observer(nodes, "bob")];
  bob.collection(Slow).work(() => new Promise<void>(() => {}), { attempts: 1 });
  await jobs.add(null, { id: "x" });
  await soon(nodes, () => jobs.counts.running === 1);
  await nodes.within(8_000, bob.leave());
  equal(summary(jobs, "x"), "waiting 0");
});

scenario("`addMany` takes a job that fills a whole queue, as `add` does", async (nodes) => {
  const jobs = (await voter(nodes, "ada")).collection(defineQueue<string>("jobs", { maxBytes: 64 * KiB }));
  jobs.schedule("yearly", 365 * 86_400_000, "tick");
  await nodes.sleep(100);
  equal((await nodes.within(1_000, jobs.addMany([{ value: text(60) }]))).result, 1);
});

scenario("`addMany` logs a warning if only failed jobs are in its way", async (nodes) => {
  const jobs = (await voter(nodes, "ada")).collection(defineQueue<string>("jobs", { maxBytes: 64 * KiB }));
  const warnings = () => nodes.log.filter(({ message }) => message.startsWith("`addMany` is waiting")).length;
  const adding = jobs.addMany(times(2, () => ({ value: text(40) })));
  await nodes.sleep(100);
  equal(warnings(), 0);
  jobs.work(() => ok(false), { attempts: 1 });
  await soon(nodes, () => jobs.counts.failed === 1);
  await jobs.add("small");
  await soon(nodes, () => jobs.counts.failed === 2);
  equal(warnings(), 1);
  await jobs.clear({ state: "failed" });
  equal((await nodes.within(1_000, adding)).result, 2);
});

scenario("a `join` while a node waits for its workers to leave keeps it a member", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const Slow = defineQueue<null>("slow");
  bob.collection(Slow).work(() => nodes.sleep(1_000));
  await ada.collection(Slow).add(null);
  await nodes.sleep(100);
  const leaving = bob.leave();
  const again = nodes.network("bob").collections.join("shop", { leadership: "observer" });
  await nodes.within(8_000, leaving);
  await nodes.within(8_000, again.collection(Slow).add(null));
});

scenario(
  "a `leave` with a bad option disturbs no job, and a worker that starts during one takes none",
  async (nodes) => {
    const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
    const [Slow, held] = [defineQueue<string>("slow"), new Held()];
    const worker = bob.collection(Slow).work(held.handler);
    await ada.collection(Slow).add("first");
    await soon(nodes, () => held.all.length === 1);
    for (const options of [{ timeoutMs: -5 }, { signal: "abort" }])
      equal(await nodes.within(1, outcomeOf(bob.leave(options as never))), "bad-option");
    held.at(0).resolve();
    await worker.close();

    const cyd = (await nodes.start("cyd")).collections.join("shop", { expect: 1 });
    const dan = (await nodes.start("dan")).collections.join("shop", { expect: 1 });
    await soon(nodes, () => [cyd, dan].every((group) => group.state === "online" && group.voters === 3), 30_000);
    await ada.collection(Slow).add("second");
    const leaving = cyd.leave();
    cyd.collection(Slow).work(held.handler);
    await nodes.within(8_000, leaving);
    deepEqual(held.values, ["first"]);
  },
);
