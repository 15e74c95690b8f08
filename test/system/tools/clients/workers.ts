import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import type { Driver, WorkSettings } from "./driver.ts";
import { dropRequest, loseReply, onFirst, pass, type Rule, startProxy } from "./proxy.ts";
import type { Scenarios, Setup } from "./scenario.ts";

/** Adds the job `a`, and waits until a new worker runs it. */
async function startJob({ client, jobs }: Setup, settings: WorkSettings = {}): Promise<Driver> {
  await jobs.add("tea", { id: "a", backoffMs: 0 });
  await client.work(settings);
  deepEqual(await client.started(0), { id: "a", attempt: 1, progress: null });
  return client;
}

async function jobOnceIt({ jobs, until }: Setup, state: "done" | "failed") {
  await until(async () => (await jobs.get("a"))?.state === state);
  const job = await jobs.get("a");
  ok(job);
  return job;
}

async function refuseTwice(setup: Setup, client: Driver): Promise<void> {
  await client.end(0, "refuse");
  equal((await client.started(1)).attempt, 2);
  await client.end(1, "refuse");
  match(`${(await jobOnceIt(setup, "failed")).failure?.message}`, /upgrade first/);
}

/** Waits for three more `take` calls, which would bring any job that may start. They are shortened, so that no lease passes meanwhile. */
async function untilPolled({ proxy, until }: Setup): Promise<void> {
  let takes = 0;
  proxy.rule = (forward, body) => {
    if (body.includes('"take"')) takes++;
    return forward(body.replace(/"waitMs":\d+/, '"waitMs":50'));
  };
  await until(() => takes > 3);
  proxy.rule = pass;
}

/** The ways in which an attempt ends while its handler runs. */
const ABORTS: Readonly<Record<string, (setup: Setup) => Promise<Driver>>> = {
  async "`cancel`"(setup) {
    const client = await startJob(setup);
    await setup.jobs.cancel("a");
    await client.untilAborted(0);
    await setup.jobs.add("rice", { id: "b" });
    return client;
  },
  async "a timeout"(setup) {
    const client = await startJob(setup, { attemptTimeoutMs: 300 });
    await client.untilAborted(0);
    return client;
  },
  async "a lost lease"(setup) {
    const client = await startJob(setup);
    setup.proxy.rule = dropRequest;
    await client.untilAborted(0);
    setup.proxy.rule = pass;
    return client;
  },
};

const aborts = Object.entries(ABORTS).map(
  ([name, abort]): Scenarios => ({
    async [`after ${name}, a handler keeps its slot until it returns, and its writes are ignored`](setup) {
      const client = await abort(setup);
      await untilPolled(setup);
      equal(await client.runCount(), 1);
      await rejects(client.save(0, "late"));
      await client.end(0, "count");
      await client.started(1);
      equal(await setup.other.get(), null);
    },
    async [`after ${name}, a handler that never returns loses its slot`](setup) {
      await (await abort(setup)).started(1);
    },
  }),
);

const others: Scenarios = {
  async "a job stores its handler's result"(setup) {
    await (await startJob(setup)).end(0, "return");
    const job = await jobOnceIt(setup, "done");
    equal("result" in job && job.result, "sent");
  },
  async "a job that throws is retried until it has no attempts left"(setup) {
    const client = await startJob(setup, { attempts: 2 });
    await client.end(0, "throw");
    equal((await client.started(1)).attempt, 2);
    await client.end(1, "throw");
    match(`${(await jobOnceIt(setup, "failed")).failure?.message}`, /no paper/);
    equal(await client.runCount(), 2);
  },
  async "a rejected job is not retried"(setup) {
    await (await startJob(setup)).end(0, "reject");
    equal((await jobOnceIt(setup, "failed")).failure?.reason, "no-address");
  },
  async "a result that cannot be stored fails the job without a retry"(setup) {
    await (await startJob(setup)).end(0, "unencodable");
    equal((await jobOnceIt(setup, "failed")).failure?.reason, "error");
  },
  async "postponing uses no attempt"(setup) {
    const client = await startJob(setup, { attempts: 1 });
    await client.end(0, "postpone");
    equal((await client.started(1)).attempt, 1);
  },
  async "a worker leaves a gateway whose member is behind"({ proxy, gatewayUrl, connect, until }) {
    const second = await startProxy(gatewayUrl);
    const takes: string[] = [];
    const behind =
      (url: string): Rule =>
      async (forward, body) => {
        takes.push(url);
        const reply = await forward(body.replace(/"waitMs":\d+/, '"waitMs":20'));
        return { ...reply, body: reply.body.replace('"jobs":[]', '"isBehind":true,$&') };
      };
    for (const one of [proxy, second]) one.rule = behind(one.url);
    const client = connect({ urls: [proxy.url, second.url] });
    await client.work({});
    await until(() => takes.length >= 4)
      .then(() => client.close())
      .finally(second.close);
    equal(new Set(takes.slice(0, 4)).size, 2);
  },
  async "a refused run uses none of the default attempts"(setup) {
    const client = await startJob(setup);
    await client.end(0, "refuse");
    equal((await client.started(1)).attempt, 1);
  },
  async "a refused run uses an attempt that the worker states, and the job's `backoffMs` applies"(setup) {
    await refuseTwice(setup, await startJob(setup, { attempts: 2 }));
  },
  async "a refused run uses an attempt that the job states"(setup) {
    await setup.jobs.add("tea", { id: "a", attempts: 2, backoffMs: 0 });
    await setup.client.work({});
    await refuseTwice(setup, setup.client);
  },
  async "without `backoffMs`, the waits after refused runs span an hour"({ client, jobs, proxy, until }) {
    const delaysMs: number[] = [];
    proxy.rule = (forward, body) => {
      const delayMs = /"delayMs":(\d+)/.exec(body)?.[1];
      if (delayMs !== undefined && !delaysMs.includes(Number(delayMs))) delaysMs.push(Number(delayMs));
      return forward(body.replace(/"delayMs":\d+/, '"delayMs":0'));
    };
    await jobs.add("tea", { id: "a", attempts: 3 });
    await client.work({ attempts: 10 });
    for (const run of [0, 1, 2]) await client.end(run, "refuse");
    await until(async () => (await jobs.get("a"))?.state === "failed");
    deepEqual(
      delaysMs.map((ms) => Math.round(ms / 1_000)),
      [59, 3_541],
    );
  },
  async "a timeout uses an attempt, and is the reason of the failure"(setup) {
    await startJob(setup, { attempts: 1, attemptTimeoutMs: 300 });
    equal((await jobOnceIt(setup, "failed")).failure?.reason, "timeout");
  },
  async "a job runs and writes once, although replies to `take`, `save` and `finish` are lost"(setup) {
    const finish = onFirst("finish", loseReply);
    setup.proxy.rule = onFirst("take", loseReply, onFirst("save", loseReply, finish));
    const client = await startJob(setup);
    await client.save(0, "half");
    await client.end(0, "count");
    await jobOnceIt(setup, "done");
    await client.stop();
    await client.untilStopped();
    deepEqual([await setup.other.get(), await client.runCount(), finish.isUsed()], [2, 1, true]);
  },
  async "the next attempt starts with the saved progress"(setup) {
    const client = await startJob(setup);
    await client.save(0, { page: 2 });
    await client.end(0, "throw");
    deepEqual(await client.started(1), { id: "a", attempt: 2, progress: { page: 2 } });
  },
  async "a different worker takes over from one that is disconnected"(setup) {
    const { proxy, other } = setup;
    const client = await startJob(setup);
    proxy.rule = dropRequest;
    await other.work({});
    await other.started(0);
    await client.end(0, "count");
    proxy.rule = pass;
    await other.end(0, "count");
    await jobOnceIt(setup, "done");
    await client.stop();
    await client.untilStopped();
    equal(await other.get(), 1);
  },
  async "a graceful shutdown finishes the running job, and takes no other"(setup) {
    const client = await startJob(setup);
    await setup.jobs.add("rice", { id: "b" });
    await client.stop();
    await client.end(0, "return");
    await client.untilStopped();
    deepEqual([(await setup.jobs.get("a"))?.state, await client.runCount()], ["done", 1]);
  },
  async "a request that arrives after the shutdown takes no job"({ client, jobs, proxy, until }) {
    const copies: (() => Promise<unknown>)[] = [];
    proxy.rule = (forward, body) => {
      if (body.includes('"stop":false')) copies.push(forward);
      return forward(body.replace(/"waitMs":\d+/, '"waitMs":50'));
    };
    await client.work({});
    await until(() => copies.length > 3);
    await client.stop();
    await client.untilStopped();
    await jobs.add("tea", { id: "a" });
    await copies.at(-1)?.();
    equal((await jobs.get("a"))?.state, "waiting");
  },
  async "a worker stops if its token is wrong"({ connect }) {
    const client = connect({ token: "a-token-that-is-wrong" });
    await client.work({});
    await rejects(client.untilStopped(), { code: "not-allowed" });
  },
};

export const WORKERS: Scenarios = Object.assign({}, ...aborts, others);
