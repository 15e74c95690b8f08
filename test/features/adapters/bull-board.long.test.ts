// `bullBoardAdapter`, through the HTTP routes of Bull Board.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BaseAdapter } from "@bull-board/api/dist/queueAdapters/base.js";
import { transformSync } from "esbuild";
import { bullBoardAdapter } from "../../../src/adapters/index.ts";
import { defineQueue, Network, Rejection } from "../../../src/index.ts";
import { type LocalCollections, localCollections } from "../../../src/testing/index.ts";
import { ROOT } from "../../support/root.ts";
import { type Board, jobInEachState, type Mails, openBoard } from "./board.ts";

const MAILS = defineQueue<unknown, unknown>("mails");

function local(title: string, play: (shop: LocalCollections) => Promise<void>): void {
  test(title, async () => {
    const shop = localCollections();
    await play(shop).finally(() => shop.close());
  });
}

async function listed(board: Board, status: string, page = 1, jobsPerPage = 10) {
  const { body } = await board.ask(
    "GET",
    `queues?activeQueue=mails&status=${status}&page=${page}&jobsPerPage=${jobsPerPage}`,
  );
  ok(body.queues, JSON.stringify(body));
  return body.queues[0];
}

const idsOf = ({ jobs }: { jobs: { id: string }[] }): string[] => jobs.map(({ id }) => id);
const jobOf = async (board: Board, id: string) => (await board.ask("GET", `queues/mails/${id}`)).body.job;
const workersOf = async (board: Board) => (await board.ask("GET", "queues/mails/workers")).body.workers;
const statesOf = (mails: Mails): string[] =>
  Object.entries(mails.counts)
    .flatMap(([state, count]) => (count > 0 ? [state] : []))
    .sort();

async function press(board: Board, path: string, body?: object): Promise<void> {
  const response = await board.ask("PUT", `queues/mails/${path}`, body);
  ok(response.status < 300, `${path}: ${JSON.stringify(response)}`);
}

local("each state has a tab, and a job shows its details", async (shop) => {
  const mails = await jobInEachState(shop);
  await using board = await openBoard(mails, { nameOf: (value) => (value as { to: string }).to });
  const latest = await listed(board, "latest");
  deepEqual(idsOf(latest), ["running", "waiting", "blocked", "done", "cancelled", "failed", "delayed"]);
  const counts = { active: 1, waiting: 1, "waiting-children": 1, completed: 2, failed: 1, delayed: 1 };
  deepEqual(latest.counts, { ...counts, paused: 0, prioritized: 0 });
  const [worker, ...others] = await workersOf(board);
  deepEqual([worker.addr, others], ["1 of 1 running", []]);
  const [running, waiting, , done, cancelled, failed, delayed] = latest.jobs;
  deepEqual([running.name, running.data, running.progress], ["running@example.com", { to: "running@example.com" }, 40]);
  deepEqual(waiting.opts, { debounce: { id: "key:ada" }, priority: 2 });
  deepEqual([done.returnValue, done.isFailed], [{ bytes: { $bigint: "5" } }, false]);
  // The board offers "Retry" for every job that counts as failed.
  deepEqual([cancelled.name, cancelled.isFailed], ["eve@example.com (cancelled)", false]);
  match(failed.stacktrace[0], /^data: {"code":550}\nRejection: the handler rejected the job: no-mailbox\n +at /);
  deepEqual([delayed.attempts, delayed.failedReason, delayed.delay], [1, "the mail server is down", 60_000]);
  match(delayed.stacktrace[0], /^Error: the mail server is down\n {4}at /);
  equal((await board.ask("GET", "queues/mails/blocked")).body.status, "waiting-children");
  equal((await board.ask("GET", "queues/mails/unknown")).status, 404);
  const reads = ["metrics", "default-job-options", "rate-limit", "job-data-schema", "done/logs", "done/flow"];
  for (const path of ["job-schedulers", ...reads.map((read) => `queues/mails/${read}`)])
    equal((await board.ask("GET", path)).status, 200, path);
});

local("the buttons change the queue, and none of them revives a cancelled job", async (shop) => {
  const mails = await jobInEachState(shop);
  await using board = await openBoard(mails);
  await press(board, "pause");
  deepEqual([mails.isPaused, (await listed(board, "latest")).isPaused], [true, true]);
  for (const path of ["cancelled/retry", "cancelled/promote", "retry/completed"])
    match((await board.ask("PUT", `queues/mails/${path}`)).body.message, /must be \w+, but /);
  await press(board, "failed/retry");
  await press(board, "delayed/promote");
  deepEqual(statesOf(mails), ["blocked", "cancelled", "done", "running", "waiting"]);
  await press(board, "failed/clean");
  equal(mails.get("failed"), undefined);
  await mails.add("later", { delayMs: 1_000 });
  await press(board, "empty");
  await press(board, "clean/completed");
  deepEqual(statesOf(mails), ["delayed", "running"]);
  equal((await board.ask("PUT", "queues/mails/obliterate")).status, 409);
  await press(board, "obliterate", { force: true });
  await press(board, "resume");
  deepEqual([statesOf(mails), mails.isPaused], [[], false]);
});

local("what the board cannot do fails with a reason, and `readOnly` rejects changes", async (shop) => {
  const mails = await jobInEachState(shop);
  await using board = await openBoard(mails);
  for (const [method, path, body, reason] of [
    ["GET", "redis/stats", undefined, /hideRedisDetails/],
    // Since 9.10.2, the board rejects this size before it reaches the adapter.
    [
      "GET",
      "queues?activeQueue=mails&jobsPerPage=1000000",
      undefined,
      /from 1 to 1000, got 1000000|INVALID_QUERY_PARAM/,
    ],
    ["PUT", "queues/mails/concurrency", { concurrency: 2 }, /pass `limit`/],
    ["PUT", "queues/mails/rate-limit", { max: 1, duration: 1 }, /NOT_SUPPORTED/],
    ["PUT", "queues/mails/clean/paused", {}, /must be one of active/],
    ["PATCH", "queues/mails/running/update-data", { jobData: 1 }, /cannot be changed while it is running/],
    ["PATCH", "queues/mails/waiting/delay", { runAt: 1 }, /NOT_DELAYED/],
    ["POST", "queues/mails/add", { data: 1, options: { lifo: true } }, /`lifo` is unknown/],
    ["POST", "queues/mails/add", { data: 1, options: { debounce: { id: "x" } } }, /only carries the key/],
    ["POST", "queues/mails/add", { data: 1, options: { jobId: "waiting" } }, /has not ended/],
  ] as const) {
    const response = await board.ask(method, path, body);
    ok(response.status >= 400, path);
    match(JSON.stringify(response.body), reason);
  }
  await using readOnly = await openBoard(mails, { readOnly: true });
  const { position } = shop;
  for (const path of ["pause", "empty", "clean/failed", "retry/failed", "failed/retry", "failed/clean"])
    equal((await readOnly.ask("PUT", `queues/mails/${path}`)).status, 405);
  await readOnly.ask("PUT", "queues/pause");
  deepEqual([shop.position, (await listed(readOnly, "latest")).jobs.length], [position, 7]);
  throws(() => bullBoardAdapter(BaseAdapter, MAILS as never), /`queue` must be a queue/);
  throws(() => bullBoardAdapter(Object, mails), /must be the class `BaseAdapter`/);
  throws(() => bullBoardAdapter(BaseAdapter, mails, { readOnlyMode: true } as never), /use `readOnly`/);
});

local("the buttons that an adapter cannot hide change a job's value, time and blockers", async (shop) => {
  const mails = await jobInEachState(shop);
  await using board = await openBoard(mails);
  for (const id of ["waiting", "blocked", "delayed", "failed"]) {
    const before = mails.get(id);
    equal((await board.ask("PATCH", `queues/mails/${id}/update-data`, { jobData: { $bigint: "7" } })).status, 200);
    deepEqual(mails.get(id), { ...before, value: 7n });
  }
  await board.ask("PATCH", "queues/mails/delayed/delay", { runAt: Date.now() + 3_600_000 });
  await shop.advance(3_000_000);
  deepEqual([mails.get("delayed")?.state, mails.get("delayed")?.attempts], ["delayed", 1]);
  await shop.advance(600_000);
  equal(mails.get("delayed")?.state, "waiting");
  await press(board, "blocked/remove-unprocessed-children");
  deepEqual([mails.get("blocked")?.state, mails.get("waiting")], ["waiting", undefined]);
});

local("a new value must fit into the queue", async (shop) => {
  const mails = shop.collection(defineQueue<unknown, unknown>("mails", { maxBytes: 2_000 }));
  await mails.add("small", { id: "x" });
  await using board = await openBoard(mails);
  const { body } = await board.ask("PATCH", "queues/mails/x/update-data", { jobData: "x".repeat(2_000) });
  deepEqual([/group-full/.test(body.message), mails.get("x")?.value], [true, "small"]);
});

local("schedules are listed and removed", async (shop) => {
  const mails = shop.collection(MAILS);
  const { closed } = mails.schedule("digest", 60_000, null);
  await shop.advance(60_000);
  await using board = await openBoard(mails);
  const lastRun = mails.get("digest")?.dueAtMs ?? 0;
  deepEqual((await board.ask("GET", "job-schedulers")).body.schedulers, [
    { id: "digest", name: "digest", queueName: "mails", lastRun, next: lastRun + 60_000 },
  ]);
  equal((await listed(board, "latest")).jobSchedulerCount, 1);
  await press(board, "job-schedulers/digest/remove");
  deepEqual([await closed, mails.schedules()], [undefined, []]);
  equal((await board.ask("PUT", "queues/mails/job-schedulers/digest/remove")).status, 404);
});

local("the guide's recipe for job names picks the handler, and gives the board its titles", async (shop) => {
  const guide = readFileSync(join(ROOT, "docs/guides/jobs.md"), "utf8");
  const [, source = ""] = /^## Job names$.*?^```ts\n(.*?)^```$/ms.exec(guide) ?? [];
  const recipe = { exports: {} as { Mails: typeof MAILS; send: () => unknown; nameOf: () => string } };
  const { code } = transformSync(source, { loader: "ts", format: "cjs" });
  new Function("module", "require", code)(recipe, () => ({ defineQueue, Rejection }));
  const { Mails, send, nameOf } = recipe.exports;
  const mails = shop.collection(Mails);
  mails.work(send);
  equal(await mails.run({ name: "welcome", to: "ada" }), "welcomed ada");
  equal(await mails.run({ name: "invoice", to: "bob", cents: 5 }), "billed bob 5 cents");
  await mails.add({ name: "newer" }, { id: "newer" });
  await shop.when.matches(() => mails.get("newer")?.state === "delayed");
  await using board = await openBoard(mails, { nameOf });
  deepEqual(
    (await listed(board, "latest")).jobs.map(({ name }: { name: string }) => name),
    ["invoice", "welcome", "newer"],
  );
});

local("a duplicate keeps the values that JSON cannot hold", async (shop) => {
  const mails = shop.collection(MAILS);
  const value = {
    big: 2n ** 60n,
    map: new Map([[1, new Date(5)]]),
    set: new Set([1]),
    bytes: Uint8Array.of(0, 255),
    nan: Number.NaN,
    lookalikes: [{ $date: "2020-01-01" }, { $set: { at: new Date(5) } }, { $$map: 1 }, { $set: 1, $inc: 2 }],
  };
  await mails.add(value, { id: "first", key: "ada", delayMs: 500, attempts: 2, backoffMs: 0 });
  await using board = await openBoard(mails);
  const { data, opts } = await jobOf(board, "first");
  const { body } = await board.ask("POST", "queues/mails/add", { name: "", data, options: opts });
  deepEqual(mails.get(body.job.id), { ...mails.get("first"), id: body.job.id });
  for (const data of [
    { $date: "tomorrow" },
    { $set: {} },
    { $map: [1] },
    { $bigint: "" },
    { $number: "x" },
    { $bytes: "?" },
  ])
    match((await board.ask("POST", "queues/mails/add", { data })).body.message, /must be .*, got .*write `\$\$/);
});

local('"Retry all" keeps the order of a key, and skips unreadable jobs, which can be removed', async (shop) => {
  let isBroken = false;
  const decode = (bytes: Uint8Array): unknown => JSON.parse(isBroken && bytes[0] === 0 ? "{" : "1");
  const codec = { name: "test", encode: (value: unknown) => Uint8Array.of(value as number), decode };
  const mails = shop.collection(defineQueue<unknown, unknown>("mails", { codec }));
  const ids = Array.from({ length: 110 }, (_, at) => `${at}`);
  await mails.addMany(ids.map((id) => ({ value: 0, id: `bad${id}`, key: "ada" })));
  await mails.addMany(ids.map((id) => ({ value: 1, id, key: "ada" })));
  const failAll = async (): Promise<string[]> => {
    const started: string[] = [];
    const worker = mails.work(({ id }) => Promise.reject(new Error(`${started.push(id)}`)), { attempts: 1 });
    await shop.when.matches(() => mails.counts.failed === 220);
    await worker.close();
    return started;
  };
  await failAll();
  isBroken = true;
  await using board = await openBoard(mails);
  deepEqual(idsOf(await listed(board, "failed", 38, 3)), ["1", "2", "3"]);
  deepEqual((await board.ask("PUT", "queues/mails/retry/failed")).body, { retried: 110, skipped: 110 });
  deepEqual(await failAll(), ids);
  // Bull Board 5 and 6 ask for all jobs at once.
  for (const job of await bullBoardAdapter(BaseAdapter, mails).getJobs(["failed"])) await job.retry();
  deepEqual(await failAll(), ids);
  await press(board, "bad0/clean");
  equal(mails.get("bad0"), undefined);
});

local("a job that the codec or `nameOf` cannot read does not hide the others", async (shop) => {
  const decode = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString());
  const mails = shop.collection(
    defineQueue<unknown, unknown>("mails", {
      codec: { name: "test", encode: (text) => Buffer.from(text as string), decode },
    }),
  );
  for (const value of ['{"to":"ada"}', "{", "null"]) await mails.add(value);
  await using board = await openBoard(mails, { nameOf: (value) => (value as { to: string }).to });
  const { jobs } = await listed(board, "waiting");
  deepEqual(
    jobs.map(({ name }: { name: string }) => name),
    ["ada", "(unreadable)", "mails"],
  );
  match(jobs[1].failedReason, /cannot read the job: .*JSON/);
});

local("a page reads only its own jobs, and bulk actions reach all of a backlog", async (shop) => {
  let decoded = 0;
  const codec = { name: "test", encode: () => Uint8Array.of(1), decode: () => ++decoded };
  const mails = shop.collection(defineQueue<unknown, unknown>("mails", { codec }));
  await mails.addMany(Array.from({ length: 250 }, (_, at) => ({ value: 1, id: `${at}`, delayMs: 1_000 })));
  await using board = await openBoard(mails);
  decoded = 0;
  const page = await listed(board, "delayed", 70, 3);
  deepEqual([idsOf(page), page.pagination.pageCount, decoded], [["207", "208", "209"], 84, 3]);
  await press(board, "promote");
  equal(mails.counts.waiting, 250);
  for (const id of ["10", "11", "12"]) await mails.cancel(id);
  const worker = mails.work(({ id }) => (Number(id) < 3 ? id : Promise.reject(new Error("no"))), {
    attempts: 1,
    concurrency: 250,
  });
  await shop.when.matches(() => mails.counts.failed === 244);
  await worker.close();
  const completed = [];
  for (const number of [1, 2, 3]) completed.push(...idsOf(await listed(board, "completed", number, 2)));
  deepEqual(completed, ["2", "1", "0", "12", "11", "10"]);
  await press(board, "retry/failed");
  deepEqual([mails.counts.waiting, mails.counts.cancelled], [244, 3]);
});

test("a member that is not ready says so, instead of failing the whole board", async () => {
  await using network = await Network.create("board", { listen: "127.0.0.1:0", logger: false });
  await using board = await openBoard(network.collections.join("web", { expect: 3 }).collection(MAILS));
  const { displayName, description, jobs } = await listed(board, "latest");
  deepEqual([displayName, jobs, await workersOf(board)], ["mails (not ready)", [], null]);
  match(description, /no copy of the queue yet/);
  equal((await board.ask("GET", "queues/mails/1")).status, 500);
});

local('"Retry all" skips the jobs that a `Rejection` has ended, which can be retried one by one', async (shop) => {
  const mails = shop.collection(MAILS);
  await mails.addMany(["declined", "down", "timeout"].map((id) => ({ value: 1, id })));
  const failAll = async (): Promise<string[]> => {
    const started: string[] = [];
    const errorOf = (id: string): Error => (id === "down" ? new Error(id) : new Rejection(id));
    const worker = mails.work(({ id }) => (started.push(id) ? Promise.reject(errorOf(id)) : 0), { attempts: 1 });
    await shop.when.matches(() => mails.counts.failed === 3);
    await worker.close();
    return started;
  };
  await failAll();
  await using board = await openBoard(mails);
  deepEqual((await board.ask("PUT", "queues/mails/retry/failed")).body, { retried: 1, skipped: 2 });
  deepEqual(await failAll(), ["down"]);
  for (const job of await bullBoardAdapter(BaseAdapter, mails).getJobs(["failed"])) await job.retry();
  deepEqual(await failAll(), ["down"]);
  await press(board, "declined/retry");
  deepEqual(await failAll(), ["declined"]);
});

local('rejected jobs are listed at any page size, and are on no page that "Retry all" reads', async (shop) => {
  const mails = shop.collection(MAILS);
  const ids = Array.from({ length: 150 }, (_, at) => `${at}`);
  await mails.addMany(ids.map((id) => ({ value: 1, id })));
  const errorOf = (id: string): Error => (id === "120" ? new Error("down") : new Rejection("declined"));
  mails.work(({ id }) => Promise.reject(errorOf(id)), { attempts: 1 });
  await shop.when.matches(() => mails.counts.failed === 150);
  await using board = await openBoard(mails);
  deepEqual(idsOf(await listed(board, "failed", 1, 100)), ids.slice(0, 100));
  deepEqual(idsOf(await listed(board, "failed", 2, 100)), ids.slice(100));
  deepEqual((await board.ask("PUT", "queues/mails/retry/failed")).body, { retried: 1, skipped: 149 });
  await shop.when.matches(() => mails.counts.failed === 150);
  // Bull Board 9.16 continues with the next page if the jobs of the first have failed again.
  const secondPage = await bullBoardAdapter(BaseAdapter, mails).getJobs(["failed"], 100, 199);
  deepEqual(
    secondPage.map((job) => job.toJSON().id),
    ["120"],
  );
  // A listing in the same tick does not make "Retry all" run them.
  const adapter = bullBoardAdapter(BaseAdapter, mails);
  const [, rows] = await Promise.all([adapter.isPaused(), adapter.getJobs(["failed"], 0, 99)]);
  await mails.pause();
  await Promise.all(rows.map((job) => job.retry()));
  deepEqual([rows.length, mails.counts.failed], [100, 150]);
});

local("the button of Bull Board 9.16 that creates a schedule names the method to call", async (shop) => {
  const adapter: object = bullBoardAdapter(BaseAdapter, shop.collection(MAILS));
  const { createJobScheduler } = adapter as { createJobScheduler(): Promise<void> };
  await rejects(createJobScheduler(), /call `queue.schedule`/);
});
