import { deepEqual, equal, ok } from "node:assert/strict";
import { type Consumer, defineStream, type Message, type Producer } from "../../../src/index.ts";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import { story } from "./story.ts";

/**
 * `place` counts the parcels of one producer, from 1. It equals the `sequence` of the message, since a producer sends nothing before its consumers
 * have come.
 */
interface Parcel {
  readonly place: number;
  readonly pad: string;
}
const Parcels = defineStream<Parcel>("parcels");
const POLICIES = ["disconnect", "drop-oldest", "drop-newest", "wait"] as const;

/** The program of a producer. It numbers the parcels that it sends. */
class Shop {
  readonly producer: Producer<Parcel>;
  sent = 0;

  constructor(producer: Producer<Parcel>) {
    this.producer = producer;
  }

  async send(count: number, padChars = 10): Promise<void> {
    for (let i = 0; i < count; i++) await this.producer.send({ place: ++this.sent, pad: "x".repeat(padChars) });
  }
}

/** The program of a consumer. It checks that each gap is reported with its exact size. */
class Reader {
  readonly #messages: AsyncIterator<Message<Parcel>>;
  #last: number;
  received = 0;
  missed = 0;

  /** @param after - the last parcel that was sent before the consumer came */
  constructor(consumer: Consumer<Parcel>, after = 0) {
    this.#messages = consumer.messages()[Symbol.asyncIterator]();
    this.#last = after;
  }

  /** Reads until this parcel comes. All parcels between two received ones must be reported as missed, and no others. */
  async readTo(place: number): Promise<void> {
    while (this.#last < place) {
      const { value: message } = await this.#messages.next();
      ok(message !== undefined, `the consumer ended after ${this.#last}`);
      equal(message.value.place, this.#last + message.missed + 1);
      equal(message.sequence, message.value.place);
      this.#last = message.value.place;
      this.received++;
      this.missed += message.missed;
    }
    equal(this.#last, place);
  }

  get counts(): [received: number, missed: number] {
    return [this.received, this.missed];
  }
}

const produce = ({ network }: SimNode): Producer<Parcel> =>
  network.streams.produce(Parcels, { lagging: "drop-oldest" });
const consume = ({ network }: SimNode): Consumer<Parcel> => network.streams.consume(Parcels);

/** Ada has a producer. Bob and cyd have read its first ten parcels. */
async function afterTen(sim: Sim): Promise<
  {
    readonly [Name in "ada" | "bob" | "cyd"]: SimNode;
  } & { readonly shop: Shop; readonly bobs: Reader; readonly cyds: Reader }
> {
  const [ada, bob, cyd] = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
  const shop = new Shop(produce(ada));
  const [bobs, cyds] = [new Reader(consume(bob)), new Reader(consume(cyd))];
  await shop.producer.when.subscribed({ minimumOf: 2 });
  await shop.send(10);
  await Promise.all([bobs.readTo(10), cyds.readTo(10)]);
  return { ada, bob, cyd, shop, bobs, cyds };
}

for (const lagging of POLICIES) {
  const outcome = lagging === "wait" ? "loses no values" : "drops values, and reports each as missed";
  story(`streams: a slow link with \`${lagging}\` ${outcome}`, async (sim) => {
    const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
    const shop = new Shop(ada.network.streams.produce(Parcels, { lagging, maxQueued: 10 }));
    const reader = new Reader(consume(bob));
    await shop.producer.when.subscribed();

    // Four megabytes are more than the link and the queue hold.
    sim.slow(ada, bob, 400_000);
    const reading = reader.readTo(401);
    await shop.send(400, 10_000);
    sim.heal();

    // A consumer that was disconnected comes back, and learns what it missed.
    await shop.producer.when.subscribed();
    await sim.sleep(5_000);
    await shop.send(1);
    await reading;
    equal(reader.received + reader.missed, 401);
    equal(reader.missed > 0, lagging !== "wait");
    const [{ items, missed } = { items: 0, missed: 0 }] = shop.producer.consumers;
    if (lagging !== "disconnect") deepEqual([items, missed], reader.counts);
  });
}

story("streams: values lost on a half-open link are reported as missed after a reconnect", async (sim) => {
  const { ada, bob, shop, bobs, cyds } = await afterTen(sim);

  // Neither node is told. Ada goes on sending to bob until she takes him for dead.
  sim.halfOpen(ada, bob);
  await shop.send(20);
  await sim.sleep(1_000);
  equal(shop.producer.consumers.length, 2);
  await sim.until(() => shop.producer.consumers.length === 1, { withinMs: 60_000 });
  await shop.send(5);
  await shop.producer.when.subscribed({ minimumOf: 2 });
  await shop.send(10);
  await Promise.all([bobs.readTo(45), cyds.readTo(45)]);
  deepEqual(bobs.counts, [20, 25]);
  deepEqual(cyds.counts, [45, 0]);
});

story("streams: the count of missed values survives a connection that delivers no value", async (sim) => {
  const { ada, bob, shop, bobs, cyds } = await afterTen(sim);
  for (const until of [15, 20]) {
    sim.cut(ada, bob);
    await sim.until(() => shop.producer.consumers.length === 1, { withinMs: 60_000 });
    await shop.send(until - shop.sent);
    sim.heal();
    await shop.producer.when.subscribed({ minimumOf: 2 });
    // The next cut must hit a link that bob has, too.
    await sim.sleep(1_000);
  }
  await shop.send(10);
  await Promise.all([bobs.readTo(30), cyds.readTo(30)]);
  deepEqual(bobs.counts, [20, 10]);
  deepEqual(cyds.counts, [30, 0]);
});

story("streams: values from before a producer's restart never arrive after its new ones", async (sim) => {
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const former = new Shop(produce(ada));
  const consumer = consume(bob);
  const before = new Reader(consumer);
  await former.producer.when.subscribed();
  await former.send(10);
  await before.readTo(10);
  await former.send(5);
  ada.crash();
  await ada.restart();

  const later = new Shop(produce(ada));
  await later.producer.when.subscribed();
  await later.send(10);
  // The last five parcels may have arrived or not. They come in order, and before all parcels of the new process.
  const messages = consumer.messages()[Symbol.asyncIterator]();
  const places: number[] = [];
  for (let last = 0; last !== 10; ) {
    const { value: message } = await messages.next();
    equal(message?.missed, 0);
    last = message?.value.place ?? 0;
    places.push(last);
  }
  const ofFormer = places.length - 10;
  ok(ofFormer >= 0 && ofFormer <= 5);
  deepEqual(places, [11, 12, 13, 14, 15].slice(0, ofFormer).concat([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]));
});

story("streams: a restarted consumer gets only new values, and other consumers miss none", async (sim) => {
  const { bob, shop, cyds } = await afterTen(sim);
  bob.crash();
  await sim.until(() => shop.producer.consumers.length === 1, { withinMs: 60_000 });
  await shop.send(10);
  await bob.restart();

  // Parcels that were sent before this consumer came are not missed, since it did not wait for them.
  const later = new Reader(consume(bob), 20);
  await shop.producer.when.subscribed({ minimumOf: 2 });
  await shop.send(10);
  await Promise.all([later.readTo(30), cyds.readTo(30)]);
  deepEqual(later.counts, [10, 0]);
  deepEqual(cyds.counts, [30, 0]);
});

story("streams: no value is lost if a partition heals before the link times out", async (sim) => {
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const shop = new Shop(produce(ada));
  const reader = new Reader(consume(bob));
  await shop.producer.when.subscribed();
  sim.cut(ada, bob);
  await shop.send(100);
  await sim.sleep(2_000);
  sim.heal();
  await reader.readTo(100);
  deepEqual(reader.counts, [100, 0]);
});

story("streams: both sides of a partition keep delivering, and later report what they missed", async (sim) => {
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const [cyd, dan] = [await sim.node("cyd"), await sim.node("dan")];
  const shops = [new Shop(produce(ada)), new Shop(produce(cyd))] as const;
  // Each producer has one consumer on each other node.
  const from = ({ network: { peerId } }: SimNode) => ({
    require: { where: ({ id }: { id: string }) => id === peerId },
  });
  const readersOf = (shop: SimNode): Reader[] =>
    [ada, bob, cyd, dan]
      .filter((node) => node !== shop)
      .map(({ network }) => new Reader(network.streams.consume(Parcels, from(shop))));
  const [ofAda, ofCyd] = [readersOf(ada), readersOf(cyd)];
  for (const { producer } of shops) await producer.when.subscribed({ minimumOf: 3 });
  for (const shop of shops) await shop.send(5);
  await Promise.all([...ofAda, ...ofCyd].map((reader) => reader.readTo(5)));

  sim.cut([ada, bob], [cyd, dan]);
  await sim.until(() => shops.every(({ producer }) => producer.consumers.length === 1), { withinMs: 60_000 });
  await shops[0].send(7);
  await shops[1].send(9);
  sim.heal();
  for (const { producer } of shops) await producer.when.subscribed({ minimumOf: 3 });
  for (const shop of shops) await shop.send(5);
  await Promise.all([...ofAda.map((reader) => reader.readTo(17)), ...ofCyd.map((reader) => reader.readTo(19))]);
  const [bobs, cyds, dans] = ofAda.map(({ counts }) => counts);
  deepEqual(
    [bobs, cyds, dans],
    [
      [17, 0],
      [10, 7],
      [10, 7],
    ],
  );
  const [adas, bobsOfCyd, dansOfCyd] = ofCyd.map(({ counts }) => counts);
  deepEqual(
    [adas, bobsOfCyd, dansOfCyd],
    [
      [10, 9],
      [10, 9],
      [19, 0],
    ],
  );
});
