// `onEnd` and `idempotencyKey` through crashes, outages, deploys, shutdowns and restores.
import { deepEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { it, mock } from "node:test";
import { z } from "zod";
import type { CollectionsRegistry } from "../../../../src/collections/index.ts";
import { JobReporter } from "../../../../src/collections/outbox/job-reporter.ts";
import * as mosaik from "../../../../src/index.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { simulate } from "../../../support/simulate.ts";
import { type Backups, backUpAll, collect } from "../../sqlite/backup-kit.ts";
import { loggersOf } from "../outbox-kit.ts";
import { appsOf, charge, type Ended, HOUR, KEEP_NO_DONE, onEnd, ordersOf, REPORTS } from "./on-end-kit.ts";

const OBSERVER = { leadership: "observer" } as const;

scenario("ends and retries wait while no member reports, whatever the queue keeps", async (nodes) => {
  const start = appsOf(nodes);
  const queue = { ...KEEP_NO_DONE, keepFailedCount: 1 };
  let isStrict = true;
  let app = await start("ada", { queue });
  app.charges.work(charge());
  await app.emit("declined", { id: "retried" });
  await app.emit("late", { delayMs: 10_000 });
  app = await start("ada", { queue, delivers: false });
  app.charges.work(charge(() => isStrict));
  isStrict = false;
  await app.charges.retry("retried");
  await expectProblem(nodes, "ada", "no-worker", new RegExp(`${REPORTS}.* call .deliverJobs. with .onEnd.`));
  const overview = (app.network.collections as CollectionsRegistry).overviewOf(app.jobs.id, 10);
  equal(overview?.queues?.[0]?.name, REPORTS);
  app = await start("ada", { queue });
  deepEqual([...(await app.ends(4_000))].sort(), ["declined: declined", "declined: paid", "late: paid"]);
  deepEqual([app.reports(), app.charges.counts.done], [0, 0]);
});

scenario("a failing `onEnd` or command is a problem that holds up no other end, until a deploy", async (nodes) => {
  const start = appsOf(nodes);
  const broken = (job: Ended) => (job.value === "throws" ? (JSON.parse("{") as never) : onEnd(job));
  let app = await start("ada", { queue: KEEP_NO_DONE, onEnd: broken });
  app.charges.work(charge());
  await app.emit("throws", { id: "first" });
  await expectProblem(
    nodes,
    "ada",
    "on-end-failed",
    /`orders` has not received the end of job `first` of `jobs\/charges`.*JSON/,
  );
  await app.emit("fine");
  deepEqual(await app.ends(130_000), ["fine: paid"]);
  ok(loggersOf(nodes, /will be retried/).length <= 7);
  app = await start("ada", { queue: KEEP_NO_DONE });
  await Promise.all([app.orders.when.online(), app.jobs.when.online()]);
  deepEqual(await app.ends(), ["fine: paid", "throws: paid"]);
  await expectResolved(nodes, "ada", "on-end-failed", 100);
});

scenario("a full group takes each job with its report, or neither", async (nodes) => {
  const { charges, orders, ends, reports } = await appsOf(nodes)("ada", { jobs: { maxBytes: 100_000 } });
  await orders.executeMany(Array.from({ length: 60 }, (_, at) => ({ charge: { value: `${at}`.padEnd(1_000) } })));
  await expectProblem(nodes, "ada", "outbox-stuck", /group-full/);
  ok(reports() > 0 && reports() < 60);
  equal(reports(), charges.counts.waiting);
  charges.work(charge());
  equal(new Set(await ends(20_000)).size, 60);
});

scenario("waiting reports write nothing to either log, and are not listed", async (nodes) => {
  const { network, orders, jobs, charges, emit, reports } = await appsOf(nodes, 1)("ada");
  const worker = charges.work(charge());
  await emit("declined", { id: "failed" });
  await emit("declined", { id: "retried" });
  await emit("later", HOUR);
  await worker.close();
  await charges.pause();
  await charges.retry("retried");
  await nodes.sleep(35_000);
  const positions = [orders.position, jobs.position];
  await nodes.sleep(120_000);
  deepEqual([orders.position, jobs.position, reports(), network.status().problems], [...positions, 3, []]);
  const collections = network.collections as CollectionsRegistry;
  const { count, listed, queues, queueCount } = collections.overviewOf(jobs.id, 10) ?? {};
  const names = ["charges", "mosaik:outbox", "mosaik:outbox:counts"];
  deepEqual([count, listed?.map(({ name }) => name), queueCount, queues?.length], [3, names, 1, 1]);
  const request = { collection: "", key: undefined, isCurrent: false, known: undefined };
  const content = await collections.read(jobs.id, request, new AbortController().signal);
  deepEqual([content?.size, content?.items.map(({ key }) => key).sort()], [3, names]);
});

scenario("`onEnd` gets values through the queue's codec, without its schema", async (nodes) => {
  const start = appsOf(nodes);
  const encode = (text: string): Uint8Array => Buffer.from(text);
  const codec = { name: "text", encode, decode: (bytes: Uint8Array) => Buffer.from(bytes).toString() };
  const older = { ...codec, decode: (): never => JSON.parse("{") as never };
  let app = await start("ada", { queue: { codec: older } });
  for (const id of ["é", "empty"]) await app.emit(id === "empty" ? "" : id, { id });
  await app.charges.clear();
  await expectProblem(nodes, "ada", "on-end-failed", /JSON/);
  app = await start("ada", { queue: { codec, schema: z.string().min(5) } });
  await Promise.all([app.orders.when.online(), app.jobs.when.online()]);
  deepEqual([...(await app.ends())].sort(), [": deleted", "é: deleted"]);
});

scenario(
  "an observer takes over the report of a member that dies with it, and reports a lost worker",
  async (nodes) => {
    const start = appsOf(nodes);
    const ada = await start("ada", { delivers: false });
    const dying = (job: Ended) => {
      nodes.kill("bob");
      return onEnd(job);
    };
    const bob = await start("bob", { orders: OBSERVER, jobs: OBSERVER, onEnd: dying });
    bob.charges.work((job) => (job.value === "hangs" ? new Promise(() => {}) : "paid"), { concurrency: 2 });
    await ada.emit("hangs", { attempts: 1 });
    await ada.emit("plain");
    deepEqual([await ada.ends(), nodes.has("bob")], [[], false]);
    await start("cyd", { orders: OBSERVER, jobs: OBSERVER });
    deepEqual([...(await ada.ends(20_000))].sort(), ["hangs: worker-lost", "plain: paid"]);
  },
);

scenario("reports wait quietly while the state machine's group is down, and do not delay a close", async (nodes) => {
  const start = appsOf(nodes);
  const startVoter = () => start("voter", { delivers: false, jobs: OBSERVER });
  const voter = await startVoter();
  let ada = await start("ada", { orders: OBSERVER });
  await voter.orders.executeMany(Array.from({ length: 20 }, (_, at) => ({ charge: { value: `${at}` } })));
  await nodes.until(() => ada.jobs.state === "online" && ada.charges.counts.waiting === 20);
  await voter.network.close();
  await nodes.sleep(10_000);
  ada.charges.work(charge(), { concurrency: 20 });
  const { position } = ada.jobs;
  const runs = mock.method(JobReporter.prototype, "run").mock;
  await nodes.sleep(61_000).finally(() => runs.restore());
  // Each report runs every six seconds. How many runs share a command depends on the seed.
  equal(runs.callCount(), 20 * 11);
  ok(ada.jobs.position - position < 2 * runs.callCount(), `${ada.jobs.position - position} commands`);
  deepEqual(
    ada.network.status().problems.filter(({ code }) => code === "on-end-failed"),
    [],
  );
  await nodes.within(100, (ada.delivery as mosaik.Handle).close());
  ada = await start("ada", { orders: OBSERVER });
  await nodes.sleep(2_000);
  await nodes.within(1_000, ada.network.close());
  ada = await start("ada", { orders: OBSERVER });
  await startVoter();
  const ends = await ada.ends(15_000);
  deepEqual([ends.length, new Set(ends).size, ada.reports()], [20, 20, 0]);
});

scenario("a command that gets no answer is sent again", async (nodes) => {
  const start = appsOf(nodes);
  const voter = await start("voter", { delivers: false, jobs: OBSERVER });
  let calls = 0;
  const cutOff = (job: Ended) => {
    if (calls++ === 0) nodes.cut(["ada"], ["voter"]);
    return onEnd(job);
  };
  const ada = await start("ada", { orders: OBSERVER, onEnd: cutOff });
  ada.charges.work(charge());
  await voter.emit("plain", { delayMs: 5_000 });
  deepEqual(await voter.ends(40_000), []);
  nodes.heal();
  deepEqual([[...new Set(await voter.ends(20_000))], ada.reports(), calls > 1], [["plain: paid"], 0, true]);
});

scenario("a member without the `write` role leaves the report to one that has it", async (nodes) => {
  const start = appsOf(nodes);
  const require = { write: { tags: "write" } };
  const ada = await start("ada", { node: { tags: ["write"] }, orders: { require } });
  await ada.emit("plain");
  await ada.delivery?.close();
  await start("reader", { orders: { ...OBSERVER, require }, jobs: OBSERVER });
  ada.charges.work(charge());
  await expectProblem(nodes, "reader", "on-end-failed", /not-allowed/);
  await nodes.sleep(60_000);
  mosaik.deliverJobs(ada.orders, ada.jobs, ordersOf(mosaik).Charges, { onEnd });
  deepEqual(await ada.ends(30_000), ["plain: paid"]);
});

it("a restore of `backup --all` loses no end, whenever the job ended", () =>
  simulate(
    async (sim) => {
      const start = async (name: string, from: Backups) => {
        const node = await sim.node(name, { bootstrap: [] });
        const { Charges, machine } = ordersOf(mosaik, { keepDoneMs: 0 });
        const orders = node.network.groups.join("orders", { machine, expect: 1, from: from["orders"] });
        const jobs = node.network.collections.join("jobs", { expect: 1, from: from["jobs"] });
        mosaik.deliverJobs(orders, jobs, Charges, { onEnd });
        const charges = jobs.collection(Charges);
        charges.work(charge(() => name === "first"));
        return { node, orders, charges };
      };
      asStorySim(sim).allowRivals();
      const first = await start("first", {});
      const delayed = ["jobs", "orders"].map((id) => ({ value: `after ${id}`, id, delayMs: 3_600_000 }));
      await first.orders.executeMany(
        [{ value: "before" }, { value: "declined", id: "failed" }, ...delayed].map((one) => ({ charge: one })),
      );
      await sim.sleep(2_000);
      const afterSave = (group: string) => first.charges.retry(group).then(() => sim.sleep(1_000));
      const { orders, charges } = await start("restored", await backUpAll(sim, first.node, { afterSave }));
      for (const id of ["jobs", "orders", "failed"]) await charges.retry(id);
      await sim.sleep(20_000);
      deepEqual([...(await orders.query("ends")).result].sort(), [
        // This job ended between the two backups, so it has run again.
        "after jobs: paid",
        "after jobs: paid",
        "after orders: paid",
        "before: paid",
        "declined: declined",
        "declined: paid",
      ]);
    },
    { seeds: 1 },
  ));

scenario("only a named effect keeps its key when its command is sent again after a restore", async (nodes) => {
  nodes.invariants.allowRivals();
  const start = appsOf(nodes);
  const run = async (name: string, from?: Uint8Array[]) => {
    const { orders, charges, emit } = await start(name, { node: { bootstrap: [] }, orders: { from } });
    const keys: string[] = [];
    charges.work(({ idempotencyKey }) => `${keys.push(idempotencyKey)}`);
    await orders.when.online();
    const backup = await collect(orders.export());
    for (const idempotencyKey of [undefined, "refund/7", "refund/8"]) await emit("7", { idempotencyKey });
    return { keys, backup };
  };
  const first = await run("first");
  const { keys } = await run("restored", first.backup);
  notEqual(keys[0], first.keys[0]);
  deepEqual([keys.slice(1), new Set(keys).size], [first.keys.slice(1), 3]);
  // Other systems store this value.
  equal(keys[1], "2da6291ac4904ee1d99e2f893989bd8b");
});

scenario("a full queue and a full outbox drain once a worker returns", async (nodes) => {
  const app = await appsOf(nodes)("ada", { queue: { maxBytes: 65_536 }, maxOutboxBytes: 16_384 });
  let count = 0;
  const fill = async (): Promise<never> => {
    for (; ; count++) await app.emit(`${count} `.padEnd(4_000, "x"));
  };
  await rejects(fill(), { code: "group-full" });
  app.charges.work(charge());
  equal((await app.ends(60_000)).length, count);
});
