import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { defineStream, defineTopic, Peer } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS, underSeeds } from "../streams/scenario-kit.ts";
import { collect, durationOf, linksOf, metricOf, Numbers, openOn, pairsOf } from "./kit.ts";

describe("a topic", () => {
  it("delivers the first message of a new channel, from a peer and from the node itself", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [atA, atB] = openOn(a, b);
      for (let round = 0; round < 5; round++) {
        const channel = `reply:${round}`;
        const got = collect(await atB.subscribe(channel));
        await atB.publish(channel, 1);
        await atA.publish(channel, 2);
        await sim.sleep(10);
        deepEqual(got, [
          { channel, value: 1, from: b.network.peerId, missed: 0 },
          { channel, value: 2, from: a.network.peerId, missed: 0 },
        ]);
      }
    }, SEEDS));

  it("sends a message once to each node that wants it, and to no other", () =>
    simulate(async (sim) => {
      const [a, b, c] = [await sim.node("a"), await sim.node("b"), await sim.node("c")];
      const [atA, atB, atC] = openOn(a, b, c);
      const selectors = ["room:7", "room:7", { prefix: "room:" }, { prefix: "" }];
      const got = (await Promise.all(selectors.map((selector) => atB.subscribe(selector)))).map(collect);
      await atC.subscribe("room:70");
      await (await atC.subscribe("room:7")).close();
      await (await atC.subscribe({ prefix: "r" })).close();
      await sim.sleep(10);
      for (const [value, channel] of ["room:7", "room:8", "room"].entries()) await atA.publish(channel, value);
      await sim.sleep(10);
      deepEqual(
        got.map((messages) => messages.map(({ channel }) => channel).join()),
        ["room:7", "room:7", "room:7,room:8", "room:7,room:8,room"],
      );
      equal(metricOf(a, "sent"), 3);
      deepEqual(
        [b, c].map((node) => metricOf(node, "received")),
        [3, 0],
      );
    }, SEEDS));

  it("makes a new node's first publish wait for the subscriptions of its peers, even if it closes right away", () =>
    simulate(async (sim) => {
      const [atA] = openOn(await sim.node("a"));
      const got = collect(await atA.subscribe("news"));
      for (const name of ["b", "c", "d"]) {
        const script = await sim.node(name);
        void openOn(script)[0].publish("news", 1);
        await script.network.close();
      }
      await sim.sleep(10);
      deepEqual(pairsOf(got), [
        [1, 0],
        [1, 0],
        [1, 0],
      ]);
    }, SEEDS));

  it("delivers the message of a script that blocks for seconds between opening the topic and publishing", () =>
    simulate(async (sim) => {
      const got = collect(await openOn(await sim.node("a"))[0].subscribe("news"));
      const script = await sim.node("script");
      const [topic] = openOn(script);
      script.pause();
      await sim.sleep(5_500);
      script.resume();
      await topic.publish("news", 1);
      await script.network.close();
      await sim.sleep(10);
      equal(got.length, 1);
    }, SEEDS));

  it("connects nodes that open it at the same moment, and leaves the other nodes alone", () =>
    simulate(async (sim) => {
      const [a, b, other] = [await sim.node("a"), await sim.node("b"), await sim.node("other")];
      other.network.streams.produce(defineStream("numbers"));
      await sim.sleep(2_000);
      const [atA, atB] = openOn(a, b);
      const got = collect(await atB.subscribe("news"));
      await atA.publish("news", 1);
      ok((await durationOf(b, () => atB.subscribe("more"))) < 10);
      await sim.sleep(1_000);
      deepEqual([pairsOf(got), linksOf(other)], [[[1, 0]], 0]);
    }, SEEDS));

  it("waits a second for a busy peer, only once, and reports its late confirmation as missed", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [atA, atB] = openOn(a, b);
      const early = collect(await atB.subscribe("early"));
      a.pause();
      const late: ReturnType<typeof collect<number>>[] = [];
      const subscribe = () => durationOf(b, async () => late.push(collect(await atB.subscribe(`late:${late.length}`))));
      deepEqual([await subscribe(), await subscribe()], [1_000, 0]);
      a.resume();
      await sim.sleep(100);
      await subscribe();
      for (const channel of ["early", "late:0", "late:0", "late:1", "late:2"]) await atA.publish(channel, 7);
      await sim.sleep(10);
      deepEqual([early, ...late].map(pairsOf), [
        [[7, 0]],
        [
          [7, 1],
          [7, 0],
        ],
        [[7, 1]],
        [[7, 0]],
      ]);
    }, SEEDS));

  it("publishes after a second if a known peer does not answer, and reports that to the peer", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const got = collect(await openOn(b)[0].subscribe("news"));
      await sim.sleep(1_000);
      sim.cut(a, b);
      const [atA] = openOn(a);
      const publish = (value: number) => durationOf(a, () => atA.publish("news", value));
      deepEqual([await publish(1), await publish(2)], [1_000, 0]);
      await sim.sleep(5_000);
      sim.heal();
      await sim.sleep(10_000);
      await publish(3);
      await sim.sleep(10);
      deepEqual([pairsOf(got), linksOf(a), linksOf(b)], [[[3, 1]], 1, 1]);
    }, SEEDS));

  it("reports a broken link with the peer's next message", () =>
    underSeeds(async (sim) => {
      const [a, b] = [await sim.addNode("a"), await sim.addNode("b")];
      const [atA, atB] = openOn(a, b);
      const got = collect(await atB.subscribe("news"));
      sim.breakConnections("reset", a, b);
      await sim.sleep(3_000);
      const later = collect(await atB.subscribe("later"));
      for (const channel of ["news", "news", "later"]) await atA.publish(channel, 1);
      await sim.sleep(10);
      deepEqual([got, later].map(pairsOf), [
        [
          [1, 1],
          [1, 0],
        ],
        [[1, 0]],
      ]);
    }));

  it("drops the oldest messages of a slow subscriber, which slows no other", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const [atA, atB] = openOn(a, b);
      const slow = await atB.subscribe("news", { maxQueued: 2 });
      const prompt = [collect(await atA.subscribe("news")), collect(await atB.subscribe("news"))];
      await atB.publish("news", -1);
      // The batches then reach `b` together.
      b.pause();
      const values = Array.from({ length: 3_000 }, (_, at) => at);
      ok((await durationOf(a, () => Promise.all(values.map((value) => atA.publish("news", value))))) < 10);
      await sim.sleep(100);
      b.resume();
      await sim.sleep(100);
      for (const messages of prompt)
        deepEqual(
          pairsOf(messages.filter(({ value }) => value >= 0)),
          values.map((value) => [value, 0]),
        );
      const got = collect(slow);
      await sim.sleep(0);
      deepEqual(pairsOf(got), [
        [2_998, 2_998],
        [2_999, 1],
      ]);
    }, SEEDS));

  it("counts for each channel what the queue for a blocked node has dropped", () =>
    simulate(
      async (sim) => {
        const [a, b] = [await sim.node("a"), await sim.node("b")];
        const Blobs = defineTopic<Uint8Array>("blobs");
        const [atA, atB] = [a.network.topics.open(Blobs), b.network.topics.open(Blobs)];
        const [large, quiet] = [collect(await atB.subscribe("large")), collect(await atB.subscribe("quiet"))];
        b.pause();
        const blob = new Uint8Array(2_000_000);
        for (let count = 0; count < 22; count++) await atA.publish("large", blob);
        await atA.publish("quiet", new Uint8Array(1));
        b.resume();
        await sim.until(() => quiet.length > 0, { withinMs: 5_000 });
        const missed = large.reduce((sum, message) => sum + message.missed, 0);
        ok(missed > 0);
        deepEqual([large.length + missed, quiet[0]?.missed], [22, 0]);
      },
      { seeds: 1 },
    ));

  it("connects two nodes of which only one can dial", () =>
    underSeeds(async (sim) => {
      const open = await sim.addNode("open");
      const hidden = [];
      // With several of them, one probably has a higher id than `open`.
      for (const name of ["a", "b", "c", "d"]) hidden.push(await sim.addNode(name, { advertise: "10.99.0.1:1" }));
      const got = collect(await openOn(open)[0].subscribe("news"));
      await sim.sleep(1_000);
      await Promise.all(openOn(...hidden).map((topic) => topic.publish("news", 1)));
      await sim.sleep(100);
      deepEqual([got.length, linksOf(open)], [4, 4]);
    }));

  it("exchanges nothing with a peer that its rule rejects, whichever node dials", () =>
    simulate(
      async (sim) => {
        const [a, b, c] = [await sim.node("a"), await sim.node("b", { tags: "web" }), await sim.node("c")];
        const topics = [a.network.topics.open(Numbers, { require: { tags: "web" } }), ...openOn(b, c)];
        const got = (await Promise.all(topics.map((topic) => topic.subscribe("news")))).map(collect);
        await sim.sleep(2_000);
        for (const [value, topic] of topics.entries()) await topic.publish("news", value);
        await sim.sleep(100);
        deepEqual(
          got.map((messages) => messages.map(({ value }) => value).sort()),
          [
            [0, 1],
            [0, 1, 2],
            [1, 2],
          ],
        );
      },
      { ...SEEDS, seeds: 3 },
    ));
});

describe("a new consumer of a stream", () => {
  it("waits up to a second for the producers that its node knows", () =>
    simulate(async (sim) => {
      const Bus = defineStream<string>("bus");
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const fromA = a.network.streams.produce(Bus, { onlineWhen: { minimumOf: 0 } });
      b.network.streams.produce(Bus);
      await b.network.discovery.when.found({ where: (peer) => Peer.produces(peer, Bus) });
      const consumer = b.network.streams.consume(Bus);
      ok((await durationOf(b, () => consumer.when.subscribed())) < 500);
      await fromA.send("first");
      await sim.sleep(10);
      equal(consumer.tryReceive()?.value, "first");

      a.pause();
      const { when } = b.network.streams.consume(Bus);
      equal(await durationOf(b, () => when.subscribed({ minimumOf: 1 })), 0);
      deepEqual([await durationOf(b, when.subscribed), await durationOf(b, when.subscribed)], [1_000, 0]);
    }, SEEDS));
});
