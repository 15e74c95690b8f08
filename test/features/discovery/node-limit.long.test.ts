// The `maxRttMs` of a whole node.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { defineService, defineStream } from "../../../src/index.ts";
import { Counter, scenario } from "../../support/groups/nodes.ts";

const Words = defineStream<string>("words");
const Echo = defineService<string, string>("echo");
const NEAR = { maxRttMs: 20 };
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
  equal(nodes.log.filter(({ message }) => message.includes("exceeds the network's `maxRttMs`")).length, 1);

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
  await ada.update({ maxRttMs: Number.POSITIVE_INFINITY });
  equal((await nodes.within(100, found)).length, 1);
});

scenario("`update` changes the limit and the admission rule independently", async (nodes) => {
  nodes.slownessUs = SLOW_US;
  const ada = await nodes.start("ada", { require: { tags: "shop" }, tags: "shop" });
  await nodes.start("bob", { tags: "shop" });
  await nodes.start("eve");
  await ada.update(NEAR);
  await nodes.sleep(20_000);
  deepEqual([ada.status().peers, ada.discovery.peers()], [1, []]);
  await ada.update({ require: {} });
  await nodes.sleep(60_000);
  deepEqual([ada.status().peers, ada.discovery.peers()], [2, []]);
  for (const maxRttMs of [0, Number.NaN, "20" as never]) {
    await rejects(ada.update({ maxRttMs }), { details: { option: "maxRttMs" } });
    await rejects(nodes.start("cy", { maxRttMs }), { details: { option: "maxRttMs" } });
  }
});

scenario("a new limit applies without waiting for the next scheduled probe", async (nodes) => {
  nodes.slownessUs = SLOW_US;
  const ada = await nodes.start("ada", NEAR);
  await nodes.start("bob");
  await nodes.sleep(15_000);
  const peersWith = async (maxRttMs: number): Promise<number> => {
    await ada.update({ maxRttMs });
    return ada.discovery.peers().length;
  };
  deepEqual([await peersWith(10), await peersWith(25), await peersWith(1_000)], [0, 0, 1]);
  await nodes.sleep(1_000);
  equal(await peersWith(20), 1);
  await nodes.sleep(12_000);
  deepEqual(ada.discovery.peers(), []);
});

scenario("`no-server` names the limit, whether the client or the server has it", async (nodes) => {
  nodes.slownessUs = SLOW_US;
  const [ada, bob] = [await nodes.start("ada", NEAR), await nodes.start("bob")];
  const Other = defineService<string, string>("other");
  bob.services.serve(Echo, (text) => text);
  ada.services.serve(Other, (text) => text);
  const clients = [ada.services.connect(Echo), bob.services.connect(Other)];
  await nodes.sleep(15_000);
  for (const client of clients)
    await rejects(client.call("hi", { timeoutMs: 1_000 }), { code: "no-server", message: /network's `maxRttMs`/ });
});
