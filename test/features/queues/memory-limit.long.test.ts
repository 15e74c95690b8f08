// Full groups and full queues. Numbered titles are failure scenarios, as in workers.test.ts.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import {
  type CollectionGroup,
  defineList,
  defineMap,
  defineQueue,
  MosaikError,
  Rejection,
} from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { doneJobsMakeRoom } from "./backlogs.ts";
import { countsOf, local, outcomeOf, soon, summary, times, voter } from "./setup.ts";

const MAX_BYTES = 64 * 1_024;
const VALUE = "v".repeat(1_000);
const Jobs = defineQueue<string, unknown>("jobs");
const Texts = defineMap<string, string>("texts");

/** A group of one voter. `bytes` is its memory now. The scenario fails if that ever exceeds the limit. */
async function small(nodes: Nodes): Promise<{ readonly group: CollectionGroup; readonly bytes: () => number }> {
  const group = await voter(nodes, "ada", { maxBytes: MAX_BYTES });
  await group.sync();
  const bytes = (): number =>
    Number(/^mosaik_group_collections_bytes\S* (\d+)/m.exec(nodes.network("ada").metrics())?.[1]);
  let peak = 0;
  group.when.matches(() => (peak = Math.max(peak, bytes())) < 0).catch(() => {});
  nodes.onClose(async () => ok(peak > 0 && peak <= MAX_BYTES, `the group has held ${peak} bytes`));
  return { group, bytes };
}

/** Repeats a write until there is no room. @returns how many succeeded, and the error */
async function fill(write: (at: number) => Promise<unknown>): Promise<readonly [number, MosaikError<"group-full">]> {
  for (let at = 0; at < 1_000; at++) {
    try {
      await write(at);
    } catch (error) {
      if (MosaikError.is(error, "group-full")) return [at, error];
      throw error;
    }
  }
  throw new Error("no write was rejected");
}

async function fillCompletely(group: CollectionGroup): Promise<void> {
  const texts = group.collection(Texts);
  await fill((at) => texts.set(`large-${at}`, VALUE));
  await fill((at) => texts.set(`${at}`, ""));
}

scenario("`add` fails at three quarters of `maxBytes`, and leaves the rest to other collections", async (nodes) => {
  const { group, bytes } = await small(nodes);
  const jobs = group.collection(Jobs);
  const [count, error] = await fill((at) => jobs.add(VALUE, { id: `${at}` }));
  ok(bytes() <= 0.75 * MAX_BYTES && bytes() > 0.75 * MAX_BYTES - 1_500, `${bytes()} bytes`);
  deepEqual([error.outcome, error.details.rejected], ["not-applied", [VALUE]]);
  await rejects(jobs.run(VALUE), { code: "group-full" });
  await rejects(
    group.transaction((on) => void on(jobs).add(VALUE)),
    { code: "group-full" },
  );
  equal((await jobs.add(VALUE, { id: "0" })).result.isNew, false);
  const [texts] = await fill((at) => group.collection(Texts).set(`${at}`, VALUE));
  ok(texts >= 12, `${texts} entries`);
  deepEqual(countsOf(jobs), { waiting: count });
});

scenario(
  "27: the backlog of a completely full group drains when workers arrive, and no failed job is dropped",
  async (nodes) => {
    const { group } = await small(nodes);
    const jobs = group.collection(Jobs);
    const [count] = await fill((at) => jobs.add(VALUE, { id: `${at}`, key: `${at % 5}` }));
    await fillCompletely(group);
    const ended = new Set<string>();
    jobs.work(
      ({ id, attempt }) => {
        if (attempt === 1) throw new Error(VALUE);
        ended.add(id);
        if (Number(id) < 5) throw new Rejection("bad", VALUE);
        return VALUE.repeat(5);
      },
      { concurrency: 8, backoffMs: 10 },
    );
    await soon(nodes, () => ended.size === count && jobs.counts.running === 0);
    deepEqual(
      times(5, (at) => summary(jobs, `${at}`)),
      Array(5).fill("failed 2 bad"),
    );
    match(jobs.get("0")?.failure?.message ?? "", /no room for the details/);
    equal(await jobs.run("x", { id: "99" }), VALUE.repeat(5));
  },
);

scenario(
  "a job runs again if its awaited result does not fit, and without an attempt if its `finish` does not",
  async (nodes) => {
    const { group } = await small(nodes);
    const [jobs, texts] = [group.collection(Jobs), group.collection(Texts)];
    const result = jobs.run("returns", { id: "returns" });
    await jobs.add("finishes", { id: "finishes" });
    await fillCompletely(group);
    jobs.work((job) => (job.value === "returns" ? VALUE : job.finish((on) => void on(texts).set("out", VALUE))), {
      attempts: 2,
    });
    await nodes.sleep(400);
    deepEqual([summary(jobs, "returns"), summary(jobs, "finishes")], ["delayed 1 group-full", "delayed 0"]);
    await texts.clear();
    equal(await nodes.within(2_000, result), VALUE);
    await soon(nodes, () => texts.has("out"));
  },
);

scenario("`addMany` waits for room, keeps its order, and can be aborted", async (nodes) => {
  const { group, bytes } = await small(nodes);
  const [jobs, stop] = [group.collection(Jobs), new AbortController()];
  const ids = times(120, (at) => `${at}`);
  const adding = jobs.addMany(ids.map((id) => ({ id, value: VALUE })));
  await nodes.sleep(15_000);
  ok(jobs.counts.waiting > 30 && bytes() <= 0.75 * MAX_BYTES);
  const aborted = jobs.addMany([{ value: VALUE }], { signal: stop.signal });
  await nodes.sleep(100);
  stop.abort();
  await rejects(aborted, { name: "AbortError" });
  await rejects(nodes.within(100, jobs.addMany([{ value: VALUE.repeat(50) }])), { code: "group-full" });
  const seen: string[] = [];
  jobs.work(({ id }) => void seen.push(id), { concurrency: 10 });
  equal((await nodes.within(2_000, adding)).result, 120);
  await soon(nodes, () => seen.length === 120);
  deepEqual(seen, ids);
});

scenario("a followed list rejects `push` at three quarters, and its queue then drains it", async (nodes) => {
  const { group, bytes } = await small(nodes);
  const [jobs, events] = [group.collection(Jobs), group.collection(defineList<string>("events", { maxLength: 2 }))];
  const absent = jobs.follow(events);
  await nodes.sleep(100);
  await absent.close();
  const [count, error] = await fill((at) => events.push(`${at} ${VALUE}`));
  match(error.message, /events/);
  ok(count > 30 && bytes() <= 0.75 * MAX_BYTES);
  jobs.follow(events);
  const seen: number[] = [];
  jobs.work(({ value }) => void seen.push(Number.parseInt(value, 10)), { concurrency: 10 });
  await soon(nodes, () => seen.length === count);
  deepEqual([seen, events.length], [times(count, (at) => at), 2]);
});

scenario("28: new jobs find room after done jobs have added up to more than the group's size", async (nodes) => {
  const maxBytes = 1_000_000;
  await doneJobsMakeRoom(await voter(nodes, "ada", { maxBytes }), maxBytes, 1_500);
});

local(
  "a queue's own `maxBytes` stops `add`, makes `addMany` and `follow` wait, and spares other queues",
  async (shop) => {
    const queue = shop.collection(defineQueue<string>("small", { maxBytes: 8 * 1_024 }));
    const events = shop.collection(defineList<string>("events"));
    const [count, error] = await fill(() => queue.add(VALUE));
    deepEqual([count, error.details.bytesMax], [6, 8 * 1_024]);
    match(error.message, /small/);
    await shop.collection(Jobs).add(VALUE);
    await events.pushMany(times(10, () => VALUE));
    queue.follow(events);
    const adding = queue.addMany(times(10, () => ({ value: VALUE })));
    await shop.advance(1_000);
    deepEqual(countsOf(queue), { waiting: 6 });
    let ran = 0;
    queue.work(() => void ran++);
    equal((await adding).result, 10);
    await shop.advance(1_000);
    equal(ran, 26);
  },
);

local("failed jobs fill a queue until they are cleared, and can still be retried", async (shop) => {
  const queue = shop.collection(defineQueue<string>("small", { maxBytes: 16 * 1_024 }));
  const worker = queue.work(() => Promise.reject(new Rejection("bad")));
  const [count] = await fill(async (at) => {
    await queue.add(VALUE, { id: `${at}` });
    await shop.advance(0);
  });
  await worker.close();
  deepEqual(countsOf(queue), { failed: count });
  equal((await queue.retry("0")).result, true);
  equal(await queue.clear({ state: "failed" }), count - 1);
  equal(await outcomeOf(queue.add(VALUE).then(() => "added")), "added");
});

local("done jobs give way to a new job that would fit without them", async (shop) => {
  const queue = shop.collection(defineQueue<string>("small", { maxBytes: 32 * 1_024 }));
  queue.work(() => {});
  await queue.run(VALUE);
  await shop.advance(100);
  equal(await outcomeOf(queue.run(VALUE.repeat(31) + "x".repeat(500))), undefined);
});

scenario(
  "done jobs do not keep a group that other collections have almost filled from taking new jobs",
  async (nodes) => {
    const { group, bytes } = await small(nodes);
    const [jobs, texts] = [group.collection(Jobs), group.collection(Texts)];
    jobs.work(() => {});
    await jobs.run("first");
    for (let at = 0; bytes() < 0.75 * MAX_BYTES - 3_000; at++) await texts.set(`${at}`, VALUE);
    for (let at = 0; at < 20; at++) {
      await jobs.run("x");
      await nodes.sleep(100);
    }
  },
);

local("a handler that throws the `group-full` of its own `add` uses up its attempts", async (shop) => {
  const [jobs, full] = [shop.collection(Jobs), shop.collection(defineQueue<string>("small", { maxBytes: 1_024 }))];
  jobs.work(() => full.add(VALUE), { attempts: 2 });
  await jobs.add("x", { id: "x" });
  await shop.advance(5_000);
  equal(summary(jobs, "x"), "failed 2 error");
});
