// `Peer.produces`, `Peer.serves` and `Peer.hasJoined` in rules, on whole nodes.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { defineService, defineStream, Peer, type PeerEvent } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const [Prices, News] = [defineStream("prices"), defineStream("news")];
const hasPrices = (peer: Peer): boolean => Peer.produces(peer, Prices);

scenario("the rules of discovery and streams follow what a peer produces", async (nodes) => {
  const [ada, bob, cyd] = [await nodes.start("ada"), await nodes.start("bob"), await nodes.start("cyd")];
  const events: PeerEvent["type"][] = [];
  void (async () => {
    for await (const { type } of ada.discovery.events({ where: hasPrices })) events.push(type);
  })();
  bob.streams.produce(News);
  cyd.streams.produce(News);
  const consumers = [
    ada.streams.consume(News, { require: { where: (peer) => Peer.produces(peer, "prices") } }),
    ada.streams.consume(News, { maxProducers: 1, prefer: (peer) => (hasPrices(peer) ? 100 : 1) }),
  ];
  for (const node of [bob, cyd]) {
    const prices = node.streams.produce(Prices);
    await nodes.sleep(15_000);
    const sources = consumers.map(({ producers }) => producers.map(({ peer }) => peer.id));
    deepEqual(sources, [[node.peerId], [node.peerId]]);
    await prices.close();
    await nodes.sleep(1_000);
  }
  deepEqual(events, ["joined", "left", "joined", "left"]);
});

scenario("opening a stream emits no `changed`, and `discovery.get` has the current answer", async (nodes) => {
  const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob")];
  await nodes.sleep(1_000);
  const events: PeerEvent[] = [];
  void (async () => {
    for await (const event of ada.discovery.events()) events.push(event);
  })();
  bob.streams.produce(Prices);
  await nodes.sleep(1_000);
  deepEqual([events, hasPrices(ada.discovery.get(bob.peerId)!)], [[], true]);
});

scenario("a server's rule follows what its callers serve", async (nodes) => {
  const [Echo, Callback] = [defineService<string, string>("echo"), defineService("callback")];
  const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob")];
  ada.services.serve(Echo, (text) => text, { require: { where: (peer) => Peer.serves(peer, Callback) } });
  const echo = bob.services.connect(Echo, { require: { where: (peer) => Peer.serves(peer, "echo") } });
  await rejects(echo.call("hello", { timeoutMs: 1_000 }), { code: "no-server" });
  const callback = bob.services.serve(Callback, () => {});
  equal(await echo.call("hello"), "hello");
  await callback.close();
  await nodes.within(1_000, echo.when.offline());
});

scenario("a group's rule follows which other groups a peer has joined", async (nodes) => {
  const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob")];
  const require = { where: (peer: Peer) => peer.id === ada.peerId || Peer.hasJoined(peer, "staff") };
  const shop = ada.groups.join("shop", { expect: 1, require });
  await shop.when.online();
  bob.groups.join("shop", { leadership: "observer" });
  const isAdmitted = async (): Promise<boolean> => {
    await nodes.sleep(10_000);
    return shop.members.some(({ id }) => id === bob.peerId);
  };
  equal(await isAdmitted(), false);
  const staff = bob.groups.join("staff", { expect: 1 });
  equal(await isAdmitted(), true);
  equal(Peer.hasJoined(bob.discovery.self, "shop"), false);
  await staff.close();
  equal(await isAdmitted(), false);
});

scenario("a peer is still plain data, and shows neither the name nor the id of a group", async (nodes) => {
  const ada = await nodes.start("ada");
  const before = ada.discovery.self;
  ada.groups.join("vault", { expect: 1, secret: "the secret of the vault" });
  await nodes.sleep(100);
  const peer = ada.discovery.self;
  deepEqual([Peer.hasJoined(before, "vault"), Peer.hasJoined(peer, "vault")], [false, true]);
  equal(Peer.produces(peer, "vault"), false);

  const built: Peer = { id: ada.peerId, addresses: ["10.0.0.1:7000"], tags: new Set(), attributes: {}, rttMs: 0 };
  deepEqual(peer, built);
  deepEqual(structuredClone(peer), built);
  equal(JSON.stringify(peer), JSON.stringify(built));
  throws(() => Peer.hasJoined({ ...peer }, "vault"), { code: "bad-option", message: /discovery\.get/ });
  throws(() => Peer.produces(undefined as never, "vault"), { code: "bad-option", message: /got undefined/ });
  throws(() => Peer.produces(peer, undefined as never), { code: "bad-option", details: { option: "stream" } });
});
