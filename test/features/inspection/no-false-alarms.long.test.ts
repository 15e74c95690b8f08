// A service that uses leader work, streams, topics, jobs and schedules reports no symptom in its ordinary life.
import { deepEqual, ok } from "node:assert/strict";
import { defineStream, defineTopic } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { loggedSymptoms, type Member, NAMES, type Shop, startShop } from "./symptoms-kit.ts";

const Events = defineStream<string>("events");
const News = defineTopic<string>("news");

type Counts = Record<"leader" | "stream" | "topic" | "job" | "schedule", number>;

/** The work's calls have a timeout that an election exceeds, and jobs get one attempt, so that faults cause errors. */
function startWork({ network, orders, stock, mails }: Member, counts: Counts): void {
  const spawn = (task: () => Promise<unknown>): void => void task().catch(() => undefined);
  const repeat = async (task: () => Promise<unknown>, signal?: AbortSignal): Promise<void> => {
    for (;;) await Promise.all([task(), network.clock.sleep(1_000, { signal })]);
  };
  const write = () => stock.set("tea", "1", { timeoutMs: 300 });
  spawn(() =>
    orders.whileLeader(({ signal }) => repeat(() => write().then(() => counts.leader++), signal), { onError() {} }),
  );
  const producer = network.streams.produce(Events, { lagging: "wait", maxQueued: 4 });
  const topic = network.topics.open(News);
  spawn(() => repeat(() => Promise.all([producer.send("v"), topic.publish("all", "v")])));
  spawn(() => repeat(() => mails.add("mail").catch(() => undefined)));
  spawn(async () => {
    for await (const _ of network.streams.consume(Events, { maxQueued: 4 })) counts.stream++;
  });
  spawn(async () => {
    for await (const _ of await topic.subscribe("all")) counts.topic++;
  });
  mails.work(({ value }) => write().then(() => void counts[value === "mail" ? "job" : "schedule"]++), { attempts: 1 });
  mails.schedule("digest", 5_000, "digest");
}

const EVENTS: Record<string, (nodes: Nodes, restart: (name: string) => Promise<void>) => unknown> = {
  "a healthy service": () => undefined,
  async "a rolling deploy"(nodes, restart) {
    for (const name of NAMES) {
      await nodes.network(name).close();
      await nodes.sleep(15_000);
      await restart(name);
    }
  },
  "a leader that loses its power": (nodes) => nodes.kill("ada", { silent: true }),
};

for (const [what, happen] of Object.entries(EVENTS)) {
  scenario(`no kind of work has a symptom in ${what}`, async (nodes) => {
    const { ada, bob, cyd, start }: Shop = await startShop(nodes);
    const counts: Counts = { leader: 0, stream: 0, topic: 0, job: 0, schedule: 0 };
    for (const member of [ada, bob, cyd]) startWork(member, counts);
    await nodes.sleep(5_000);
    await happen(nodes, async (name) => {
      const member = await start(name);
      await member.network.when.ready();
      startWork(member, counts);
    });
    await nodes.sleep(60_000);
    const before = { ...counts };
    await nodes.sleep(15_000);
    for (const [kind, count] of Object.entries(counts)) ok(count > before[kind as keyof Counts], `${kind} still works`);
    deepEqual(loggedSymptoms(nodes), []);
  });
}
