// Every way in which a queue grows has a limit, ended jobs can be limited and cleared, and a queue that fills up is reported.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import {
  type CollectionGroup,
  defineList,
  defineLocks,
  defineMap,
  defineQueue,
  type Queue,
  Rejection,
} from "../../../src/index.ts";
import { expectErrors, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { countsOf, local, outcomeOf, soon, times, voter } from "./setup.ts";

const SEEDS = [1];
const GROUP_BYTES = 256 * 1_024;
const QUEUE_BYTES = 32 * 1_024;
const LARGE = "x".repeat(6_000);

type Growing = Queue<string, string, string>;

function fail(): never {
  throw new Rejection("down");
}

function metric(nodes: Nodes, name: string): number {
  const line = nodes
    .network("ada")
    .metrics()
    .split("\n")
    .find((one) => one.startsWith(name));
  return Number(line?.split(" ").at(-1));
}

const addAll = (queue: Growing, count: number) => queue.addMany(times(count, (at) => ({ value: "v", id: `${at}` })));

/** Each would take more than the whole group. */
const WAYS: Record<string, (queue: Growing, group: CollectionGroup) => Promise<unknown>> = {
  async "failure details"(queue) {
    await addAll(queue, 90);
    queue.work(() => Promise.reject(new Error(LARGE)), { concurrency: 8, attempts: 1 });
  },
  async progress(queue) {
    await addAll(queue, 60);
    queue.work(({ save }) => save(LARGE).then(fail, fail), { concurrency: 8 });
  },
  async "results that a flow awaits"(queue) {
    await addAll(queue, 60);
    await queue.add("join", {
      after: times(60, (at) => ({ queue: "jobs", id: `${at}` })).slice(0, 50),
      delayMs: 3_600_000,
    });
    queue.work(({ id, finish }) => (Number(id) % 2 === 0 ? LARGE : finish(() => LARGE)), { concurrency: 8 });
  },
  async schedules(queue) {
    queue.work(fail);
    for (let at = 0; at < 60; at++) queue.schedule(`${at}`, 2_000, LARGE);
  },
  async "schedules without a worker"(queue) {
    for (let at = 0; at < 60; at++) queue.schedule(`${at}`, 2_000, LARGE);
  },
  async "a follower"(queue, group) {
    const list = group.collection(defineList<string>("list", { maxLength: 2 }));
    queue.follow(list);
    queue.work(fail);
    while (typeof (await outcomeOf(list.push(LARGE))) !== "string");
  },
};

for (const [way, grow] of Object.entries(WAYS)) {
  scenario(
    `a queue that grows by ${way} leaves room for maps and locks`,
    async (nodes) => {
      const group = await voter(nodes, "ada", { maxBytes: GROUP_BYTES });
      await grow(group.collection(defineQueue<string, string, string>("jobs")), group);
      await nodes.sleep(2_500);
      ok(metric(nodes, "mosaik_group_collections_bytes") > GROUP_BYTES * 0.7);
      await group.collection(defineMap<string, string>("sessions")).set("ada", "x".repeat(GROUP_BYTES / 20));
      await group.collection(defineLocks("locks")).run("key", () => {});
    },
    SEEDS,
  );
  // The list holds what the queue has not taken.
  if (way === "a follower") continue;
  scenario(
    `a queue that grows by ${way} stays within twice its maxBytes`,
    async (nodes) => {
      const group = await voter(nodes, "ada");
      await grow(group.collection(defineQueue<string, string, string>("jobs", { maxBytes: QUEUE_BYTES })), group);
      await nodes.sleep(2_500);
      // An empty queue counts only toward the group.
      const bytes = metric(nodes, "mosaik_group_collections_bytes") - 3_600;
      ok(bytes > QUEUE_BYTES && bytes <= 2 * QUEUE_BYTES, `${bytes}`);
    },
    SEEDS,
  );
}

local("a queue that failures have filled still drains, with progress and awaited results", async (shop) => {
  const queue = shop.collection(defineQueue<string, string, string>("jobs", { maxBytes: QUEUE_BYTES }));
  const runs = Promise.all(times(50, () => queue.run("v")));
  const worker = queue.work(
    async ({ attempt, save }) => {
      if (attempt === 1) throw new Error(LARGE);
      await save("half");
      return "r".repeat(2_000);
    },
    { concurrency: 50, attempts: 2, backoffMs: 1_000 },
  );
  await shop.advance(5_000);
  equal((await runs).length, 50);
  await worker.close();
});

scenario(
  "a small queue still runs its schedule in a group that maps have nearly filled",
  async (nodes) => {
    const group = await voter(nodes, "ada", { maxBytes: GROUP_BYTES });
    const queue = group.collection(defineQueue<string, void, string>("jobs"));
    await group.collection(defineMap<string, string>("map")).set("a", "x".repeat(GROUP_BYTES * 0.96));
    let runs = 0;
    queue.work(({ save }) => save("half").then(() => void runs++));
    queue.schedule("clean", 1_000, "v");
    await soon(nodes, () => runs === 3, 5_000);
  },
  SEEDS,
);

for (const [limit, maxBytes] of [
  ["its own limit", QUEUE_BYTES],
  ["the group's", undefined],
] as const) {
  scenario(
    `a queue that is full to ${limit} drains although the progress of all running jobs does not fit`,
    async (nodes) => {
      const group = await voter(nodes, "ada", { maxBytes: maxBytes === undefined ? 2 * QUEUE_BYTES : GROUP_BYTES });
      const queue = group.collection(defineQueue<string, void, string>("jobs", { maxBytes }));
      let left = 0;
      while ((await outcomeOf(queue.add("v"))) !== "group-full") left++;
      queue.work(
        async ({ save }) => {
          await save("p".repeat(700));
          await nodes.sleep(100);
          await save("p".repeat(1_800));
          left--;
        },
        { concurrency: 100, attempts: 1 },
      );
      await soon(nodes, () => left === 0, 240_000);
    },
    SEEDS,
  );
}

scenario(
  "many failing followers together leave room for maps and locks",
  async (nodes) => {
    const group = await voter(nodes, "ada", { maxBytes: 4 * GROUP_BYTES });
    const list = group.collection(defineList<string>("list"));
    for (let at = 0; at < 300; at++) await list.push("x".repeat(1_000));
    const queues = times(12, (at) => group.collection(defineQueue<string>(`jobs-${at}`)));
    for (const queue of queues) queue.work(fail, { concurrency: 50 });
    for (const queue of queues) {
      queue.follow(list);
      await nodes.sleep(300);
    }
    await group.collection(defineMap<string, string>("sessions")).set("ada", "x".repeat(GROUP_BYTES / 16));
    await group.collection(defineLocks("locks")).run("key", () => {});
  },
  SEEDS,
);

local("more schedules than a queue holds leave room for the jobs of those that fit", async (shop) => {
  const queue = shop.collection(defineQueue<string>("jobs", { maxBytes: 4_000 }));
  let runs = 0;
  queue.work(() => void runs++);
  await shop.advance(1);
  for (let at = 0; at < 40; at++) queue.schedule(`${at}`, 1_000, "v");
  await shop.advance(3_000);
  ok(runs > 0);
});

const idsOf = (queue: Pick<Queue<unknown>, "jobs">, state: "done" | "failed" | "cancelled" | "delayed") =>
  Array.from(queue.jobs(state), ({ id }) => id);

local("keepDoneCount and keepFailedCount keep the latest jobs, and those that a flow needs", async (shop) => {
  const queue = shop.collection(defineQueue<number>("jobs", { keepDoneCount: 2, keepFailedCount: 1 }));
  await queue.addMany(times(12, (value) => ({ value, id: `${value}` })));
  await queue.add(99, { id: "join", after: ["0", "1"].map((id) => ({ queue: "jobs", id })), delayMs: 60_000 });
  queue.work(({ value, finish }) => (value % 2 === 1 ? fail() : value % 4 === 0 ? finish(() => {}) : undefined));
  await shop.advance(1_000);
  deepEqual(
    [idsOf(queue, "done"), idsOf(queue, "failed")],
    [
      ["10", "8", "0"],
      ["11", "1"],
    ],
  );
  await queue.cancel("join");
  deepEqual([idsOf(queue, "done"), idsOf(queue, "cancelled"), idsOf(queue, "failed")], [["10"], ["join"], ["11"]]);
});

local("a deploy that lowers the counts drops the jobs beyond them, and `run` works with a count of 0", async (shop) => {
  const before = shop.collection(defineQueue<number, number>("jobs"));
  await before.addMany(times(2_500, (value) => ({ value })));
  const worker = before.work(fail, { concurrency: 500 });
  await shop.when.matches(() => before.counts.failed === 2_500);
  await worker.close();
  const after = shop.collection(defineQueue<number, number>("jobs", { keepDoneCount: 0, keepFailedCount: 3 }));
  after.work(({ value }) => value);
  await shop.advance(100);
  deepEqual(
    Array.from(after.jobs("failed"), ({ value }) => value),
    [2_499, 2_498, 2_497],
  );
  equal(await after.run(7), 7);
  deepEqual(countsOf(after), { failed: 3 });
  for (const keepDoneCount of [-1, 1.5, Number.NaN])
    throws(() => defineQueue("jobs", { keepDoneCount }), { code: "bad-option" });
});

local("clear with olderThanMs deletes only ended jobs, unless its state names others", async (shop) => {
  const queue = shop.collection(defineQueue<number>("jobs"));
  queue.work(({ value }) => (value === 1 ? undefined : fail()), { concurrency: 100 });
  await queue.addMany(times(300, (value) => ({ value })));
  await queue.add(0, { id: "fails-late", delayMs: 55_000 });
  await queue.add(0, { id: "old", delayMs: 600_000 });
  await shop.advance(60_000);
  await queue.add(0, { id: "new", delayMs: 600_000 });
  equal(await queue.clear({ state: "failed", olderThanMs: 30_000 }), 299);
  deepEqual(countsOf(queue), { delayed: 2, done: 1, failed: 1 });
  equal(await queue.clear({ olderThanMs: 30_000 }), 1);
  for (const unset of [{ olderThanMs: undefined }, { state: undefined }])
    await rejects(queue.clear(unset), { code: "bad-option", message: /is undefined, which would delete every job/ });
  equal(await queue.clear({ state: "delayed", olderThanMs: 30_000 }), 1);
  deepEqual([idsOf(queue, "delayed"), idsOf(queue, "failed")], [["new"], ["fails-late"]]);
  const clearing = queue.clear({ state: "failed", olderThanMs: 0 });
  await queue.pause();
  equal(await clearing, 1);
  await rejects(queue.clear({ olderThanMs: -1 }), { code: "bad-option" });
});

for (const options of [{}, { state: "waiting", olderThanMs: 0 }] as const) {
  scenario(`clear(${JSON.stringify(options)}) reports the jobs that it has deleted before it failed`, async (nodes) => {
    const group = await voter(nodes, "ada");
    const queue = group.collection(defineQueue<number>("jobs"));
    await queue.addMany(times(3_000, (value) => ({ value })));
    await nodes.sleep(10);
    const clearing = queue.clear(options).catch((error) => error);
    await group.when.matches(() => queue.counts.waiting < 3_000);
    await group.close();
    const { code, outcome, details } = await clearing;
    deepEqual([code, outcome], ["closed", "unknown"]);
    ok(details.applied > 0 && details.applied <= 3_000);
  });
}

scenario(
  "failed jobs are reported well before `add` fails, with the command that clears them",
  async (nodes) => {
    const group = await voter(nodes, "ada", { maxBytes: GROUP_BYTES });
    const queue = group.collection(defineQueue<string>("mail"));
    queue.work(fail);
    await queue.addMany(times(6, () => ({ value: LARGE })));
    await nodes.sleep(3_000);
    deepEqual(nodes.network("ada").status().problems, []);
    await queue.addMany(times(6, () => ({ value: LARGE })));
    await expectProblem(nodes, "ada", "failed-jobs", /`mosaik jobs delete shop\/mail --failed`/);
    const { ready, problems } = nodes.network("ada").status();
    deepEqual([ready, problems.length], [true, 1]);
    equal(metric(nodes, "mosaik_queue_problem"), 1);
    await queue.clear({ state: "failed" });
    await expectResolved(nodes, "ada", "failed-jobs");
  },
  SEEDS,
);

scenario(
  "a queue at its own maxBytes is reported, even without a worker",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(defineQueue<string>("mail", { maxBytes: QUEUE_BYTES }));
    while (typeof (await outcomeOf(queue.add("v"))) !== "string");
    await expectProblem(nodes, "ada", "queue-full", /queue `mail` of group `shop` .* 32768/);
    queue.work(() => {});
    await expectResolved(nodes, "ada", "queue-full");
  },
  SEEDS,
);

scenario(
  "a schedule whose `next` threw is reported until it is closed or opened again",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(defineQueue<string>("reports"));
    const open = () => {
      let calls = 0;
      return queue.schedule("sales", () => (++calls > 1 ? fail() : null), "v");
    };
    const broken = open();
    await expectProblem(nodes, "ada", "schedule-stopped", /schedule `sales` in queue `reports`/);
    await broken.close();
    await expectResolved(nodes, "ada", "schedule-stopped");
    open();
    await expectProblem(nodes, "ada", "schedule-stopped", /`next` threw/);
    queue.schedule("sales", 60_000, "v");
    await expectResolved(nodes, "ada", "schedule-stopped");
    expectErrors(nodes, ...times(2, () => "a schedule of `reports` has stopped"));
  },
  SEEDS,
);
