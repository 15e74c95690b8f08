// No call of a stream waits forever: it continues when there is room, and ends when its handle closes.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { collect, isSettled, underSeeds, Words } from "./scenario-kit.ts";

/** More values than queues and links can hold together. */
const FLOOD = Array.from({ length: 300 }, (_, at) => `${at} ${"x".repeat(16 * 1_024)}`);

for (const where of ["the same node", "another node"]) {
  test(`a blocked producer delivers every value once its consumer on ${where} reads`, () =>
    underSeeds(async (sim) => {
      const ada = await sim.addNode("ada");
      const other = where === "the same node" ? ada : await sim.addNode("bob");
      const producer = ada.network.streams.produce(Words, { lagging: "wait", maxQueued: 16 });
      const consumer = other.network.streams.consume(Words, { maxQueued: 8 });
      await producer.when.subscribed();
      const sending = producer.sendMany(FLOOD);
      await sim.sleep(1_000);
      equal(await isSettled(sim, sending), false);
      const messages = collect(consumer);
      await sim.sleep(1_000);
      deepEqual(
        messages.map(({ value }) => Number.parseInt(value, 10)),
        [...FLOOD.keys()],
      );
    }));
}

test("a waiting `send` ends when its producer closes", () =>
  underSeeds(async (sim) => {
    const producer = (await sim.addNode("ada")).network.streams.produce(Words);
    const sending = producer.send("word").catch(({ code }) => code);
    void producer.close();
    equal(await Promise.race([sending, sim.sleep(10_000)]), "closed");
  }));

test("a waiting `receive` ends when its consumer closes", () =>
  underSeeds(async (sim) => {
    const consumer = (await sim.addNode("ada")).network.streams.consume(Words);
    const receiving = consumer.receive().catch(({ code }) => code);
    void consumer.close();
    equal(await Promise.race([receiving, sim.sleep(10_000)]), "closed");
  }));
