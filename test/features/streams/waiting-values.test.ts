import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, it } from "node:test";
import { defineStream } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS, take, Words } from "./scenario-kit.ts";

interface Point {
  i: number;
}
const Points = defineStream<Point>("points");

describe("an object that a program fills again without awaiting `send`", () => {
  it("is sent as it was at each call, also those values that waited", () =>
    simulate(async (sim) => {
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      // A turn takes four values, so the others wait.
      const producer = a.network.streams.produce(Points, { lagging: "wait", maxQueued: 4 });
      const consumer = b.network.streams.consume(Points);
      const point = { i: 0 };
      const sends: Promise<void>[] = [];
      // These values wait for a consumer.
      for (; point.i < 3; point.i++) sends.push(producer.send(point));
      await Promise.all(sends.splice(0));
      for (; point.i < 20; point.i++) sends.push(producer.send(point));
      const many = producer.sendMany(refilled(point, 40));
      deepEqual(
        (await take(consumer, 40)).map(({ i }) => i),
        Array.from({ length: 40 }, (_, i) => i),
      );
      await Promise.all([...sends, many]);
    }, SEEDS));

  it("is compared with criteria, and handed back, as it was", () =>
    simulate(async (sim) => {
      const { network } = await sim.node("a");
      const Selective = defineStream<Point, Point, number>("selective", { matches: ({ i }, rest) => i % 2 === rest });
      const unwanted: [number, boolean][] = [];
      const undelivered = (value: Point): number => unwanted.push([value.i, value === own]);
      const options = { lagging: "wait", maxQueued: 1, undelivered } as const;
      const producer = network.streams.produce(Selective, options);
      const consumer = network.streams.consume(Selective, { criteria: 1 });
      const [point, own] = [{ i: 0 }, { i: 100 }];
      const sends: Promise<void>[] = [];
      for (; point.i < 6; point.i++) sends.push(producer.send(point));
      sends.push(producer.send(own));
      await Promise.all(sends);
      deepEqual(await take(consumer, 3), [{ i: 1 }, { i: 3 }, { i: 5 }]);
      // A value that did not change is the program's own object.
      deepEqual(unwanted, [
        [0, false],
        [2, false],
        [4, false],
        [100, true],
      ]);
    }, SEEDS));
});

it("a value that cannot be sent is rejected at the call, even without consumers", () =>
  simulate(async (sim) => {
    const { network } = await sim.node("a");
    const producer = network.streams.produce(defineStream("anything"));
    await rejects(
      producer.send(() => {}),
      { code: "not-encodable" },
    );
    await rejects(producer.send(new Uint8Array(5 << 20)), { code: "too-large" });
  }, SEEDS));

it("values that wait are bounded in bytes, whatever their number", () =>
  simulate(
    async (sim) => {
      const { network } = await sim.node("a");
      const producer = network.streams.produce(defineStream<Uint8Array>("large"));
      const bytes = new Uint8Array(4_000_000);
      let refused = 0;
      for (let i = 0; i < 40; i++)
        producer.send(bytes).catch((cause) => (refused += cause.code === "overloaded" ? 1 : 0));
      await sim.sleep(1);
      ok(refused >= 5 && refused < 10, `${refused} of 40 are refused`);
    },
    { seeds: 1 },
  ));

describe("a promise that a program does not look at", () => {
  it("rejects quietly when its handle closes, or its signal aborts; a caller that awaits it gets the reason", async () => {
    const unhandled: unknown[] = [];
    const note = (cause: unknown): number => unhandled.push(cause);
    process.on("unhandledRejection", note);
    try {
      await simulate(async (sim) => {
        const { network } = await sim.node("a");
        const [producer, consumer] = [network.streams.produce(Words), network.streams.consume(defineStream("others"))];
        const reason = new Error("enough");
        const controller = new AbortController();
        const { signal } = controller;
        const left = [
          producer.send("waits"),
          producer.send("waits", { signal }),
          producer.sendMany(["waits"]),
          producer.sendMany(never()),
          producer.when.online(),
          producer.when.subscribed({ minimumOf: 2, signal }),
          consumer.receive(),
          consumer.receive({ signal }),
          consumer.messages({ signal })[Symbol.asyncIterator]().next(),
          consumer.when.offline({ signal }),
        ];
        controller.abort(reason);
        await network.close();
        left.push(producer.send("late"), producer.sendMany(["late"]), producer.when.online(), consumer.receive());
        await sim.sleep(100);
        const reasons = await Promise.allSettled(left);
        const codes = reasons.map((one) => (one.status === "rejected" ? (one.reason.code ?? one.reason.message) : "-"));
        const [closed, enough] = ["closed", "enough"];
        deepEqual(codes.slice(0, 6), [closed, enough, closed, closed, closed, enough]);
        deepEqual(codes.slice(6), [closed, enough, enough, enough, closed, closed, closed, closed]);
      }, SEEDS);
      await new Promise((resolve) => setImmediate(resolve));
      deepEqual(unhandled, []);
    } finally {
      process.off("unhandledRejection", note);
    }
  });
});

it("one long-lived signal for many waits has one listener while they last, and none after them", () =>
  simulate(async (sim) => {
    const { network } = await sim.node("a");
    const [producer, consumer] = [network.streams.produce(Words), network.streams.consume(Words)];
    const { signal } = new AbortController();
    const listeners = (): number => getEventListeners(signal, "abort").length;
    for (let round = 0; round < 20; round++) {
      const waits = [
        producer.when.subscribed({ minimumOf: 1, signal }),
        consumer.receive({ signal }),
        consumer.messages({ signal, keepOpen: true })[Symbol.asyncIterator]().next(),
      ];
      equal(listeners(), 1);
      await producer.sendMany(["one", "two"], { signal });
      await Promise.all(waits);
    }
    await consumer.close({ signal });
    await network.close({ signal });
    equal(listeners(), 0);
  }, SEEDS));

function* refilled(point: Point, end: number): Iterable<Point> {
  for (; point.i < end; point.i++) yield point;
}

async function* never(): AsyncIterable<string> {
  await new Promise(() => {});
  yield "never";
}
