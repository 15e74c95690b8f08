// `mosaik jobs`, and what the other commands do with a queue. They run in this process, because there are many calls.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Codec, defineMap, defineQueue, Network, type Queue, Rejection } from "../../../src/index.ts";
import { runMain, startMain } from "./in-process.ts";

const SECRET = "a secret of this test only";
const service = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false, nodeName: "ada" });
after(() => service.close());
const group = service.collections.join("shop", { expect: 1 });
await group.when.online();
const variables = {
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: service.status().addresses.join(),
  MOSAIK_SECRET: SECRET,
};

const start = (args: readonly string[], signal?: AbortSignal) => startMain(args, variables, signal);
const mosaik = (...args: readonly string[]) => runMain(args, variables);
const json = async (...args: readonly string[]) => JSON.parse((await mosaik(...args, "--json")).stdout);

/** Adds jobs that fail with this error, and leaves the queue without a worker. */
async function fail<V>(queue: Queue<V>, value: V, ids: readonly string[], error: Error): Promise<void> {
  await queue.addMany(ids.map((id) => ({ id, value })));
  const worker = queue.work(() => Promise.reject(error), { attempts: 1, concurrency: 500 });
  await group.when.matches(() => queue.counts.failed === ids.length);
  await worker.close();
}

const mail = group.collection(defineQueue<unknown>("mail"));
await fail(mail, { to: "ada" }, ["a", "b", "c"], new Rejection("bounced", { status: 550 }));
await mail.add(1, { id: "next" });
await mail.add(2, { id: "later", delayMs: 3_600_000 });
await mail.pause();
const counts = { waiting: 1, delayed: 1, blocked: 0, running: 0, done: 0, failed: 3, cancelled: 0 };

describe("a queue", () => {
  it("is in mosaik status", async () => {
    match((await mosaik("status")).stdout, /^shop\/mail +none, paused +\d+ s +1 +1 +0 +0 +0 +3 +0$/m);
    const [{ oldestWaitingMs, ...queue }] = (await json("status")).groups[0].collections.queues;
    deepEqual(queue, { name: "mail", counts, workers: 0, isPaused: true });
    ok(oldestWaitingMs >= 0);
  });

  it("is printed by mosaik get with the states of its jobs, also as they change", async () => {
    equal((await mosaik("get", "shop")).stdout, "mail queue 5\n");
    match((await mosaik("get", "shop/mail")).stdout, /^next waiting 1\nlater delayed 2\nc failed \{"to":"ada"\}\n/);
    equal((await mosaik("get", "shop/mail", "later")).stdout, "delayed 2\n");
    const watched = group.collection(defineQueue<number>("watched"));
    await watched.add(1, { id: "x" });
    const stop = new AbortController();
    const { printed, ended } = start(["get", "shop/watched", "--watch"], stop.signal);
    const lines = async (count: number): Promise<void> => {
      const signal = AbortSignal.timeout(10_000);
      while (printed.stdout.split("\n").length <= count) await sleep(5, undefined, { signal });
    };
    try {
      await lines(1);
      await watched.cancel("x");
      await lines(2);
      await watched.delete("x");
      await lines(3);
    } finally {
      stop.abort();
    }
    deepEqual([await ended, printed.stdout], [0, "x waiting 1\nx cancelled 1\nx deleted\n"]);
  });

  it("cannot be written by mosaik set or delete", async () => {
    for (const args of [
      ["set", "shop/mail", "a", "1"],
      ["delete", "shop/mail", "a"],
    ]) {
      const { exitCode, stderr } = await mosaik(...args);
      equal(exitCode, 2);
      match(stderr, /kind `queue`.*use `mosaik jobs`/);
    }
  });
});

describe("mosaik jobs", () => {
  it("lists the counts and some jobs of each state, and pages through one state", async () => {
    const all = await mosaik("jobs", "list", "shop/mail", "--limit", "1");
    match(
      all.stdout,
      /\nnext +waiting +added \d+ s ago +0 +1\nlater +delayed +due in 59 min +0 +2\nc +failed .* bounced: /,
    );
    match(all.stderr, /^2 more jobs: pass `--state`/);
    const page = (offset: string) =>
      json("jobs", "list", "shop/mail", "--state", "failed", "--limit", "2", "--offset", offset);
    const [first, second] = [await page("0"), await page("2")];
    deepEqual([first.counts, first.nextOffset, second.nextOffset], [counts, 2, undefined]);
    deepEqual(
      [...first.jobs, ...second.jobs].map(({ id }) => id),
      ["c", "b", "a"],
    );
  });

  it("shows a job with its failure", async () => {
    const { state, value, worker, attempts, failure } = await json("jobs", "show", "shop/mail", "a");
    deepEqual([state, value, worker, attempts], ["failed", { to: "ada" }, "ada", 1]);
    deepEqual([failure.reason, failure.data], ["bounced", { status: 550 }]);
    match(failure.stack, /jobs\.long\.test/);
  });

  it("prints control characters in ids, values and errors as text", async () => {
    const text = "\u001b[2J\u202e\nstate     done";
    await fail(group.collection(defineQueue<string>("odd")), text, [text], new Error(text));
    for (const args of [
      ["list", "shop/odd"],
      ["show", "shop/odd", text],
      ["cancel", "shop/odd", text],
    ]) {
      const { stdout, stderr } = await mosaik("jobs", ...args);
      match(stdout + stderr, /\\u001b\[2J\\u202e\\nstate/);
      doesNotMatch(stdout + stderr, /[^\P{C}\n]|^state +done/mu);
    }
  });

  it("does not decode the values of a custom codec, and retries all failed jobs in order", async () => {
    // "1" is also valid MessagePack, for 49.
    const codec: Codec<string> = {
      name: "text",
      encode: (text) => Buffer.from(text),
      decode: (bytes) => Buffer.from(bytes).toString(),
    };
    const coded = group.collection(defineQueue<string>("coded", { codec }));
    const ids = Array.from({ length: 300 }, (_, at) => `job ${at}`);
    await fail(coded, "12", ids, new Error("down"));
    await coded.add("1", { id: "one", delayMs: 3_600_000 });
    match((await mosaik("jobs", "show", "shop/coded", "one")).stdout, /^value +base64:MQ==$/m);
    const order = Array.from(coded.jobs("failed"), ({ id }) => id).reverse();
    const { stdout } = await mosaik("jobs", "retry", "shop/coded", "--failed");
    equal(stdout, "retried 300 jobs\nJOBS   REJECTED   REASON\n300    no         error\n");
    deepEqual(
      Array.from(coded.jobs("waiting"), ({ id }) => id),
      order,
    );
  });

  it("changes the jobs that it can, names the others, and exits with 1", async () => {
    const { exitCode, stdout } = await mosaik("jobs", "retry", "shop/mail", "a", "next", "none", "--json");
    const { changed, unchanged } = JSON.parse(stdout).error;
    deepEqual([exitCode, changed, mail.get("a")?.state], [1, 1, "waiting"]);
    deepEqual(unchanged, [
      { id: "next", state: "waiting" },
      { id: "none", state: null },
    ]);
  });

  it("keeps a cancelled job as long as the application does", async () => {
    equal((await mosaik("jobs", "cancel", "shop/mail", "next", "later")).stdout, "cancelled 2 jobs\n");
    const brief = group.collection(defineQueue<number>("brief", { keepDoneMs: 0 }));
    await brief.add(1, { id: "x" });
    equal((await mosaik("jobs", "cancel", "shop/brief", "x")).exitCode, 0);
    await group.when.matches(() => brief.get("x") === undefined, { signal: AbortSignal.timeout(10_000) });
    equal(mail.counts.cancelled, 2);
  });

  it("deletes jobs by id, or all failed ones", async () => {
    const old = group.collection(defineQueue<number>("old"));
    await fail(old, 1, ["a", "b", "c"], new Error("down"));
    for (const id of ["x", "y"]) await old.add(1, { id });
    equal((await mosaik("jobs", "delete", "shop/old", "a", "x")).stdout, "deleted 2 jobs\n");
    equal((await mosaik("jobs", "delete", "shop/old", "--failed")).stdout, "deleted 2 jobs\n");
    deepEqual([old.counts.failed, old.get("x"), old.get("y")?.state], [0, undefined, "waiting"]);
  });

  it("shows the code and status of a failure", async () => {
    const error = Object.assign(new Error("down"), { code: "E_BUSY", status: 503 });
    await fail(group.collection(defineQueue<number>("calls")), 1, ["a"], error);
    match((await mosaik("jobs", "show", "shop/calls", "a")).stdout, /^code +E_BUSY\nstatus +503$/m);
  });

  it("lists and removes schedules", async () => {
    const reports = group.collection(defineQueue<number>("reports"));
    const [daily] = ["daily", "weekly"].map((id) => reports.schedule(id, 1e13, 1));
    await group.when.matches(() => reports.schedules().length === 2);
    match((await mosaik("jobs", "schedules", "shop/reports")).stdout, /^ID +LAST TIME\ndaily +20\S+Z\nweekly /);
    deepEqual(await json("jobs", "schedules", "shop/reports", "--limit", "1"), {
      schedules: [{ id: "daily", lastAtMs: reports.schedules()[0]?.lastAtMs }],
      nextOffset: 1,
      version: 1,
    });
    equal((await mosaik("jobs", "unschedule", "shop/reports", "daily")).stdout, "removed 1 schedule\n");
    await daily?.closed;
    const { exitCode, stderr } = await mosaik("jobs", "unschedule", "shop/reports", "daily", "weekly");
    deepEqual([exitCode, /removed 1 schedule, but `daily` was not found/.test(stderr)], [1, true]);
    equal((await mosaik("jobs", "schedules", "shop/reports")).stdout, "no schedules\n");
  });

  it("deletes jobs by state and age", async () => {
    const aged = group.collection(defineQueue<number>("aged"));
    await fail(aged, 1, ["a", "b"], new Error("down"));
    const remove = (...args: string[]) => mosaik("jobs", "delete", "shop/aged", ...args);
    equal((await remove("--failed", "--older-than", "1h")).stdout, "deleted 0 jobs\n");
    equal((await remove("--state", "failed", "--older-than", "1ms")).stdout, "deleted 2 jobs\n");
    await fail(aged, 1, ["c"], new Error("down"));
    await aged.add(1, { id: "x" });
    equal((await remove("--older-than", "1ms")).stdout, "deleted 1 job\n");
    for (const args of [
      ["x", "--older-than", "1h"],
      ["--older-than", "5"],
      ["--state", "old"],
      ["--failed", "--state", "done"],
    ])
      equal((await remove(...args)).exitCode, 2, args.join(" "));
    equal(aged.get("x")?.state, "waiting");
  });

  it("says what is wrong with an id", async () => {
    match((await mosaik("jobs", "retry", "shop/mail", "\ufeffb")).stderr, /`\\ufeffb` was not found/);
    match((await mosaik("jobs", "show", "shop/mail", "x".repeat(1_100))).stderr, /an ID must .* got 1100/);
  });

  it("exits with 1 for what does not exist, and with 2 for wrong usage", async () => {
    await group.collection(defineMap<string, number>("flags")).set("a", 1);
    const rows = {
      "show shop/mail none": 1,
      "list shop/none": 1,
      "list none/mail": 1,
      "retry shop/none --failed": 1,
      "list shop/flags": 2,
      "cancel shop/flags a": 2,
      "list shop": 2,
      "list shop/mail --state active": 2,
      "list shop/mail --limit 0": 2,
      "retry shop/mail": 2,
      "retry shop/mail b --failed": 2,
      "retry shop/mail b --dry-run": 2,
      "retry shop/mail b --reason bounced": 2,
      "delete shop/mail --failed --dry-run": 2,
      "delete shop/mail --failed --reason error": 2,
      "cancel shop/mail --failed": 2,
      "delete shop/mail none": 1,
      "delete shop/mail": 2,
      "delete shop/mail b --failed": 2,
      "drop shop/mail": 2,
      "unschedule shop/mail": 2,
      "schedules shop/mail a": 2,
    };
    for (const [line, exitCode] of Object.entries(rows))
      equal((await mosaik("jobs", ...line.split(" "))).exitCode, exitCode, line);
  });
});

describe("mosaik jobs retry --failed", () => {
  /** A queue with one failed job for each reason, and without a worker. */
  async function failedWith(name: string, reasons: readonly string[]): Promise<Queue<string>> {
    const queue = group.collection(defineQueue<string>(name));
    await queue.addMany(reasons.map((value) => ({ value })));
    const errorOf = (reason: string) => (reason === "error" ? new Error("down") : new Rejection(reason));
    const worker = queue.work(({ value }) => Promise.reject(errorOf(value)), { attempts: 1 });
    await group.when.matches(() => queue.counts.failed === reasons.length);
    await worker.close();
    return queue;
  }
  const waitingIn = (queue: Queue<string>) => Array.from(queue.jobs("waiting"), ({ value }) => value);

  it("skips rejected jobs, prints the counts by reason, and changes nothing in a dry run", async () => {
    const queue = await failedWith("payments", ["card declined", "error", "timeout", "error"]);
    const args = ["jobs", "retry", "shop/payments", "--failed"];
    const counted =
      "JOBS   REJECTED   REASON\n2      no         error\n" +
      "skipped 2 jobs that a `Rejection` has ended: to retry such a job, pass its ID or its `--reason`";
    equal((await mosaik(...args, "--dry-run")).stdout, `would retry 2 jobs\n${counted}\n`);
    deepEqual(await json(...args, "--dry-run"), {
      version: 1,
      changed: 0,
      isDryRun: true,
      matched: 2,
      skipped: 2,
      reasons: [{ reason: "error", count: 2, isRejection: false }],
      unlisted: 0,
      rejected: 0,
      unmatchedReasons: [],
      existingReasons: ["error", "timeout", "card declined"],
    });
    deepEqual(waitingIn(queue), []);
    equal((await mosaik(...args)).stdout, `retried 2 jobs\n${counted}\n`);
    deepEqual(waitingIn(queue), ["error", "error"]);
  });

  it("retries a job that its `after` has failed, which then waits again", async () => {
    const charges = await failedWith("charges", ["error"]);
    const shipments = group.collection(defineQueue<string>("shipments"));
    const worker = shipments.work(() => {});
    await shipments.add("o-1", {
      id: "o-1",
      after: Array.from(charges.jobs("failed"), ({ id }) => ({ queue: "charges", id })),
    });
    await group.when.matches(() => shipments.counts.failed === 1);
    equal((await json("jobs", "retry", "shop/shipments", "--failed")).changed, 1);
    equal(shipments.get("o-1")?.state, "blocked");
    await worker.close();
  });

  it("retries only the jobs that have one of the reasons", async () => {
    const queue = await failedWith("chosen", ["declined", "error", "a,b", "a"]);
    const args = ["jobs", "retry", "shop/chosen", "--failed", "--reason"];
    const { changed, skipped } = await json(...args, "error", "--reason", "a,b");
    deepEqual([changed, skipped, waitingIn(queue)], [2, 2, ["error", "a,b"]]);
  });

  it("names a reason that matches no job, and lists those that exist", async () => {
    await failedWith("mistyped", ["card declined", "error", "error"]);
    const args = ["jobs", "retry", "shop/mistyped", "--failed", "--reason"];
    const skipped = "retried 0 jobs\nskipped 3 jobs that failed for a different reason\n";
    const existing = "reasons of the failed jobs: error, 'card declined'\n";
    equal((await mosaik(...args, "eror")).stdout, `${skipped}no failed job matches --reason eror\n${existing}`);
    equal(
      (await mosaik(...args, "error,timeout")).stdout,
      `${skipped}no failed job matches --reason error,timeout: to pass several reasons, repeat the option\n${existing}`,
    );
    const { changed, unmatchedReasons, existingReasons } = await json(...args, "error", "--reason", "eror");
    deepEqual([changed, unmatchedReasons, existingReasons], [2, ["eror"], ["error", "card declined"]]);
  });

  it("prints at most 20 reasons, as text", async () => {
    const odd = "\u001b[2J\nretried 0 jobs";
    const given = [odd, odd, "__proto__", ...Array.from({ length: 30 }, (_, at) => `order ${at}`)];
    await failedWith("varied", given);
    const args = ["jobs", "retry", "shop/varied", "--failed", "--dry-run"];
    const named = given.flatMap((reason) => ["--reason", reason]);
    const { stdout } = await mosaik(...args, ...named);
    doesNotMatch(stdout, /[^\P{C}\n]|^retried/mu);
    match(stdout, /REASON\n(\d.*\n){20}and 12 with rarer reasons\na `Rejection` had ended 33 of them/);
    const { reasons, unlisted } = await json(...args, ...named);
    deepEqual([reasons.length, reasons[0].reason, unlisted], [20, odd, 12]);
    const unmatched = (await mosaik(...args, "--reason", `${odd}!`)).stdout;
    doesNotMatch(unmatched, /[^\P{C}\n]|^retried/mu);
    match(unmatched, /^reasons of the failed jobs: ([^,]+, ){20}and rarer ones$/m);
  });
});
