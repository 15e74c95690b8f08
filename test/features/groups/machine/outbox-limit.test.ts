// A queue that takes no deliveries holds up only what emits to it. Discarding messages stands in for a delivery.
import { deepEqual, doesNotReject, equal, ok, rejects } from "node:assert/strict";
import {
  type ApplyContext,
  defineClassMachine,
  defineMachine,
  defineQueue,
  deliverJobs,
  dropMessages,
  emit,
  type Group,
  setTimer,
} from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { NAMES, serviceOf } from "../outbox-kit.ts";

/** With its overhead, each message takes a little over a hundredth of the limit. */
const [VALUE, OUTBOX_BYTES_MAX] = ["x".repeat(745), 100_000];
const Mails = defineQueue<string>("mails", { maxBytes: 16_384, keepDoneMs: 0 });
const Payments = defineQueue<string>("payments", { keepDoneMs: 0 });
const FULL = { code: "group-full", outcome: "not-applied", message: /queue `mails`/ };

let onTimerCalls = 0;

function timerOf(queue?: typeof Mails) {
  return ({ fired }: { fired: string[] }, id: string, context: ApplyContext): void => {
    if (id.includes("bug")) throw new Error("a bug");
    fired.push(id);
    if (queue !== undefined && !id.includes("silent")) emit(context, queue, VALUE.repeat(id.includes("long") ? 20 : 1));
  };
}

const Orders = defineMachine("orders", {
  emits: [Mails, Payments],
  maxOutboxBytes: OUTBOX_BYTES_MAX,
  onTimer(id) {
    onTimerCalls++;
    return { [id.split("/")[0] as string]: id } as { expire: string };
  },
  state: () => ({ fired: [] as string[] }),
  commands: {
    set(_, ids: readonly string[], context: ApplyContext) {
      for (const id of ids) setTimer(context, id, context.timeMs + 100);
    },
    setNow: (_, id: string, context: ApplyContext) => setTimer(context, id, context.timeMs),
    pay: (_, __: null, context: ApplyContext) => emit(context, Payments, VALUE),
    mail: (_, __: null, context: ApplyContext) => emit(context, Mails, VALUE),
    remind: timerOf(Mails),
    warn: timerOf(Mails),
    renew: timerOf(Payments),
    expire: timerOf(),
  },
  queries: { fired: ({ fired }) => fired },
});
type Orders = Group<typeof Orders>;

const idsOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
const firedOn = async (orders: Orders, prefix: string) =>
  (await orders.query("fired")).result.filter((id) => id.startsWith(prefix));

/** Payments are delivered and run. Mails are left to the test. */
async function start(nodes: Nodes) {
  const orders = (await serviceOf(nodes, 1).deploy("ada", Orders)) as unknown as Orders;
  const jobs = nodes.network("ada").collections.join("jobs", { expect: 1 });
  deliverJobs(orders, jobs, Payments);
  jobs.collection(Payments).work(() => {}, { concurrency: 100 });
  await jobs.when.online();
  return { orders, jobs };
}

/** @returns how many mails were accepted */
async function fill(orders: Orders): Promise<number> {
  let count = 0;
  await rejects(async () => {
    for (; count < 1_000; count++) await orders.execute({ mail: null });
  }, FULL);
  return count;
}

async function expectOthersOnTime(nodes: Nodes, orders: Orders, label = ""): Promise<void> {
  const ids = [`expire/${label}`, `renew/${label}`];
  await doesNotReject(orders.executeMany([{ pay: null }, { set: ids }]));
  await nodes.sleep(300);
  deepEqual((await firedOn(orders, "")).filter((id) => ids.includes(id)).sort(), ids);
}

scenario("a full queue stops only the commands and timers that emit to it", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ remind: "by hand" });
  equal(await fill(orders), 99);
  await rejects(orders.executeMany([{ pay: null }, { mail: null }]), FULL);
  await doesNotReject(orders.execute({ set: idsOf("remind", 14) }));
  await expectOthersOnTime(nodes, orders);
  await expectProblem(nodes, "ada", "timers-late", /"remind\/13".* late, because its command emits to queue `mails`/);
  equal(await dropMessages(orders, Mails), 113);
  await expectResolved(nodes, "ada", "timers-late");
  deepEqual(await firedOn(orders, "remind"), idsOf("remind", 14));
  await doesNotReject(orders.execute({ mail: null }));
});

scenario("a command that has never emitted to a full queue does so only once", async (nodes) => {
  const { orders } = await start(nodes);
  await fill(orders);
  await orders.execute({ warn: "silent" });
  await orders.execute({ warn: "first" });
  await rejects(orders.execute({ warn: "second" }), FULL);
});

scenario("timers get a ninth of the deliveries of a queue that commands keep full", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  await fill(orders);
  await orders.execute({ set: idsOf("remind", 300) });
  await nodes.sleep(5_000);
  deepEqual(await firedOn(orders, "remind"), idsOf("remind", 13));
  deliverJobs(orders, jobs, Mails);
  let done = 0;
  const worker = jobs.collection(Mails).work(() => nodes.sleep(20).then(() => void done++));
  while (done < 240) await fill(orders).then(() => nodes.sleep(200));
  const { length } = await firedOn(orders, "remind");
  ok(length >= 3 * 13 && length <= 4 * 13, `${length} timers have fired`);
  await worker.close();
});

scenario("a burst of timers takes half of the limit, and leaves all of it to commands", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: idsOf("remind", 600) });
  await nodes.sleep(30_000);
  await expectOthersOnTime(nodes, orders);
  deepEqual([await fill(orders), await dropMessages(orders, Mails)], [100, 150]);
});

scenario("timers that suddenly emit much more fail no command", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: [...idsOf("remind/silent", 600), ...idsOf("remind/long", 600)] });
  await nodes.sleep(1_000);
  equal(await fill(orders), 100);
  const count = (await firedOn(orders, "remind/long")).length;
  ok(count > 10 && count <= 256, `${count} timers have fired`);
});

scenario("the timers of each command keep their order behind a slow queue, and commands take turns", async (nodes) => {
  const { orders, jobs } = await start(nodes);
  deliverJobs(orders, jobs, Mails);
  const worker = jobs.collection(Mails).work(() => nodes.sleep(100));
  const [reminders, warnings] = [idsOf("remind", 300), idsOf("warn", 10)];
  await orders.execute({ set: [...reminders.slice(0, 250), ...warnings] });
  for (const id of reminders.slice(250)) {
    await orders.executeMany([{ mail: null }, { set: [id] }]);
    await expectOthersOnTime(nodes, orders, id);
  }
  deepEqual(await firedOn(orders, "warn"), warnings);
  ok((await firedOn(orders, "remind")).length < 250);
  await nodes.sleep(30_000);
  deepEqual(await firedOn(orders, "remind"), reminders);
  await worker.close();
});

scenario("a timer that comes due when there is room again follows those that have waited", async (nodes) => {
  const { orders } = await start(nodes);
  const ids = [...idsOf("remind", 50), ...idsOf("remind/silent", 1_000)];
  await orders.execute({ set: ids });
  await nodes.sleep(1_000);
  await dropMessages(orders, Mails);
  await orders.execute({ setNow: "remind/last" });
  await nodes.sleep(1_000);
  deepEqual(await firedOn(orders, "remind"), [...ids, "remind/last"]);
});

scenario("a rebuild from a snapshot lets no timer fire for a full queue", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: idsOf("remind", 100) });
  await nodes.sleep(1_000);
  await orders.compact();
  await rejects(orders.execute({ expire: "bug" }), { code: "command-failed" });
  await expectOthersOnTime(nodes, orders);
  equal((await firedOn(orders, "remind")).length, 50);
});

scenario("timers that wait are not looked at again", async (nodes) => {
  const { orders } = await start(nodes);
  await orders.execute({ set: idsOf("remind", 10_000) });
  await expectOthersOnTime(nodes, orders, "first");
  const before = onTimerCalls;
  for (const label of idsOf("later", 5)) await expectOthersOnTime(nodes, orders, label);
  equal(onTimerCalls - before, 10);
});

scenario("timers that wait keep their order and their limit when one of them throws", async (nodes) => {
  const { orders } = await start(nodes);
  const ids = idsOf("remind", 200);
  await orders.execute({ set: [...ids.slice(0, 60), "remind/bug", ...ids.slice(60)] });
  for (const label of idsOf("round", 4)) {
    await nodes.sleep(5_000);
    await expectOthersOnTime(nodes, orders, label);
    equal(await dropMessages(orders, Mails), 50);
  }
  deepEqual(await firedOn(orders, "remind"), ids);
});

scenario("the limit holds after failovers, and a restart lets one timer more fire", async (nodes) => {
  const service = serviceOf(nodes, 3);
  await service.startAll(Orders);
  const ids = idsOf("remind", 200);
  const groups = [];
  for (const name of NAMES) groups.push((await service.deploy(name, Orders)) as unknown as Orders);
  await groups[0]?.execute({ set: ids });
  for (const [at, orders] of groups.entries()) {
    await orders.transferLeadership(nodes.network(NAMES[at] as string).peerId);
    await nodes.sleep(3_000);
    equal((await firedOn(orders, "remind")).length, 50);
  }
  for (const orders of groups) await orders.compact();
  let orders = groups[0] as Orders;
  for (const name of NAMES) orders = (await service.deploy(name, Orders)) as unknown as Orders;
  await expectOthersOnTime(nodes, orders);
  equal((await firedOn(orders, "remind")).length, 51);
  equal(await fill(orders), 100);
  for (let round = 0; round < 3; round++) await dropMessages(orders, Mails).then(() => nodes.sleep(1_000));
  deepEqual(await firedOn(orders, "remind"), ids);
});

for (const commands of [["mail", "note"], "unnamed"] as const)
  scenario(`a class's commands are told apart only if they are listed: ${commands}`, async (nodes) => {
    const create = () => ({
      apply: (command: string, context: ApplyContext) => void (command === "mail" && emit(context, Mails, VALUE)),
      query: () => 0,
    });
    const machine = defineClassMachine("any", create, { commands, emits: [Mails], maxOutboxBytes: 1_024 });
    const group = (await serviceOf(nodes, 1).deploy("ada", machine)) as unknown as Group<typeof machine>;
    await group.executeMany(["mail", "mail"]);
    await rejects(group.execute("mail"), FULL);
    await (commands === "unnamed" ? rejects(group.execute("note"), FULL) : doesNotReject(group.execute("note")));
  });
