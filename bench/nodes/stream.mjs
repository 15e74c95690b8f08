// Our side: one end of a stream. It uses only the public API.
import { built, Intake, medianOf, memoryWithoutGarbage, nowUs } from "./measure.mjs";

const { defineStream, Network } = await built("index.js");

const Ping = defineStream("bench-ping");
const Pong = defineStream("bench-pong");

export class StreamEnd {
  #network;
  #intakes = [];
  #stalled;
  #producers = new Map();

  /** Makes the network. @returns the address at which others reach it */
  async create(more = {}) {
    const options = { secret: "secret of the streams bench", listen: "127.0.0.1:0", logger: false, ...more };
    this.#network = await Network.create("bench", options);
    return this.#network.status().addresses[0];
  }

  /** Resolves once so many consumers are connected. */
  async produce(name, consumers) {
    const producer = this.#network.streams.produce(defineStream(name), { lagging: "wait" });
    this.#producers.set(name, producer);
    await producer.when.subscribed({ minimumOf: consumers });
  }

  async consume(name, consumers) {
    const stream = defineStream(name);
    this.#intakes = Array.from({ length: consumers }, () => {
      const intake = new Intake();
      void intake.read(this.#network.streams.consume(stream), (value) => value.length);
      return intake;
    });
  }

  received(count) {
    return Intake.all(this.#intakes, count);
  }

  /** Sends values. @returns the time at which the first one was sent */
  async send(name, { bytes, count }) {
    const value = new Uint8Array(bytes).fill(1);
    const beganUs = nowUs();
    await this.#producers.get(name).sendMany(repeated(value, count));
    return beganUs;
  }

  /** Opens a consumer that reads nothing until `resume`. */
  stall(name) {
    this.#stalled = this.#network.streams.consume(defineStream(name));
  }

  resume() {
    this.#intakes = [new Intake()];
    void this.#intakes[0].read(this.#stalled, (value) => value.length);
  }

  /** The number of open links to other nodes that pass through a relay. */
  relayedLinks() {
    return this.#network.inspect().links.filter(({ relay }) => relay).length;
  }

  /** Heap and buffers without garbage, in MiB. */
  memoryMiB() {
    const { heapUsed, arrayBuffers } = memoryWithoutGarbage();
    return (heapUsed + arrayBuffers) / 1_048_576;
  }

  async echo() {
    const pongs = this.#network.streams.produce(Pong);
    void (async () => {
      for await (const value of this.#network.streams.consume(Ping)) await pongs.send(value);
    })();
  }

  /** The median of half a round trip, in microseconds. */
  async halfPingPong({ bytes, durationMs }) {
    const value = new Uint8Array(bytes).fill(1);
    const pings = this.#network.streams.produce(Ping);
    const pongs = this.#network.streams.consume(Pong, { onlineWhen: { minimumOf: 1 } });
    await Promise.all([pings.when.online(), pongs.when.online()]);
    const once = async () => {
      await pings.send(value);
      await pongs.receive();
    };
    const us = await medianOf(once, { durationMs, legs: 2 });
    await Promise.all([pings.close(), pongs.close()]);
    return us;
  }
}

function* repeated(value, count) {
  for (let i = 0; i < count; i++) yield value;
}
