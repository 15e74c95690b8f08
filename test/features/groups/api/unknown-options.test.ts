import { deepEqual, equal, rejects } from "node:assert/strict";
import { defineMap, defineQueue, defineService, defineStream } from "../../../../src/index.ts";
import { Counter, type Nodes, scenario } from "../../../support/groups/nodes.ts";

/** The compiler accepts this for any options, as it does when an application passes one object to several calls. */
const ODD = { signal: undefined, colour: "red" } as { readonly signal?: undefined };
const Stock = defineMap<string, number>("stock");

/** Returns the warnings about ignored options since the last call. */
function takeWarnings(nodes: Nodes): readonly string[] {
  const lines = nodes.log
    .splice(0)
    .filter(({ level, message }) => level === "warn" && /ignores the option/.test(message));
  return lines.map(({ fields }) => `${fields["method"]} ${fields["option"]}`);
}

/** Makes each call twice, and expects one warning that names its method. */
async function expectOneWarningEach(nodes: Nodes, calls: Readonly<Record<string, () => unknown>>): Promise<void> {
  for (const [method, call] of Object.entries(calls)) {
    await call();
    await call();
    deepEqual(takeWarnings(nodes), [`${method} colour`]);
  }
}

scenario(
  "the methods of a group log an unknown option once, also when they are detached",
  async (nodes) => {
    const network = await nodes.start("ada");
    const group = network.groups.join("counter", { machine: Counter, expect: 1 });
    const { execute, executeMany, feed, feedMany, query, watch, when, close } = group;
    await expectOneWarningEach(nodes, {
      "group.when.online": () => when.online(ODD),
      "group.execute": () => execute({ add: 1 }, ODD),
      "group.executeMany": () => executeMany([{ add: 1 }], ODD),
      "group.feed": () => feed({ add: 1 }, ODD),
      "group.feedMany": () => feedMany([{ add: 1 }], ODD),
      "group.query": async () => equal((await query("value", ODD)).result, 8),
      "group.when.reaches": () => when.reaches(1, ODD),
      "group.watch": () => watch(ODD),
      "group.export": () => group.export(ODD),
      "group.close": () => close(ODD),
      join: () => network.groups.join("other", { expect: 1, tuning: { colour: "red" } as object }),
    });
  },
  [1],
);

scenario(
  "streams log an unknown option once",
  async (nodes) => {
    const { streams } = await nodes.start("ada");
    const Prices = defineStream<number>("prices");
    const [producer, consumer] = [streams.produce(Prices), streams.consume(Prices)];
    await rejects(producer.when.subscribed(ODD), { code: "bad-option" });
    await expectOneWarningEach(nodes, {
      "producer.when.online": () => producer.when.online(ODD),
      "producer.send": () => producer.send(1, ODD),
      "producer.sendMany": () => producer.sendMany([2], ODD),
      "consumer.receive": async () => equal(await consumer.receive(ODD), 1),
      "consumer.messages": () => consumer.messages(ODD),
      "consumer.close": () => consumer.close(ODD),
      "producer.close": () => producer.close(ODD),
    });
  },
  [1],
);

scenario(
  "services log an unknown option once",
  async (nodes) => {
    const { services } = await nodes.start("ada");
    const Echo = defineService<number, number>("echo");
    const [server, client] = [services.serve(Echo, (request) => request), services.connect(Echo)];
    await rejects(client.when.online(ODD), { code: "bad-option" });
    await expectOneWarningEach(nodes, {
      "client.call": async () => equal(await client.call(7, ODD), 7),
      "client.when.offline": () => rejects(client.when.offline({ ...ODD, signal: AbortSignal.abort() })),
      "client.close": () => client.close(ODD),
      "server.close": () => server.close(ODD),
    });
  },
  [1],
);

scenario(
  "the network and its discovery log an unknown option once",
  async (nodes) => {
    const network = await nodes.start("ada");
    await expectOneWarningEach(nodes, {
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
  "a collection group logs an unknown option, but not the options that its collections pass on",
  async (nodes) => {
    const shop = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
    await shop.when.online();
    const stock = shop.collection(Stock);
    const worker = shop.collection(defineQueue<number>("mail")).work(() => {});
    await stock.set("tea", 1, { ttlMs: 60_000, ifPosition: 0, signal: new AbortController().signal });
    deepEqual(takeWarnings(nodes), []);
    await expectOneWarningEach(nodes, {
      "worker.close": () => worker.close(ODD),
      "group.when.matches": () => shop.when.matches(() => true, ODD),
      "group.when.online": () => shop.when.online(ODD),
      "group.close": () => shop.close(ODD),
    });
  },
  [1],
);
