// `onEnd` turns each end of an emitted job into a command.
import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import { reportQueueNameOf } from "../../../../src/collections/outbox/report-name.ts";
import { LIMITS } from "../../../../src/env/index.ts";
import * as mosaik from "../../../../src/index.ts";
import { localMachine } from "../../../../src/testing/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { loggersOf } from "../outbox-kit.ts";
import { appsOf, charge, type Ended, HOUR, KEEP_NO_DONE, onEnd, ordersOf, REPORTS } from "./on-end-kit.ts";

scenario("each kind of end is reported once, and leaves nothing behind", async (nodes) => {
  const seen: Ended[] = [];
  const { charges, emit, ends, reports, orders } = await appsOf(nodes)("ada", {
    queue: { keepDoneMs: 5_000, keepFailedMs: 5_000 },
    onEnd: (job) => (seen.push(job) && job.value === "ignored" ? undefined : onEnd(job)),
  });
  charges.work((job) => (job.value === "down" ? Promise.reject(new Error("the bank is down")) : charge()(job)));
  await emit("plain", { id: "first" });
  for (const value of ["declined", "ignored", "rejected"]) await emit(value);
  await emit("down", { attempts: 2, backoffMs: 10 });
  for (const id of ["cancelled", "deleted", "cleared"]) await emit(id, { id, ...HOUR });
  await emit("blocked", { after: [{ queue: "charges", id: "cleared" }], key: "k", priority: 3 });
  await charges.cancel("cancelled");
  await charges.delete("deleted");
  await charges.clear({ state: "delayed" });
  const expected = ["plain: paid", "declined: declined", "down: error", "cancelled: cancelled", "deleted: deleted"];
  deepEqual(await ends(10_000), [...expected, "cleared: deleted", "blocked: dependency-failed"]);
  deepEqual(seen[0], { id: "first", value: "plain", ok: true, result: "paid" });
  deepEqual([seen.length, reports(), Object.values(charges.counts).filter(Boolean)], [9, 0, []]);
  const rejections = nodes.log.filter(({ message }) => message === "the command of `onEnd` was rejected");
  deepEqual([rejections.length, rejections[0]?.fields["reason"]], [1, "unwanted"]);
  const { Charges } = ordersOf(mosaik);
  const deliver = (options: object) => () => mosaik.deliverJobs(orders, {} as never, Charges, options);
  throws(deliver({ onEnd: async () => {} }), /onEnd.* must be synchronous/);
  throws(deliver({ onEnded: onEnd }), /onEnded.* is unknown/);
});

scenario("a retried job is reported each time it ends, but deleting a reported one is no end", async (nodes) => {
  const { charges, emit, ends, reports } = await appsOf(nodes)("ada");
  const worker = charges.work(charge());
  for (const id of ["retried", "deleted"]) await emit("declined", { id });
  await charges.delete("deleted");
  await charges.retry("retried");
  deepEqual(await ends(), Array(3).fill("declined: declined"));
  await worker.close();
  await charges.retry("retried");
  await nodes.sleep(1_000);
  await charges.delete("retried");
  deepEqual([(await ends()).slice(3), reports()], [["declined: deleted"], 0]);
});

scenario("a reused or replaced id is reported with its latest value", async (nodes) => {
  const { charges, emit, ends, reports } = await appsOf(nodes)("ada", { queue: KEEP_NO_DONE });
  charges.work(async (job) => (job.value === "slow" ? nodes.sleep(3_000).then(() => "paid") : charge()(job)));
  const id = "order";
  await emit("declined", { id });
  await emit("second", { id, ...HOUR });
  await emit("duplicate", { id });
  await charges.delete(id);
  await nodes.sleep(1_000);
  await emit("third", { id, ...HOUR });
  await emit("fourth", { id, replace: true, ...HOUR });
  await charges.delete(id);
  await nodes.sleep(1_000);
  await emit("slow", { id });
  await emit("successor", { id, replace: true, delayMs: 2_000 });
  deepEqual(await ends(), ["declined: declined", "second: deleted", "fourth: deleted", "successor: paid"]);
  deepEqual([reports(), loggersOf(nodes, /added no job/)], [0, []]);
});

scenario("the command of an end can reuse the id while its report is running", async (nodes) => {
  const Steps = mosaik.defineQueue<number>("steps", KEEP_NO_DONE);
  const machine = mosaik.defineMachine("steps", {
    emits: [Steps],
    state: () => ({ next: 0 }),
    commands: {
      step(state, step: number, context) {
        if (step === state.next && state.next++ < 20) mosaik.emit(context, Steps, step, { id: "only" });
      },
    },
    queries: { next: ({ next }) => next },
  });
  const network = await nodes.start("ada");
  const steps = network.groups.join("steps", { machine, expect: 1 });
  const jobs = network.collections.join("jobs", { expect: 1 });
  mosaik.deliverJobs(steps, jobs, Steps, { onEnd: ({ value }) => ({ step: value + 1 }) });
  jobs.collection(Steps).work(() => {});
  await steps.execute({ step: 0 });
  await nodes.sleep(3_000);
  equal((await steps.query("next")).result, 21);
});

scenario("the queue's counts still limit failed and cancelled jobs, once they are reported", async (nodes) => {
  const queue = { keepFailedCount: 2, keepDoneCount: 0 };
  const { charges, orders, emit, ends, reports } = await appsOf(nodes)("ada", { queue });
  charges.work(charge(), { concurrency: 10 });
  await orders.executeMany(Array.from({ length: 10 }, (_, at) => ({ charge: { value: "declined", id: `${at}` } })));
  await emit("cancelled", { id: "cancelled", ...HOUR });
  await charges.cancel("cancelled");
  equal((await ends()).length, 11);
  deepEqual([[...charges.jobs("failed")].map(({ id }) => id), charges.counts.cancelled, reports()], [["9", "8"], 0, 2]);
});

scenario("the problem of a command that throws ends when the report gets through", async (nodes) => {
  let prefix = "bug in ";
  const mapped = (job: Ended) => ({ ended: prefix + onEnd(job).ended });
  const { charges, emit, ends } = await appsOf(nodes)("ada", { onEnd: mapped });
  charges.work(charge());
  await emit("declined");
  await expectProblem(nodes, "ada", "on-end-failed", /a bug/);
  prefix = "";
  await expectResolved(nodes, "ada", "on-end-failed");
  deepEqual(await ends(), ["declined: declined"]);
});

scenario("the largest messages are delivered with their reports", async (nodes) => {
  const lengths: number[] = [];
  const { charges, orders, ends } = await appsOf(nodes)("ada", {
    onEnd: ({ value }) => void lengths.push(value.length),
  });
  const sizes = [250_000, 480_000, LIMITS.outboxMessageBytesMax - 7];
  await orders.executeMany(sizes.map((size) => ({ charge: { value: "x".repeat(size) } })));
  await nodes.sleep(2_000);
  equal(await charges.clear(), 3);
  await ends();
  deepEqual(lengths.sort(), sizes);
});

scenario("groups with long names get a short and distinct queue of reports", async (nodes) => {
  const [name, queueName] = ["g".repeat(LIMITS.nameBytesMax), "q".repeat(LIMITS.nameBytesMax)];
  const Long = mosaik.defineQueue<null>(queueName);
  const machine = mosaik.defineMachine("long", {
    emits: [Long],
    state: () => ({}),
    commands: { start: (_, __: null, context) => mosaik.emit(context, Long, null) },
  });
  const network = await nodes.start("ada");
  const group = network.groups.join(name, { machine, expect: 1 });
  const jobs = network.collections.join("jobs", { expect: 1 });
  const ended = new Promise((resolve) =>
    mosaik.deliverJobs(group, jobs, Long, { onEnd: ({ ok }) => void resolve(ok) }),
  );
  jobs.collection(Long).work(() => {});
  await group.execute({ start: null });
  equal(await nodes.within(2_000, ended), true);
  // Stored reports are found by these names.
  const names = [reportQueueNameOf("orders", "charges"), reportQueueNameOf("a:b", "c"), reportQueueNameOf("a", "b:c")];
  deepEqual(names, [REPORTS, "mosaik:reports:358764dfbc5efad2", "mosaik:reports:a:b:c"]);
});

scenario("the relay warns once if a running job swallows a message with its id", async (nodes) => {
  const { charges, emit } = await appsOf(nodes)("ada", { onEnd: undefined });
  for (let count = 0; count < 2; count++) await emit("waiting", { id: "order" });
  charges.work(() => nodes.sleep(7_000).then(() => "paid"));
  await emit("replacement", { id: "order", replace: true });
  deepEqual(loggersOf(nodes, /added no job/), []);
  for (let count = 0; count < 2; count++) await emit("swallowed", { id: "order" });
  const [warning, ...more] = nodes.log.filter(({ message }) => /added no job/.test(message));
  match(warning?.message ?? "", /queue `charges`.* `replace: true`/);
  deepEqual([warning?.level, warning?.fields["id"], more], ["warn", "order", []]);
});

it("`emit` validates `idempotencyKey`, and `localMachine` shows it", async () => {
  const { Charges, machine } = ordersOf(mosaik);
  const orders = localMachine(machine);
  for (const idempotencyKey of ["", 7, null, "x".repeat(1_025), "\ud800"] as string[])
    await rejects(async () => orders.execute({ charge: { value: "7", idempotencyKey } }), /idempotencyKey|Unicode/);
  for (const idempotencyKey of ["refund/7", undefined]) orders.execute({ charge: { value: "7", idempotencyKey } });
  deepEqual(orders.emitted(Charges), [{ value: "7", idempotencyKey: "refund/7" }, { value: "7" }]);
  equal(orders.emitted(Charges)[0]?.idempotencyKey, "refund/7");
});

scenario("a message that `dropMessages` discards is never reported, but one in flight is", async (nodes) => {
  const start = appsOf(nodes);
  const observer = { leadership: "observer" } as const;
  const store = await start("store", { delivers: false, orders: observer });
  const ada = await start("ada", { delivers: false, jobs: observer });
  const { Charges } = ordersOf(mosaik);
  store.charges.work(charge());
  await ada.emit("in flight");
  // The relay reads the first message, and cannot reach the queue's group.
  nodes.cut(["ada"], ["store"]);
  mosaik.deliverJobs(ada.orders, ada.jobs, Charges, { onEnd });
  await nodes.sleep(100);
  await ada.orders.execute({ charge: { value: "discarded" } });
  deepEqual([await mosaik.dropMessages(ada.orders, Charges), store.charges.counts.done], [2, 0]);
  nodes.heal();
  await ada.emit("later");
  deepEqual(
    [await ada.ends(20_000), ada.reports(), store.charges.counts.done],
    [["in flight: paid", "later: paid"], 0, 2],
  );
});
