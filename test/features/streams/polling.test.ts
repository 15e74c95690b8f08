// `tryReceive` and `when.unsubscribed`, on whole nodes.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Consumer, defineStream, type Message } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { isSettled, SEEDS, Words, within } from "./scenario-kit.ts";

const Anything = defineStream("anything");

function drain<T>(consumer: Consumer<T>): Message<T>[] {
  const messages: Message<T>[] = [];
  for (let next = consumer.tryReceive(); next !== undefined; next = consumer.tryReceive()) messages.push(next);
  return messages;
}

describe("tryReceive", () => {
  it("distinguishes empty values from no value, and serves a waiting `receive` first", () =>
    simulate(async (sim) => {
      const { network } = await sim.node("ada");
      const consumer = network.streams.consume(Anything);
      equal(consumer.tryReceive(), undefined);
      const waiting = consumer.receive();
      await network.streams.produce(Anything).sendMany(["first", undefined, null]);
      await sim.sleep(100);
      deepEqual(
        drain(consumer).map(({ value, from }) => [value, from]),
        [undefined, null].map((value) => [value, network.peerId]),
      );
      equal(await waiting, "first");
    }, SEEDS));

  it("refills a full queue, and reports every dropped value", () =>
    simulate(async (sim) => {
      const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
      const producer = ada.network.streams.produce(Words, { lagging: "drop-oldest", maxQueued: 2 });
      const consumer = bob.network.streams.consume(Words, { maxQueued: 2 });
      for (let i = 0; i < 40; i++) await producer.send("x".repeat(64_000));
      const messages: Message<string>[] = [];
      for (let i = 0; i < 40; i++) {
        await sim.sleep(50);
        messages.push(...drain(consumer));
      }
      const missed = messages.reduce((sum, message) => sum + message.missed, 0);
      deepEqual([missed > 0, messages.length + missed], [true, 40]);
    }, SEEDS));

  it("throws once the consumer or its network is closed, so that a polling loop ends", () =>
    simulate(async (sim) => {
      const { network } = await sim.node("ada");
      const [one, other] = [network.streams.consume(Words), network.streams.consume(Words)];
      void one.close();
      throws(() => one.tryReceive(), { code: "closed" });
      await network.close();
      throws(() => other.tryReceive(), { code: "closed" });
    }, SEEDS));
});

describe("when.unsubscribed", () => {
  it("resolves when too few matching consumers remain, whatever `onlineWhen` is", () =>
    simulate(async (sim) => {
      const ada = await sim.node("ada");
      const { when } = ada.network.streams.produce(Words, { onlineWhen: { minimumOf: 0 } });
      equal(await isSettled(sim, when.unsubscribed()), true);
      const gpu = (await sim.node("bob", { tags: "gpu" })).network.streams.consume(Words);
      const other = (await sim.node("cyd")).network.streams.consume(Words);
      await when.subscribed({ minimumOf: 2 });

      const waits = [{ tags: "gpu" }, { minimumOf: 2 }, { maxRttMs: 5_000 }, {}].map((rule) => when.unsubscribed(rule));
      const settled = async (): Promise<boolean[]> => {
        await sim.sleep(1_000);
        return Promise.all(waits.map((wait) => isSettled(sim, wait)));
      };
      deepEqual(await settled(), [false, false, false, false]);
      await gpu.close();
      deepEqual(await settled(), [true, true, false, false]);
      await other.close();
      deepEqual(await settled(), [true, true, true, true]);
      await Promise.all(waits);
    }, SEEDS));

  it("works on a consumer, can be aborted, and resolves when the handle closes", () =>
    simulate(async (sim) => {
      const { streams } = (await sim.node("ada")).network;
      const [producer, one, other] = [streams.produce(Words), streams.consume(Words), streams.consume(Words)];
      await Promise.all([one.when.subscribed(), other.when.subscribed()]);
      await rejects(one.when.unsubscribed({ signal: AbortSignal.abort("stop") }), (reason) => reason === "stop");
      await rejects(one.when.unsubscribed({ minimumOf: -1 }), { code: "bad-option" });
      const [closed, left] = [one.when.unsubscribed(), other.when.unsubscribed()];
      await one.close();
      await within(1_000, sim, closed);
      equal(await isSettled(sim, left), false);
      await producer.close();
      await within(1_000, sim, left);
    }, SEEDS));
});
