// A new producer and the consumers that were already waiting for it.
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { defineStream, type Message } from "../../../src/index.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import { collect, underSeeds, within } from "./scenario-kit.ts";

const Numbers = defineStream<number, number, number>("numbers", { matches: (value, rest) => value % 3 === rest });
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
const seen = (messages: readonly Message<number>[]): unknown[] =>
  messages.flatMap(({ value, missed }) => (missed === 0 ? [value] : [`missed ${missed}`, value]));

/** Consumers on `near` connect to a producer on `source` immediately. Those with the rule `slow` connect after `admit`. */
async function fleet(sim: Simulation) {
  const [source, near, far] = [await sim.addNode("source"), await sim.addNode("near"), await sim.addNode("far")];
  const admit = async (): Promise<void> => {
    source.network.discovery.advertise({ addTags: ["chosen"] });
    await sim.sleep(1_000);
  };
  return { source: source.network.streams, near: near.network.streams, far: far.network.streams, farNode: far, admit };
}
const slow = { require: { tags: ["chosen"] } };

describe("the first values of a producer", () => {
  it("reach all waiting consumers, even if its node starts, sends and closes", () =>
    underSeeds(async (sim) => {
      const { source, near, far } = await fleet(sim);
      const all = [source, near, far, far].map((streams) => collect(streams.consume(Numbers)));
      await sim.sleep(1_000);
      for (const name of ["script", "script-with-consumer"]) {
        const { network } = await sim.addNode(name);
        if (name !== "script") network.streams.consume(Numbers);
        await network.streams.produce(Numbers).sendMany(upTo(5));
        await within(2_000, sim, network.close());
        await sim.sleep(100);
      }
      for (const messages of all) deepEqual(seen(messages), [...upTo(5), ...upTo(5)]);
    }));

  it("are filtered by criteria, and are `undelivered` only if no consumer comes for them", () =>
    underSeeds(async (sim) => {
      const { source, near, admit } = await fleet(sim);
      const all = [{ criteria: 0 }, { ...slow, criteria: 0 }, { ...slow, criteria: 1 }].map((options) =>
        collect(near.consume(Numbers, options)),
      );
      await sim.sleep(1_000);
      const undelivered: number[] = [];
      const producer = source.produce(Numbers, { undelivered: (value) => undelivered.push(value) });
      equal(producer.trySend(0), "offline");
      await producer.when.online();
      for (const value of upTo(3)) equal(producer.trySend(value), "queued");
      await admit();
      await producer.sendMany([3, 4, 5]);
      await sim.sleep(100);
      deepEqual([...all.map(seen), undelivered].map(String), ["0,3", "0,3", "1,4", "2,5"]);
    }));

  it("go neither to a consumer that opens later, nor twice to one that reconnects", () =>
    underSeeds(async (sim) => {
      const { source, near, far } = await fleet(sim);
      far.consume(Numbers, slow);
      const { network } = await sim.addNode("fickle");
      let isWanted = true;
      const again = collect(network.streams.consume(Numbers, { require: { where: () => isWanted } }));
      await sim.sleep(1_000);
      const producer = source.produce(Numbers);
      await producer.send(0);
      await sim.sleep(100);
      const later = collect(near.consume(Numbers));
      for (isWanted of [false, true]) {
        await network.update({});
        await sim.sleep(1_000);
        equal(producer.consumers.length, isWanted ? 2 : 1);
      }
      await producer.send(1);
      await sim.sleep(100);
      deepEqual([seen(later), seen(again)], [[1], [0, 1]]);
    }));

  it("count as missed for a consumer that takes too long, unless `onlineWhen` is set", async () => {
    for (const onlineWhen of [undefined, { minimumOf: 1 }])
      await underSeeds(async (sim) => {
        const { source, near, far, admit } = await fleet(sim);
        near.consume(Numbers, { criteria: 0 });
        const late = collect(far.consume(Numbers, slow));
        await sim.sleep(1_000);
        const producer = source.produce(Numbers, { onlineWhen });
        await producer.sendMany(upTo(3));
        await sim.sleep(6_000);
        await admit();
        await producer.send(3);
        await sim.sleep(100);
        deepEqual(seen(late), onlineWhen === undefined ? ["missed 3", 3] : [3]);
      });
  });

  it("are not owed to a consumer that had no slot for the producer", () =>
    underSeeds(async (sim) => {
      const { source, near, far } = await fleet(sim);
      const previous = near.produce(Numbers);
      const messages = collect(far.consume(Numbers, { maxProducers: 1 }));
      await sim.sleep(1_000);
      source.consume(Numbers);
      const producer = source.produce(Numbers);
      await producer.send(0);
      await sim.sleep(6_000);
      await previous.close();
      await producer.when.subscribed({ minimumOf: 2 });
      await producer.send(1);
      await sim.sleep(100);
      deepEqual(seen(messages), [1]);
    }));

  it("are bounded: the rest is missed, or waits with `lagging: wait`", async () => {
    const kept = LIMITS.streamSendsMax;
    for (const lagging of ["disconnect", "wait"] as const)
      await underSeeds(async (sim) => {
        const { source, near, far, admit } = await fleet(sim);
        near.consume(Numbers, { criteria: -1 });
        const late = collect(far.consume(Numbers, slow));
        await sim.sleep(1_000);
        const producer = source.produce(Numbers, { lagging });
        void producer.sendMany(upTo(kept + 1));
        await sim.sleep(1_000);
        await admit();
        await producer.send(-2);
        await sim.sleep(100);
        deepEqual(seen(late).slice(kept - 1), [kept - 1, lagging === "wait" ? kept : "missed 1", -2]);
      });
  });

  it("are copies, and may exceed `maxQueued`", () =>
    underSeeds(async (sim) => {
      const Blocks = defineStream<Uint8Array>("blocks");
      const { source, near, far, admit } = await fleet(sim);
      collect(near.consume(Blocks));
      const late = collect(far.consume(Blocks, slow));
      await sim.sleep(1_000);
      const producer = source.produce(Blocks, { maxQueued: 2 });
      const block = new Uint8Array(64_000);
      for (const value of upTo(30)) await producer.send(block.fill(value)).then(() => sim.sleep(20));
      void producer.when.subscribed({ minimumOf: 2 }).then(() => producer.send(block.fill(30)));
      await admit();
      deepEqual(
        late.map(({ value }) => value[0]),
        upTo(31),
      );
    }));

  it("are not delayed by a dead consumer, which delays `close` by at most five seconds", () =>
    underSeeds(async (sim) => {
      const { source, near, far, farNode } = await fleet(sim);
      const consumer = near.consume(Numbers);
      far.consume(Numbers);
      await sim.sleep(1_000);
      farNode.crash({ silent: true });
      const producer = source.produce(Numbers);
      await within(500, sim, Promise.all([producer.send(1), consumer.receive()]));
      await within(5_200, sim, producer.close());
    }));

  it("are not kept for a rejected or closed consumer, or on a node without peers", () =>
    underSeeds(async (sim) => {
      const { streams } = (await sim.addNode("alone")).network;
      streams.consume(Numbers);
      const sendAndClose = async (): Promise<void> => {
        const producer = streams.produce(Numbers, { maxConsumers: 1 });
        await producer.send(1);
        await producer.close();
      };
      await within(10, sim, sendAndClose());
      const { near, far } = await fleet(sim);
      near.consume(Numbers);
      const closed = far.consume(Numbers);
      await sim.sleep(2_000);
      await closed.close();
      await within(500, sim, sendAndClose());
    }));
});

describe("advertising consumers", () => {
  it("keeps the entry valid with more streams than it can list", () =>
    underSeeds(async (sim) => {
      const { source, near } = await fleet(sim);
      for (const index of upTo(LIMITS.entryStreamsMax + 1)) source.consume(defineStream(`in-${index}`));
      await sim.sleep(100);
      void source.produce(Numbers).send(1);
      equal(await within(1_000, sim, near.consume(Numbers).receive()), 1);
    }));

  it("slows down while consumers keep opening and closing", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = [await sim.addNode("ada"), await sim.addNode("bob")];
      await sim.sleep(1_000);
      // Each version of an entry is a new object.
      const versions = new Set<unknown>();
      for (const index of upTo(300)) {
        const consumer = ada.network.streams.consume(defineStream(`reply-${index}`));
        await sim.sleep(200);
        versions.add(bob.network.discovery.get(ada.peerId));
        await consumer.close();
      }
      ok(versions.size > 5 && versions.size <= 12, `${versions.size} versions in a minute`);
    }));
});
