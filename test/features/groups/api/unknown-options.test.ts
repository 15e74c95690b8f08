import { equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { defineMap, defineQueue, defineService, defineStream } from "../../../../src/index.ts";
import { localCollections } from "../../../../src/testing/index.ts";
import { Counter, scenario } from "../../../support/groups/nodes.ts";
import { simulate } from "../../../support/simulate.ts";

/** The compiler accepts this for any options, as it does when an application passes one object to several calls. */
const ODD = { signal: undefined, colour: "red" } as { readonly signal?: undefined };
const Stock = defineMap<string, number>("stock");

async function expectEachRejected(calls: Readonly<Record<string, () => unknown>>): Promise<void> {
  for (const [method, call] of Object.entries(calls))
    await rejects(async () => call(), { code: "bad-option", message: /`colour` is unknown/ }, method);
}

scenario(
  "the methods of a group reject an unknown option, also when they are detached",
  async (nodes) => {
    const network = await nodes.start("ada");
    const group = network.groups.join("counter", { machine: Counter, expect: 1 });
    const { execute, executeMany, feed, feedMany, query, subscribe, watch, when, close } = group;
    await expectEachRejected({
      "group.when.online": () => when.online(ODD),
      "group.execute": () => execute({ add: 1 }, ODD),
      "group.executeMany": () => executeMany([{ add: 1 }], ODD),
      "group.feed": () => feed({ add: 1 }, ODD),
      "group.feedMany": () => feedMany([{ add: 1 }], ODD),
      "group.query": () => query("value", ODD),
      "group.when.reaches": () => when.reaches(1, ODD),
      "group.subscribe": () => subscribe("value", ODD),
      "group.watch": () => watch(ODD),
      "group.export": () => group.export(ODD),
      "group.whileLeader": () => group.whileLeader(() => {}, ODD),
      "group.compact": () => group.compact(ODD),
      join: () => network.groups.join("other", { expect: 1, tuning: { colour: "red" } as object }),
    });
    await rejects(execute({ add: 1 }, { signal: undefined, timeout: 1 } as object), /did you mean `timeoutMs`/);
    await rejects(execute({ add: 1 }, { colour: undefined } as object), /`colour` is unknown/);
    const both = { signal: new AbortController().signal, timeoutMs: 1 };
    await rejects(async () => watch(both), /`timeoutMs` is not supported by this call/);
    equal((await query("value")).result, 0);
    await expectEachRejected({ "group.close": () => close(ODD) });
    equal(await group.closed, undefined);
  },
  [1],
);

scenario(
  "streams reject an unknown option",
  async (nodes) => {
    const { streams } = await nodes.start("ada");
    const Prices = defineStream<number>("prices");
    const [producer, consumer] = [streams.produce(Prices), streams.consume(Prices)];
    await expectEachRejected({
      "producer.when.subscribed": () => producer.when.subscribed(ODD),
      "producer.when.online": () => producer.when.online(ODD),
      "producer.send": () => producer.send(1, ODD),
      "producer.sendMany": () => producer.sendMany([2], ODD),
      "consumer.receive": () => consumer.receive(ODD),
      "consumer.messages": () => consumer.messages(ODD),
      "consumer.close": () => consumer.close(ODD),
      "producer.close": () => producer.close(ODD),
    });
  },
  [1],
);

scenario(
  "services reject an unknown option",
  async (nodes) => {
    const { services } = await nodes.start("ada");
    const Echo = defineService<number, number>("echo");
    const [server, client] = [services.serve(Echo, (request) => request), services.connect(Echo)];
    await expectEachRejected({
      "client.when.online": () => client.when.online(ODD),
      "client.call": () => client.call(7, ODD),
      "client.when.offline": () => client.when.offline(ODD),
      "client.close": () => client.close(ODD),
      "server.close": () => server.close(ODD),
    });
  },
  [1],
);

scenario(
  "the network and its discovery reject an unknown option",
  async (nodes) => {
    const network = await nodes.start("ada");
    await expectEachRejected({
      "network.when.ready": () => network.when.ready(ODD),
      "clock.sleep": () => network.clock.sleep(1, ODD),
      "discovery.peers": () => network.discovery.peers({ colour: "red" } as object),
      "discovery.events": () => network.discovery.events(ODD),
      "discovery.when.found": () => network.discovery.when.found({ ...ODD, minimumOf: 0 }),
      "discovery.dial": () => network.discovery.dial([], ODD),
      "discovery.advertise": () => network.discovery.advertise({ addTags: "eu", colour: "red" } as object),
      "network.close": () => network.close(ODD),
    });
  },
  [1],
);

scenario(
  "a collection group rejects an unknown option, and its writes keep theirs",
  async (nodes) => {
    const shop = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
    await shop.when.online();
    const stock = shop.collection(Stock);
    const worker = shop.collection(defineQueue<number>("mail")).work(() => {});
    await stock.set("tea", 1, { ttlMs: 60_000, ifPosition: 0, signal: new AbortController().signal });
    await expectEachRejected({
      "worker.close": () => worker.close(ODD),
      "group.when.matches": () => shop.when.matches(() => true, ODD),
      "group.when.online": () => shop.when.online(ODD),
      "group.close": () => shop.close(ODD),
    });
  },
  [1],
);

test("the simulator and the stand-in for collections reject an unknown option", async () => {
  const odd = { colour: "red" } as object;
  await using local = localCollections();
  await expectEachRejected({
    "when.online": () => local.when.online(ODD),
    whileLeader: () => local.whileLeader(() => {}, ODD),
    simulate: () => simulate(async () => {}, odd),
  });
  await simulate(
    async (sim) => {
      const ada = await sim.node("ada");
      await expectEachRejected({
        cut: () => sim.cut(ada, [], odd),
        until: () => sim.until(() => true, { ...odd, withinMs: 1 }),
        restart: () => ada.restart(odd),
      });
    },
    { seeds: 1 },
  );
});
