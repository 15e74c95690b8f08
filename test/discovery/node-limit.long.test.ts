// `require.maxRttMs` of a whole node.
import { deepEqual, equal } from "node:assert/strict";
import { defineService, defineStream } from "../../src/index.ts";
import { Counter, scenario } from "../groups/nodes.ts";

const Words = defineStream<string>("words");
const Echo = defineService<string, string>("echo");
const NEAR = { require: { maxRttMs: 20 } };
const SLOW_US = 30_000;

scenario("a node skips a peer that stays slow, ignores a spike, and takes the peer back", async (nodes) => {
  nodes.slownessUs = SLOW_US;
  const [ada, bob] = [await nodes.start("ada", NEAR), await nodes.start("bob")];
  const events: string[] = [];
  void (async () => {
    for await (const { type } of ada.discovery.events()) if (type !== "changed") events.push(type);
  })();
  const [producer, consumer] = [ada.streams.produce(Words), ada.streams.consume(Words)];
  bob.streams.produce(Words);
  bob.streams.consume(Words);
  bob.services.serve(Echo, (text) => text);
  const echo = ada.services.connect(Echo);
  const usesOfBob = (): number =>
    [
      ...ada.discovery.peers(),
      ...echo.servers,
      ...[...producer.consumers, ...consumer.producers].map(({ peer }) => peer),
    ].filter(({ id }) => id === bob.peerId).length;

  // The first two probes fall into this spike.
  await nodes.sleep(9_000);
  equal(usesOfBob(), 4);
  nodes.slownessUs = 0;
  await nodes.sleep(5_000);
  deepEqual([usesOfBob(), events], [4, ["joined"]]);

  nodes.slownessUs = SLOW_US;
  await nodes.sleep(60_000);
  deepEqual([usesOfBob(), ada.status().peers, ada.discovery.get(bob.peerId)?.id], [0, 1, bob.peerId]);
  equal(nodes.log.filter(({ message }) => message.includes("exceeds `require.maxRttMs`")).length, 1);

  nodes.slownessUs = 0;
  await nodes.sleep(90_000);
  deepEqual([usesOfBob(), events], [4, ["joined", "left", "joined"]]);
});

scenario("a group forms and writes among peers that are too far, and `update` lifts the limit", async (nodes) => {
  nodes.slownessUs = SLOW_US;
  const [ada, bob] = [await nodes.start("ada", NEAR), await nodes.start("bob", NEAR)];
  await nodes.sleep(15_000);
  deepEqual([ada.discovery.peers(), bob.discovery.peers()], [[], []]);
  const counter = ada.groups.join("counter", { machine: Counter, expect: 2 });
  bob.groups.join("counter", { machine: Counter, expect: 2 });
  equal((await counter.execute({ add: 1 })).result, 1);
  const found = ada.discovery.when.found();
  await ada.update({ require: {} });
  equal((await nodes.within(100, found)).length, 1);
});
