// The members of a group report a queue whose attempts all fail.
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { defineQueue, Rejection } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { startShop, statusCommand } from "../inspection/status-kit.ts";
import { Held, LEASE, observer, times, voter } from "./setup.ts";

const SEEDS = [1];
const Charges = defineQueue<string>("charges");
const RETRIES = { attempts: 100, backoffMs: 30_000 };

function fail(): never {
  throw new Error("401 for card 4242");
}

const warningsAbout = (nodes: Nodes, code: string) =>
  nodes.log.filter(({ level, fields }) => level === "warn" && fields["problem"] === code);

for (const ending of ["a success", "a pause", "deleting its jobs"] as const) {
  scenario(
    `a queue whose attempts all fail is reported by a member without a worker, until ${ending}`,
    async (nodes) => {
      const queue = (await voter(nodes, "ada")).collection(Charges);
      let isDown = true;
      (await observer(nodes, "bob")).collection(Charges).work(() => void (isDown && fail()));
      await nodes.sleep(1_000);
      const backoffMs = ending === "deleting its jobs" ? 3_600_000 : RETRIES.backoffMs;
      for (let count = 0; count < 5; count++) await queue.add("v", { ...RETRIES, backoffMs });
      await nodes.sleep(55_000);
      deepEqual(warningsAbout(nodes, "queue-failing"), []);
      await expectProblem(
        nodes,
        "ada",
        "queue-failing",
        /^(?!.*4242).*queue `charges` of group `shop`.*pause the queue/,
      );
      if (ending === "a success") isDown = false;
      else await (ending === "a pause" ? queue.pause() : queue.clear());
      await expectResolved(nodes, "ada", "queue-failing", ending === "deleting its jobs" ? 245_000 : 35_000);
    },
    SEEDS,
  );
}

scenario(
  "a queue whose jobs all fail permanently is reported once within two minutes, with its workers and reasons",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes);
    const [first, second] = [ada, bob].map(({ network }) =>
      network.collections.join("shop", { expect: 3 }).collection(Charges),
    );
    let isDown = true;
    for (const queue of [first, second])
      queue?.work(({ value }) => (!isDown ? undefined : value === "slow" ? nodes.sleep(2_000) : fail()), {
        attemptTimeoutMs: 1_000,
      });
    for (const value of ["card 4242", "slow", "card 4242", "slow", "card 4242"]) {
      await first?.add(value);
      await nodes.sleep(20_000);
    }
    const { json } = await statusCommand(nodes)();
    deepEqual(
      [json.verdict, json.problems.map(({ code, level }) => `${code} ${level}`)],
      ["well", ["queue-failing advisory"]],
    );
    match(
      json.problems[0]?.message ?? "",
      /`error` or `timeout`, in queue `charges` .* run on `ada` at \S+ `bob` at .*`mosaik jobs list shop\/charges`/,
    );
    deepEqual(json.problems[0]?.queue, "charges");
    doesNotMatch(JSON.stringify(json), /4242/);
    isDown = false;
    await first?.add("v");
    await expectResolved(nodes, "cyd", "queue-failing", 2_000);
  },
  SEEDS,
);

scenario(
  "results that cannot be stored are failures, although their jobs are not retried",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(defineQueue<string, string>("reports"));
    queue.work(() => "x".repeat(100_000));
    for (let left = 5; left > 0; left--) await Promise.all([queue.add("v"), nodes.sleep(25_000)]);
    await expectProblem(nodes, "ada", "queue-failing", /the reason `error`, in queue `reports`/);
  },
  SEEDS,
);

scenario(
  "rejections, a burst of failures that is over, and a bad job among good ones are not reported",
  async (nodes) => {
    const shop = await voter(nodes, "ada");
    const [rejecting, burst, mixed] = ["rejecting", "burst", "mixed"].map((name) =>
      shop.collection(defineQueue<string>(name)),
    );
    rejecting?.work(() => Promise.reject(new Rejection("declined")));
    burst?.work(({ value }) => void (value === "v" && fail()), { attempts: 1 });
    mixed?.work(({ value }) => void (value === "bad" && fail()));
    await burst?.addMany(times(10, () => ({ value: "v" })));
    await burst?.add("good", { delayMs: 45_000 });
    await mixed?.add("bad", RETRIES);
    for (let minute = 0; minute < 8; minute++) {
      await Promise.all([rejecting?.add("v"), mixed?.add("good")]);
      await nodes.sleep(60_000);
    }
    deepEqual(warningsAbout(nodes, "queue-failing"), []);
  },
  SEEDS,
);

for (const [what, count, options] of [
  ["200 jobs that have used up their default attempts", 200, {}],
  ["20 jobs with many attempts left", 20, { attempts: 15 }],
] as const) {
  scenario(
    `a batch of ${what} is reported within two minutes`,
    async (nodes) => {
      const queue = (await voter(nodes, "ada")).collection(Charges);
      queue.work(fail, options);
      await nodes.sleep(1_000);
      await queue.addMany(times(count, () => ({ value: "v" })));
      await expectProblem(nodes, "ada", "queue-failing", /queue `charges`/);
      deepEqual(queue.counts.failed, count === 200 ? count : 0);
    },
    SEEDS,
  );
}

scenario(
  "a failed batch stays reported until its jobs are deleted",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(Charges);
    queue.work(fail);
    await nodes.sleep(1_000);
    await queue.addMany(times(3, () => ({ value: "v" })));
    await nodes.sleep(500_000);
    await expectProblem(nodes, "ada", "queue-failing", /queue `charges`/);
    await queue.clear({ state: "failed" });
    await expectResolved(nodes, "ada", "queue-failing", 2_000);
  },
  SEEDS,
);

for (const [what, goodMs, badMs, concurrency] of [
  ["their retries outlast the good ones", 0, 0, 1],
  ["the good ones take minutes", 180_000, 0, 2],
  ["they first fail after the last good one", 1_000, 5_000, 6],
] as const) {
  scenario(
    `several bad jobs in a batch are not reported if ${what}`,
    async (nodes) => {
      const queue = (await voter(nodes, "ada")).collection(Charges);
      queue.work(({ value }) => (value === "bad" ? nodes.sleep(badMs).then(fail) : nodes.sleep(goodMs)), {
        concurrency,
      });
      await nodes.sleep(1_000);
      await queue.addMany(["bad", "bad", "bad", "bad", "bad", "good"].map((value) => ({ value })));
      await nodes.sleep(400_000);
      deepEqual([queue.counts.failed, queue.counts.done, warningsAbout(nodes, "queue-failing")], [5, 1, []]);
    },
    SEEDS,
  );
}

scenario(
  "a job that `finish` ends counts as a success",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(Charges);
    queue.work((job) => (job.value === "bad" ? fail() : job.finish(() => {})));
    await queue.add("bad", RETRIES);
    for (let minute = 0; minute < 8; minute++) await Promise.all([queue.add("good"), nodes.sleep(60_000)]);
    deepEqual([queue.counts.done, warningsAbout(nodes, "queue-failing")], [8, []]);
  },
  SEEDS,
);

const LONG_JOB_MS = 360_000;

for (const [retries, concurrency, backoffMs] of [
  ["run", 5, 1_000],
  ["wait for a busy worker", 1, 1_000],
  ["have a long backoff", 5, LONG_JOB_MS],
] as const) {
  scenario(
    `one crash of a worker is not reported while the retries ${retries}`,
    async (nodes) => {
      const queue = (await voter(nodes, "ada")).collection(Charges);
      const options = { ...LEASE, attemptTimeoutMs: 2 * LONG_JOB_MS };
      const work = () => nodes.sleep(LONG_JOB_MS);
      (await observer(nodes, "bob")).collection(Charges).work(work, { ...options, concurrency: 5 });
      for (let count = 0; count < 5; count++) await queue.add("v", { backoffMs });
      await nodes.sleep(2_000);
      nodes.kill("bob");
      queue.work(work, { ...options, concurrency });
      await nodes.sleep(LONG_JOB_MS - 10_000);
      deepEqual(
        (["running", "waiting", "delayed"] as const)
          .flatMap((state) => [...queue.jobs(state)])
          .map(({ failure }) => failure?.reason),
        times(5, () => "worker-lost"),
      );
      deepEqual(warningsAbout(nodes, "queue-failing"), []);
    },
    SEEDS,
  );
}

scenario(
  "long jobs are reported only once their retries fail too, and then while the next retries run",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(Charges);
    const held = new Held();
    const failRunning = async () => {
      for (const { reject } of held.all.splice(0)) reject(new Error("401"));
      await nodes.sleep(10_000);
    };
    queue.work(held.handler, { concurrency: 5, attemptTimeoutMs: 2 * LONG_JOB_MS, attempts: 100, backoffMs: 1_000 });
    await nodes.sleep(1_000);
    await queue.addMany(times(5, () => ({ value: "v" })));
    await nodes.sleep(1_000);
    await failRunning();
    await nodes.sleep(LONG_JOB_MS);
    deepEqual(warningsAbout(nodes, "queue-failing"), []);
    await failRunning();
    deepEqual(queue.counts.running, 5);
    await expectProblem(nodes, "ada", "queue-failing", /queue `charges`/);
  },
  SEEDS,
);
