// `onCompleted` and `onFailed`, and what is kept of an error.
import { deepEqual, doesNotMatch, equal, match, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { inspect } from "node:util";
import { defineQueue, type Queue, Rejection, type WorkOptions } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { codeOf, Held, LEASE, local, observer, outcomeOf, soon, summary, voter } from "./setup.ts";

const Jobs = defineQueue<string, unknown>("jobs");

/** Hooks that record their arguments, and the job's state at that moment. */
function recorded(jobs: Queue<string, unknown>, calls: string[]): WorkOptions<string> {
  return {
    onCompleted: ({ id, value }, result) => calls.push(`${value} completed ${result}: ${summary(jobs, id)}`),
    onFailed: ({ id, value }, error, { isLastAttempt }) =>
      calls.push(`${value} ${codeOf(error)}${isLastAttempt ? ", last" : ""}: ${summary(jobs, id)}`),
  };
}

local("each attempt that counts calls one hook, after the group has recorded it", async (shop) => {
  const [jobs, calls] = [shop.collection(Jobs), [] as string[]];
  let postponed = 0;
  jobs.work(
    async (job) => {
      if (job.value === "flaky" && job.attempt === 1) throw "down";
      if (job.value === "broken") throw "down";
      if (job.value === "rejected") throw new Rejection("no");
      if (job.value === "postponed" && postponed++ === 0) throw job.postpone(10);
      if (job.value === "slow") await once(job.signal, "abort");
      if (job.value === "cancelled") await jobs.cancel(job.id);
      if (job.value === "finished") await job.finish(() => "early");
      return "ok";
    },
    { attempts: 2, backoffMs: 10, attemptTimeoutMs: 100, ...recorded(jobs, calls) },
  );
  for (const value of ["flaky", "broken", "rejected", "postponed", "slow", "cancelled", "finished"]) {
    await jobs.add(value);
    await shop.advance(500);
  }
  deepEqual(calls, [
    "flaky down: delayed 1 error",
    "flaky completed ok: done 2 error",
    "broken down: delayed 1 error",
    "broken down, last: failed 2 error",
    "rejected Rejection: the command was rejected: no, last: failed 1 no",
    "postponed completed ok: done 1",
    "slow job-failed timeout: delayed 1 timeout",
    "slow job-failed timeout, last: failed 2 timeout",
    "finished completed early: done 1",
  ]);
});

local("hooks get the original objects, and harm nothing if they throw or hang", async (shop) => {
  const jobs = shop.collection(defineQueue<string, unknown>("jobs", { keepDoneMs: 0 }));
  const [error, result, got] = [new TypeError("down"), { sent: true }, [] as unknown[]];
  const worker = jobs.work(({ attempt }) => (attempt === 1 ? Promise.reject(error) : result), {
    backoffMs: 0,
    onFailed: (_, thrown) => Promise.reject(got.push(thrown)),
    onCompleted: (_, returned) => new Promise(() => got.push(returned)),
  });
  deepEqual(await jobs.run("x"), result);
  await worker.close();
  deepEqual([got.length, got[0] === error, got[1] === result], [2, true, true]);
  throws(() => jobs.work(() => {}, { onFailed: "log" as never }), /`onFailed` must be a function/);
});

scenario(
  "only the node that ran the attempt calls a hook, and a result that came too late is a failure",
  async (nodes) => {
    const [ada, bob] = [(await voter(nodes, "ada")).collection(Jobs), (await observer(nodes, "bob")).collection(Jobs)];
    const [atAda, atBob, held] = [[] as string[], [] as string[], new Held<string, unknown>()];
    bob.work(held.handler, { ...LEASE, ...recorded(bob, atBob) });
    await ada.add("x", { id: "x" });
    await soon(nodes, () => held.all.length === 1);
    ada.work(() => "ada", recorded(ada, atAda));
    nodes.cut(["ada"], ["bob"]);
    held.at(0).resolve("bob");
    await soon(nodes, () => atAda.length > 0, 15_000);
    nodes.heal();
    await soon(nodes, () => atBob.length > 0, 30_000);
    deepEqual(
      [atAda, atBob.map((call) => call.split(":")[0])],
      [["x completed ada: done 2 worker-lost"], ["x job-failed worker-lost"]],
    );
  },
);

local("a failure keeps the `code` and `status` of its error", async (shop) => {
  const jobs = shop.collection(Jobs);
  const labelled = (labels: object, cause?: unknown): Error => Object.assign(new Error("down", { cause }), labels);
  const rows: readonly (readonly [thrown: unknown, labels: object])[] = [
    [labelled({ code: "E_BUSY", status: 503 }), { code: "E_BUSY", status: 503 }],
    [labelled({ statusCode: 429 }, labelled({ code: 14, status: 500 })), { code: 14, status: 429 }],
    [{ code: "PLAIN" }, { code: "PLAIN" }],
    [labelled({ code: {}, status: Number.NaN }), {}],
    [
      labelled({ code: "c".repeat(9_000), stack: `x\n${`    at ${"f".repeat(900)}\n`.repeat(9)}` }),
      { code: `${"c".repeat(58)}...` },
    ],
    [null, {}],
  ];
  jobs.work(({ id }) => Promise.reject(rows[Number(id)]?.[0]), { attempts: 1 });
  for (const [at, [, expected]] of rows.entries()) {
    equal(await outcomeOf(jobs.run("x", { id: `${at}` })), "job-failed error");
    const { reason: _, data: __, message: ___, stack: ____, ...labels } = jobs.get(`${at}`)?.failure ?? {};
    deepEqual(labels, expected);
  }
  await rejects(jobs.run("x", { id: "0" }), {
    details: { id: "0", reason: "error", message: "down", code: "E_BUSY", status: 503 },
  });
});

scenario(
  "the log calls a `Rejection` a rejected job, without a stack trace",
  async (nodes) => {
    const shop = await voter(nodes, "ada");
    const jobs = shop.collection(Jobs);
    jobs.work(() => Promise.reject(new Rejection("bounced")));
    await jobs.add("mail");
    await shop.when.matches(() => jobs.counts.failed === 1);
    const logged = inspect(nodes.log.find(({ message }) => message === "a job has failed")?.fields);
    match(logged, /Rejection: the handler rejected the job: bounced/);
    doesNotMatch(logged, /the command was rejected|hooks\.test/);
  },
  [1],
);
