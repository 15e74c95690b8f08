// A NATS client. Streams are read the usual way: with iterators, and one connection per consumer.
import { createRequire } from "node:module";
import { join } from "node:path";
import { echoRateOf, Intake, medianOf, nowUs } from "./measure.mjs";

/**
 * The client flushes after so many bytes. Without a pause it would fill the server's queue for the consumer, and the server would cut the consumer
 * off.
 */
const FLUSH_BYTES = 4 * 1024 * 1024;

export class NatsEnd {
  #nats;
  #port;
  #client;
  #own;
  #intakes = [];

  constructor({ folder, port, client }) {
    this.#nats = createRequire(join(folder, "package.json"))("nats");
    this.#port = port;
    this.#client = client;
  }

  async start() {
    this.#own = await this.#connect();
  }

  async consume(subject, consumers) {
    this.#intakes = await Promise.all(
      Array.from({ length: consumers }, async () => {
        const connection = await this.#connect();
        const intake = new Intake();
        void intake.read(connection.subscribe(subject), ({ data }) => data.length);
        await connection.flush();
        return intake;
      }),
    );
  }

  received(count) {
    return Intake.all(this.#intakes, count);
  }

  /** Sends values. @returns the time at which the first one was sent */
  async send(subject, { bytes, count }) {
    const value = new Uint8Array(bytes).fill(1);
    const perFlush = Math.ceil(FLUSH_BYTES / bytes);
    const beganUs = nowUs();
    for (let sent = 1; sent <= count; sent++) {
      this.#own.publish(subject, value);
      if (sent % perFlush === 0) await this.#own.flush();
    }
    await this.#own.flush();
    return beganUs;
  }

  async echo() {
    void (async () => {
      for await (const { data } of this.#own.subscribe("ping")) this.#own.publish("pong", data);
    })();
    await this.#own.flush();
  }

  /** The median of half a round trip, in microseconds. */
  async halfPingPong({ bytes, durationMs }) {
    const value = new Uint8Array(bytes).fill(1);
    const subscription = this.#own.subscribe("pong");
    const pongs = subscription[Symbol.asyncIterator]();
    const once = () => {
      this.#own.publish("ping", value);
      return pongs.next();
    };
    const us = await medianOf(once, { durationMs, legs: 2 });
    subscription.unsubscribe();
    return us;
  }

  /** Answers requests as a member of a queue group. A callback has less overhead than an iterator. */
  async serve() {
    this.#own.subscribe("echo", { queue: "servers", callback: (_error, message) => message.respond(message.data) });
    await this.#own.flush();
  }

  /** All requests share one reply subscription, which is the client's default and its fastest mode. */
  calls(shape) {
    return echoRateOf(
      (request) => this.#own.request("echo", request, { timeout: 10_000 }),
      ({ data }) => data.length,
      shape,
    );
  }

  /** Repeats the attempt for as long as the server may take to start. */
  #connect() {
    const options = { servers: `127.0.0.1:${this.#port}`, waitOnFirstConnect: true, reconnectTimeWait: 50 };
    return this.#nats.connect({ ...options, ...this.#client, maxReconnectAttempts: 100 });
  }
}
