// Timers wait for deliveries only if the outbox is about to fill. Discarding messages stands in for a delivery.
import { deepEqual, doesNotReject, equal, ok, rejects } from "node:assert/strict";
import {
  type ApplyContext,
  defineMachine,
  defineQueue,
  deliverJobs,
  dropMessages,
  emit,
  type Group,
  setTimer,
} from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { serviceOf } from "../outbox-kit.ts";

/** With its overhead, each message takes about a thousandth of the outbox. */
const [VALUE, OUTBOX_BYTES_MAX] = ["x".repeat(740), 1_000_000];
const Mails = defineQueue<string>("mails", { maxBytes: 65_536, keepDoneMs: 0 });
const Letters = defineQueue<string>("letters", { maxBytes: 65_536, keepDoneMs: 0 });
const Payments = defineQueue<string>("payments", { keepDoneMs: 0 });

const Orders = defineMachine("orders", {
  emits: [Mails, Letters, Payments],
  maxOutboxBytes: OUTBOX_BYTES_MAX,
  onTimer: (id) => (id.startsWith("expire") ? { expire: id } : { fire: id }),
  state: () => ({ fired: [] as string[], lateMs: 0 }),
  commands: {
    set(_, ids: readonly string[], context: ApplyContext) {
      const atMs = Math.floor(context.timeMs) + 100;
      for (const id of ids) setTimer(context, `${id} ${atMs}`, atMs);
    },
    pay: (_, __: null, context: ApplyContext) => emit(context, Payments, VALUE),
    mail: (_, __: null, context: ApplyContext) => emit(context, Mails, VALUE),
    expire: (_, __: string) => {},
    fire(state, timer: string, context: ApplyContext) {
      const [id, atMs] = timer.split(" ") as [string, string];
      state.fired.push(id);
      state.lateMs = Math.max(state.lateMs, context.timeMs - Number(atMs));
      const value = id.startsWith("remind-at-length") ? VALUE.repeat(3) : VALUE;
      if (id.startsWith("remind-by-letter")) emit(context, Letters, value);
      if (id.startsWith("post")) emit(context, Letters, value);
      else if (!id.startsWith("timeout")) emit(context, id.startsWith("remind") ? Mails : Payments, value);
    },
  },
  queries: { fired: ({ fired }) => fired, lateMs: ({ lateMs }) => lateMs },
});
type Orders = Group<typeof Orders>;

const idsOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
const firedOn = async (orders: Orders) => (await orders.query("fired")).result;

/** Payments are delivered and run. Mails are left to the test. */
async function start(nodes: Nodes) {
  const orders = (await serviceOf(nodes, 1).deploy("ada", Orders)) as unknown as Orders;
  const jobs = nodes.network("ada").collections.join("jobs", { expect: 1 });
  deliverJobs(orders, jobs, Payments);
  jobs.collection(Payments).work(() => {}, { concurrency: 100 });
  await jobs.when.online();
  return { orders, jobs };
}

async function expectOnTime(orders: Orders, ids: readonly string[]): Promise<void> {
  deepEqual(await firedOn(orders), ids);
  const { result: lateMs } = await orders.query("lateMs");
  ok(lateMs < 2_000, `a timer was ${lateMs} ms late`);
}

for (const percent of [55, 80, 95])
  scenario(`an undelivered queue with ${percent}% of the outbox delays no timer by two seconds`, async (nodes) => {
    const { orders } = await start(nodes);
    const ids = idsOf("remind", 10 * percent);
    await orders.execute({ set: ids });
    for (const id of idsOf("timeout", 8)) {
      ids.push(id);
      await orders.executeMany([{ pay: null }, { set: [id] }]);
      await nodes.sleep(500);
    }
    await expectOnTime(orders, ids);
  });

scenario("a full queue with a slow worker delays no timer while the outbox has room", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  deliverJobs(orders, jobs, Mails);
  const worker = jobs.collection(Mails).work(() => nodes.sleep(300));
  const ids = [...idsOf("remind", 700), "timeout"];
  await orders.execute({ set: ids });
  await nodes.sleep(3_000);
  await expectOnTime(orders, ids);
  await worker.close();
});

scenario("the backlog of one queue does not slow a burst of timers for a different one", async (nodes) => {
  const { orders } = await start(nodes);
  const [reminders, renewals] = [idsOf("remind", 800), idsOf("renew", 1_000)];
  await orders.execute({ set: reminders });
  await nodes.sleep(15_000);
  await orders.execute({ set: renewals });
  for (let left = 200; left > 0; left--) await Promise.all([orders.execute({ pay: null }), nodes.sleep(10)]);
  await expectOnTime(orders, [...reminders, ...renewals]);
});

scenario("a queue that has used up the share of timers does not slow those for a different one", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  deliverJobs(orders, jobs, Mails);
  const worker = jobs.collection(Mails).work(() => nodes.sleep(300));
  await orders.execute({ set: ["remind"] });
  await nodes.sleep(1_000);
  await orders.executeMany(Array.from({ length: 850 }, () => ({ mail: null })));
  const ids = idsOf("renew", 1_000);
  await orders.execute({ set: ids });
  await nodes.sleep(3_000);
  await expectOnTime(orders, ["remind", ...ids]);
  await worker.close();
});

for (const jobMs of [2_000, 8_000])
  scenario(`timers keep to their share while a worker takes ${jobMs} ms for each job`, async (nodes) => {
    const { orders, jobs } = await start(nodes);
    deliverJobs(orders, jobs, Mails);
    const worker = jobs.collection(Mails).work(() => nodes.sleep(jobMs), { concurrency: 4 });
    await orders.execute({ set: idsOf("remind", 1_500) });
    await nodes.sleep(30_000);
    const count = await dropMessages(orders, Mails);
    ok(Math.abs(count - 750) < 10, `${count} messages were waiting`);
    await worker.close();
  });

for (const how of ["has lost its worker", "is paused"])
  scenario(`a full queue that ${how} delays no timer by two seconds`, async (nodes) => {
    const { orders, jobs } = await start(nodes);
    deliverJobs(orders, jobs, Mails);
    const worker = jobs.collection(Mails).work(() => {});
    await orders.execute({ mail: null });
    await nodes.sleep(1_000);
    await (how === "is paused" ? jobs.collection(Mails).pause() : worker.close());
    const ids = [...idsOf("remind", 950), "timeout"];
    await orders.execute({ set: ids });
    await nodes.sleep(3_000);
    await expectOnTime(orders, ids);
    await worker.close();
  });

scenario("timers that emit to two slow queues have one share for both", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  const workers = [Mails, Letters].map((queue) => {
    deliverJobs(orders, jobs, queue);
    return jobs.collection(queue).work(() => nodes.sleep(100));
  });
  await orders.execute({ set: idsOf("remind-by-letter", 1_500) });
  await nodes.sleep(10_000);
  const [mails, letters] = await Promise.all([dropMessages(orders, Mails), dropMessages(orders, Letters)]);
  ok(Math.abs(mails + letters - 750) < 10, `${mails} mails and ${letters} letters were waiting`);
  await Promise.all(workers.map((worker) => worker.close()));
});

scenario("a burst of timers counts what an earlier one has left for a different queue", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  const workers = [Mails, Letters].map((queue) => {
    deliverJobs(orders, jobs, queue);
    return jobs.collection(queue).work(() => nodes.sleep(500));
  });
  await orders.execute({ set: [...idsOf("remind", 600), ...idsOf("post", 900)] });
  await nodes.sleep(15_000);
  const [mails, letters] = await Promise.all([dropMessages(orders, Mails), dropMessages(orders, Letters)]);
  ok(Math.abs(mails + letters - 750) < 10, `${mails} mails and ${letters} letters were waiting`);
  await Promise.all(workers.map((worker) => worker.close()));
});

scenario("timers may use all deliveries of a crowded queue that commands leave to them", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  deliverJobs(orders, jobs, Mails);
  const worker = jobs.collection(Mails).work(() => nodes.sleep(500));
  await orders.executeMany(Array.from({ length: 950 }, () => ({ mail: null })));
  const ids = idsOf("remind", 20);
  for (const id of ids) await Promise.all([orders.execute({ set: [id] }), nodes.sleep(1_000)]);
  await nodes.sleep(1_000);
  await expectOnTime(orders, ids);
  await worker.close();
});

scenario("timers keep to their share if someone other than the leader delivers slowly", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: idsOf("remind", 2_000) });
  await nodes.sleep(1_000);
  await dropMessages(orders, Mails);
  await nodes.sleep(8_000);
  const count = await dropMessages(orders, Mails);
  ok(Math.abs(count - 750) < 10, `${count} messages were waiting`);
});

scenario("timers that emit nothing do not let the next ones that emit exceed their share", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: [...idsOf("remind", 700), ...idsOf("expire", 1_850), ...idsOf("reminder", 300)] });
  await nodes.sleep(1_000);
  const count = await dropMessages(orders, Mails);
  ok(Math.abs(count - 750) < 10, `${count} messages were waiting`);
});

scenario("a burst of timers leaves room for commands, even if its queue takes nothing", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: idsOf("remind", 6_000) });
  for (const pauseMs of [1_000, 1_000, 12_000, 1_000]) {
    await nodes.sleep(pauseMs);
    await doesNotReject(orders.execute({ pay: null }));
    const count = await dropMessages(orders, Mails);
    const expected = pauseMs === 1_000 ? 750 : 970;
    ok(Math.abs(count - expected) < 10, `${count} messages were waiting after ${pauseMs} ms`);
  }
  await nodes.sleep(500);
  await expectProblem(nodes, "ada", "timers-late", /late, because the outbox is nearly full/);
  await nodes.sleep(30_000);
  await doesNotReject(orders.execute({ pay: null }));
});

scenario("a burst of timers leaves room for commands, even if its messages become larger", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: [...idsOf("remind", 800), ...idsOf("remind-at-length", 300)] });
  await nodes.sleep(3_000);
  await doesNotReject(orders.execute({ pay: null }));
});

scenario("a burst of timers leaves room for commands that emit to the same slow queue", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  deliverJobs(orders, jobs, Mails);
  const worker = jobs.collection(Mails).work(() => nodes.sleep(2_000));
  await orders.execute({ set: idsOf("remind", 1_500) });
  await nodes.sleep(5_000);
  const firedCount = (await firedOn(orders)).length;
  for (let left = 60; left > 0; left--)
    await Promise.all([doesNotReject(orders.execute({ mail: null })), nodes.sleep(3_000)]);
  ok((await firedOn(orders)).length > firedCount + 10, "the timers have stopped");
  const count = await dropMessages(orders, Mails);
  ok(Math.abs(count - 750) < 10, `${count} messages were waiting`);
  await worker.close();
});

scenario("an outbox that commands have filled delays timers, which are not reported as late too", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: ["timeout"] });
  await orders.executeMany(idsOf("remind", 1_100).map((id) => ({ fire: `${id} 0` })));
  await rejects(orders.execute({ pay: null }), { code: "group-full" });
  await nodes.sleep(12_000);
  await expectProblem(nodes, "ada", "timers-delayed", /the outbox of group `shop` is full/);
  const { problems } = nodes.network("ada").status();
  equal(
    problems.find(({ code }) => code === "timers-late"),
    undefined,
  );
});
