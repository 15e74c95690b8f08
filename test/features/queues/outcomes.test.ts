// How jobs end, and what cannot be stored. Numbered titles are failure scenarios, as in workers.test.ts.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { defineMap, defineQueue, Rejection } from "../../../src/index.ts";
import { countsOf, Held, local, outcomeOf, summary } from "./setup.ts";

const Any = defineQueue<unknown, unknown>("any");
const Chores = defineQueue<string>("chores");
const Sums = defineMap<string, number>("sums");
const KiB = 1_024;

function circular<T extends object>(value: T): T {
  return Object.assign(value, { self: value, cause: value });
}

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

local("8: a circular, huge or unreadable error is recorded in at most 4 KiB", async (shop) => {
  const unreadable = Object.defineProperty(new Error(), "message", { get: () => (undefined as never)["x"] });
  const cases: readonly (readonly [thrown: unknown, reason: RegExp, message: RegExp])[] = [
    [circular(new Error("round")), /^error$/, /^round$/],
    [circular({ code: 7 }), /^error$/, /code: 7/],
    [new Error("😀".repeat(500_000)), /^error$/, /^😀+.?\.\.\.$/u],
    [new Error("half \ud83d"), /^error$/, /^half /],
    [new Rejection("round", circular({})), /^round$/, /`data` .* was left out/],
    [new Rejection("big", "x".repeat(100_000)), /^big$/, /`data` .* was left out/],
    [new Rejection("é".repeat(10_000), "x".repeat(2_000)), /^é+.?\.\.\.$/, /rejected the job/],
    [unreadable, /^error$/, /cannot be read/],
    [revoked(), /^error$/, /./],
    [undefined, /^error$/, /undefined/],
    [Symbol("odd"), /^error$/, /odd/],
    ["", /^error$/, /^$/],
  ];
  const queue = shop.collection(Any);
  queue.work(({ value }) => Promise.reject(cases[value as number]?.[0]), { attempts: 1 });
  for (const [at, [, reason, message]] of cases.entries()) {
    await rejects(queue.run(at, { id: "x" }), { code: "job-failed" });
    const failure = queue.get("x")?.failure;
    ok(failure !== undefined);
    match(failure.reason, reason);
    match(failure.message, message);
    ok(Buffer.byteLength(Object.values(failure).join("")) <= 4 * KiB);
  }
});

local("9: a result that cannot be encoded or is too large fails only that job, permanently", async (shop) => {
  const results = {
    circular: circular({}),
    function: () => {},
    large: "x".repeat(64 * KiB),
    fits: "x".repeat(63 * KiB),
  };
  const queue = shop.collection(Any);
  await queue.addMany(Object.keys(results).map((id) => ({ id, value: null })));
  queue.work(({ id }) => results[id as keyof typeof results], { concurrency: 4 });
  await shop.advance(60_000);
  deepEqual(
    Object.keys(results).map((id) => summary(queue, id)),
    ["failed 1 error", "failed 1 error", "failed 1 error", "done 1"],
  );
  match(queue.get("circular")?.failure?.message ?? "", /result cannot be stored/);
  match(queue.get("large")?.failure?.message ?? "", /at most 65536 bytes, got 655\d\d/);
});

local("a value that is too large or cannot be encoded is rejected, and its neighbors are added", async (shop) => {
  const queue = shop.collection(Any);
  const values = [1, "x".repeat(1_024 * KiB + 1), circular({}), () => {}, "x".repeat(1_000 * KiB)];
  const outcomes = await Promise.all(values.map((value) => outcomeOf(queue.add(value).then(() => "added"))));
  deepEqual(outcomes, ["added", "too-large", "not-encodable", "not-encodable", "added"]);
  await rejects(queue.run(values[1]), { code: "too-large" });
  await rejects(queue.addMany([{ value: values[1] }]), { code: "too-large" });
  await rejects(queue.addMany([{ value: values[2] }]), { code: "not-encodable" });
  deepEqual(countsOf(queue), { waiting: 2 });
});

local(
  "a value that no worker can decode uses no attempt for ten minutes, and then fails only its job",
  async (shop) => {
    const codec = {
      name: "half-json",
      encode: (value: string) => Buffer.from(value),
      decode: (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString()) as string,
    };
    const queue = shop.collection(defineQueue<string, string>("coded", { codec }));
    queue.work(({ value }) => value, { attempts: 1 });
    const failed = rejects(queue.run("{"), { code: "job-failed", message: /value cannot be decoded/ });
    equal(await queue.run('"fine"'), "fine");
    await shop.advance(599_000);
    equal(queue.counts.failed, 0);
    await shop.advance(5_000);
    deepEqual(countsOf(queue), { done: 1, failed: 1 });
    await failed;
  },
);

local("`save` and `finish` write nothing if they cannot be stored, and the attempt continues", async (shop) => {
  const [queue, sums, held] = [shop.collection(Any), shop.collection(Sums), new Held<unknown, unknown>()];
  queue.work(held.handler);
  const result = queue.run(null, { id: "x" });
  await shop.advance(0);
  const { job } = held.at(0);
  await job.save("half");
  for (const [bad, code] of [
    ["x".repeat(64 * KiB), "too-large"],
    [circular({}), "not-encodable"],
  ] as const) {
    await rejects(
      job.save(bad, (on) => on(sums).increment("n")),
      { code },
    );
    await rejects(
      job.finish((on) => [on(sums).increment("n"), bad]),
      { code },
    );
  }
  deepEqual([job.progress, queue.get("x")?.progress, sums.size, job.isHeld], ["half", "half", 0, true]);
  await job.finish(() => "finished");
  await rejects(
    job.finish(() => "twice"),
    /already ended/,
  );
  held.at(0).reject(new Error("ignored"));
  equal(await result, "finished");
  await shop.advance(0);
  equal(summary(queue, "x"), "done 1");
});

local("the next attempt continues from the saved progress, and `postpone` uses no attempt", async (shop) => {
  const queue = shop.collection(defineQueue<null, string, number>("steps"));
  const seen: string[] = [];
  queue.work(
    async (job) => {
      seen.push(`${job.attempt} ${job.progress}`);
      await job.save((job.progress ?? 0) + 1);
      if (job.progress === 1) throw job.postpone(500);
      if (job.progress === 2) throw new Error("once");
      if (job.progress === 3) throw new Rejection("permanent");
      return "done";
    },
    { backoffMs: 100 },
  );
  await queue.add(null, { id: "x" });
  await shop.advance(599);
  deepEqual(seen, ["1 undefined", "1 1"]);
  await shop.advance(60_000);
  equal(summary(queue, "x"), "failed 2 permanent");
  equal((await queue.retry("x")).result, true);
  await shop.advance(0);
  deepEqual([seen.slice(2), summary(queue, "x")], [["2 2", "1 3"], "done 1"]);
});

local("12: `run` settles if its job ends instantly and is not kept, or is deleted or cleared", async (shop) => {
  const queue = shop.collection(defineQueue<number, number>("instant", { keepDoneMs: 0, maxBytes: 4 * KiB }));
  const worker = queue.work(({ value }) => value + 1);
  deepEqual(await Promise.all([queue.run(1, { id: "same" }), queue.run(5, { id: "same" })]), [2, 2]);
  equal(queue.get("same"), undefined);
  await worker.close();
  const outcomes = ["deleted", "cleared"].map((id) => outcomeOf(queue.run(0, { id })));
  await queue.delete("deleted");
  equal(await queue.clear(), 1);
  deepEqual(await Promise.all(outcomes), ["job-failed cancelled", "job-failed cancelled"]);
});

local("aborting `run` ends the wait, but not the job", async (shop) => {
  const [chores, stop] = [shop.collection(Chores), new AbortController()];
  const running = chores.run("x", { id: "x", signal: stop.signal });
  await shop.advance(0);
  stop.abort();
  await rejects(running, { name: "AbortError" });
  await rejects(chores.run("y", { id: "y", signal: stop.signal }), { name: "AbortError" });
  deepEqual([summary(chores, "x"), summary(chores, "y")], ["waiting 0", "absent"]);
});

local(
  "13: the id of a job that is done, failed or cancelled can be added again, and the new job runs",
  async (shop) => {
    const queue = shop.collection(defineQueue<string, string>("again"));
    queue.work(({ value }) => (value === "bad" ? Promise.reject(new Rejection("bad")) : value));
    equal(await outcomeOf(queue.run("bad", { id: "x" })), "job-failed bad");
    equal(await queue.run("after a failure", { id: "x" }), "after a failure");
    equal(summary(queue, "x"), "done 1");
    equal((await queue.add("later", { id: "x", delayMs: 1_000 })).result.isNew, true);
    equal((await queue.add("ignored", { id: "x" })).result.isNew, false);
    await queue.cancel("x");
    equal(await queue.run("after a cancel", { id: "x" }), "after a cancel");
  },
);

local("14: a running job that is replaced twice runs once more, with the last value", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler, { concurrency: 5 });
  for (const value of ["first", "second", "third"]) {
    await chores.add(value, { id: "x", replace: true });
    await shop.advance(100);
  }
  deepEqual([held.values, held.at(0).job.signal.aborted], [["first"], false]);
  for (const at of [0, 1]) {
    held.at(at).resolve();
    await shop.advance(100);
  }
  deepEqual([held.values, summary(chores, "x")], [["first", "third"], "done 1"]);
});

local(
  "26: with `runAfterFailure`, a job starts although one that it waits for has failed, and sees the failure",
  async (shop) => {
    const parts = shop.collection(defineQueue<string>("parts", { keepDoneMs: 0, keepFailedMs: 0 }));
    const joins = shop.collection(defineQueue<null, string[]>("joins"));
    const ids = ["good", "bad", "cancelled", "deleted"];
    await parts.addMany(ids.map((id) => ({ id, value: id })));
    const joined = joins.run(null, { after: [...ids, "unknown"].map((id) => ({ queue: "parts", id })) });
    await Promise.all([parts.cancel("cancelled"), parts.delete("deleted")]);
    deepEqual(countsOf(joins), { blocked: 1 });
    parts.work(({ id }) => (id === "bad" ? Promise.reject(new Rejection("broken")) : undefined));
    await shop.advance(60_000);
    joins.work(({ after }) => after.map(({ id }) => summary(parts, id)), { runAfterFailure: true });
    deepEqual(await joined, ["done 1", "failed 1 broken", "cancelled 0 cancelled", "absent", "absent"]);
    await shop.advance(1_000);
    deepEqual(countsOf(parts), {});
  },
);

local("done jobs are kept for an hour, and failed jobs longer", async (shop) => {
  const chores = shop.collection(Chores);
  chores.work(({ value }) => (value === "bad" ? Promise.reject(new Rejection("bad")) : undefined));
  await chores.addMany([{ value: "good" }, { value: "bad" }]);
  await shop.advance(3_599_000);
  deepEqual(countsOf(chores), { done: 1, failed: 1 });
  await shop.advance(2_000);
  deepEqual(countsOf(chores), { failed: 1 });
});

local("closing local collections aborts running jobs, because no time passes in which they could end", async (shop) => {
  const [chores, held] = [shop.collection(Chores), new Held()];
  chores.work(held.handler);
  const outcome = outcomeOf(chores.run("x"));
  await shop.advance(0);
  await shop.close();
  deepEqual([await outcome, held.at(0).job.signal.aborted], ["closed", true]);
});

local("a failure keeps its causes and its frames, whatever its message", async (shop) => {
  const queue = shop.collection(defineQueue<string>("causes"));
  const errors = {
    empty: new AggregateError([new Error("refused on IPv6"), new Error("refused on IPv4")]),
    long: new Error("x".repeat(9_000), { cause: new Error("outer", { cause: new Error("root cause") }) }),
  };
  queue.work(({ id }) => Promise.reject(errors[id as keyof typeof errors]), { attempts: 1 });
  await Promise.all(Object.keys(errors).map((id) => outcomeOf(queue.run(id, { id }))));
  equal(queue.get("empty")?.failure?.message, "refused on IPv6; refused on IPv4");
  match(queue.get("long")?.failure?.stack ?? "", /\n {4}at [\s\S]*Caused by: Error: root cause/);
});
