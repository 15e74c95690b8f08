// A consumer or a subscriber that has stopped reading is reported, but a slow one is not.
import { deepEqual, doesNotMatch, match, ok } from "node:assert/strict";
import { defineStream, defineTopic, type Producer } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { NETWORK_SECRET, statusCommand } from "../inspection/status-kit.ts";
import { Words } from "./scenario-kit.ts";

const VALUE = "card 4242".padEnd(1_000);
const WAIT = { lagging: "wait", maxQueued: 16 } as const;

const start = (nodes: Nodes, nodeName: string) => nodes.start(nodeName, { nodeName, secret: NETWORK_SECRET });
const reports = (nodes: Nodes) => nodes.log.filter(({ fields }) => fields["problem"] === "consumer-stalled");

/** Sends more than the queues and the link can hold. */
async function flood(producer: Producer<string>): Promise<void> {
  for (let left = 3_000; left > 0; left--) await producer.send(VALUE);
}

async function repeat(nodes: Nodes, seconds: number, action: () => unknown): Promise<void> {
  for (let left = seconds; left > 0; left--) await Promise.all([action(), nodes.sleep(1_000)]);
}

scenario("a producer names the consumer that it waits for, and for how long", async (nodes) => {
  const [ada, bob, cyd] = [await start(nodes, "ada"), await start(nodes, "bob"), await start(nodes, "cyd")];
  const [stuck, reading] = [bob.streams.consume(Words, { maxQueued: 16 }), cyd.streams.consume(Words)];
  void (async () => {
    for await (const _ of reading);
  })();
  const sent = flood(ada.streams.produce(Words, { ...WAIT, onlineWhen: { minimumOf: 2 } }));
  await nodes.sleep(55_000);
  deepEqual(reports(nodes), []);
  await nodes.sleep(70_000);
  const { json } = await statusCommand(nodes)();
  const [waiting, unread, ...others] = json.problems.map(({ level, message }) => `${level} ${message}`).sort();
  deepEqual([json.verdict, ada.status().ready, others], ["well", true, []]);
  match(waiting ?? "", /^advisory ada: the producer of stream `words` has waited 2 min for the consumer on `bob`/);
  match(unread ?? "", /^advisory bob: values of stream `words` arrive on this node, but/);
  doesNotMatch(JSON.stringify(json), /4242/);
  match(ada.metrics(), /^mosaik_stream_blocked_seconds\{.*stream="words".*\} 12\d$/m);
  void (async () => {
    for await (const _ of stuck);
  })();
  await sent;
  for (const name of ["ada", "bob"]) await expectResolved(nodes, name, "consumer-stalled", 2_000);
  match(ada.metrics(), /^mosaik_stream_blocked_seconds\{.*\} 0$/m);
});

scenario("a slow consumer is not reported, although `send` waits, and neither is one that crashes", async (nodes) => {
  const [ada, bob] = [await start(nodes, "ada"), await start(nodes, "bob")];
  const consumer = bob.streams.consume(Words);
  const producer = ada.streams.produce(Words, WAIT);
  flood(producer).catch(() => undefined);
  await nodes.sleep(5_000);
  const before = producer.consumers[0]?.items;
  await repeat(nodes, 90, () => consumer.receive());
  ok(before !== undefined && producer.consumers[0]?.items === before, "the link took no value meanwhile");
  nodes.kill("bob", { silent: true });
  await nodes.sleep(70_000);
  deepEqual(reports(nodes), []);
});

scenario("a consumer that stops reading is reported with the default options, until it is closed", async (nodes) => {
  const { streams } = await start(nodes, "ada");
  const consumer = streams.consume(Words);
  streams.consume(defineStream("idle"));
  await streams.produce(Words).sendMany(Array.from({ length: 1_100 }, () => "v"));
  await expectProblem(nodes, "ada", "consumer-stalled", /^values of stream `words` [^\n]*$/);
  await consumer.close();
  await expectResolved(nodes, "ada", "consumer-stalled", 2_000);
});

scenario("a consumer whose schema rejects every value is reported, unlike one that rejects some", async (nodes) => {
  const [ada, bob] = [await start(nodes, "ada"), await start(nodes, "bob")];
  const validate = (value: unknown) => (value === 1 ? { value } : { issues: [{ message: "not 1" }] });
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  void (async () => {
    for await (const _ of bob.streams.consume(defineStream<unknown, unknown>("ones", { schema })));
  })();
  const producer = ada.streams.produce(defineStream("ones"));
  await repeat(nodes, 70, () => producer.sendMany([1, 2]));
  deepEqual(reports(nodes), []);
  await repeat(nodes, 65, () => producer.send(2));
  await expectProblem(nodes, "bob", "consumer-stalled", /`ones`.*schema/);
  await expectResolved(nodes, "bob", "consumer-stalled", 32_000);
});

scenario("a topic is reported only while none of a node's subscriptions reads", async (nodes) => {
  const topic = (await start(nodes, "ada")).topics.open(defineTopic<string>("chat"));
  await topic.subscribe("room", { maxQueued: 1 });
  const reading = await topic.subscribe("room");
  void (async () => {
    for await (const _ of reading);
  })();
  await repeat(nodes, 70, () => topic.publish("room", "hello"));
  deepEqual(reports(nodes), []);
  await reading.close();
  await repeat(nodes, 65, () => topic.publish("room", "hello"));
  await expectProblem(nodes, "ada", "consumer-stalled", /`topic:chat`/);
});
