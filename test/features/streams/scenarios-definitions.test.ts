import { deepEqual, equal, notEqual, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import { hash, UniqueId } from "../../../src/identity/index.ts";
import { defineStream, MosaikError, type StreamDefinition } from "../../../src/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import { simulate } from "../../support/simulate.ts";
import { inspected, SEEDS, Words } from "./scenario-kit.ts";

// Scenarios for stream definitions. A definition has a name; options are passed when a producer or consumer is opened.

/**
 * Sends one value from a node to another.
 * @returns the received value, and the id and name of the stream as both ends report them
 */
async function sendOne<In, Out>(
  sim: Sim,
  produced: StreamDefinition<In, unknown, undefined>,
  value: In,
  consumed: StreamDefinition<never, Out, undefined>,
): Promise<{ readonly out: Out; readonly ids: readonly string[]; readonly names: readonly string[] }> {
  const [a, b] = [await sim.node("a"), await sim.node("b")];
  const producer = a.network.streams.produce(produced);
  const consumer = b.network.streams.consume(consumed);
  await producer.send(value);
  const out = await consumer.receive();
  const ends = [...inspected(a.network).producers, ...inspected(b.network).consumers];
  await Promise.all([producer.close(), consumer.close()]);
  return { out, ids: ends.map(({ stream }) => stream), names: ends.map(({ name }) => name) };
}

describe("definitions", () => {
  it("what a codec's `decode` makes of a value is what is received", () =>
    simulate(async (sim) => {
      const codec = {
        name: "text/1",
        encode: (text: string) => Buffer.from(text),
        decode: (bytes: Uint8Array) => `${Buffer.from(bytes)} read`,
      };
      const Texts = defineStream<string>("texts", { codec });
      equal((await sendOne(sim, Texts, "text", Texts)).out, "text read");
    }, SEEDS));

  it("both ends report what they received, and have one id", () =>
    simulate(async (sim) => {
      const stream = defineStream<string>("my-stream1");
      const { out, ids, names } = await sendOne(sim, stream, "through", stream);
      deepEqual([out, names], ["through", ["my-stream1", "my-stream1"]]);
      equal(ids[0], ids[1]);
    }, SEEDS));

  it("a producer is shared by its handles, and conflicts are refused", () =>
    simulate(async (sim) => {
      const { network } = await sim.node("a");
      const one = network.streams.produce(Words, { maxConsumers: 2 });
      const two = network.streams.produce(Words, { maxConsumers: 2 });
      equal(inspected(network).producers.length, 1);
      const consumer = network.streams.consume(Words);
      const conflict = (what: string) => (error: unknown) =>
        MosaikError.is(error, "definition-conflict") &&
        error.details.name === Words.name &&
        error.message.includes(what);
      throws(() => network.streams.produce(Words), conflict("different options (maxConsumers)"));
      const other = defineStream("words", { matches: () => true });
      throws(() => network.streams.produce(other), conflict("a different definition (matches)"));
      await one.close();
      await two.send("still open");
      equal(await consumer.receive(), "still open");
      await two.close();
      network.streams.produce(Words);
    }, SEEDS));

  it("a reloaded module opens the same producer, and its values go through its own functions", () =>
    simulate(async (sim) => {
      const load = (version: string) => {
        const log: string[] = [];
        const define = () => ({
          schema: z.object({ user: z.string() }),
          matches: ({ user }: { readonly user: string }, wanted: string) => log.push(user) > 0 && user === wanted,
        });
        const stream = defineStream("reloaded", define());
        const { network } = node;
        const producer = network.streams.produce(stream, {
          require: { where: (peer) => peer.tags.size < 9 },
          undelivered: ({ user }) => log.push(`${version} ${user}`),
        });
        return { log, stream, producer };
      };
      const node = await sim.node("a");
      const [former, present] = [load("former"), load("present")];
      equal(inspected(node.network).producers.length, 1);
      const consumer = node.network.streams.consume(present.stream, { criteria: "ann" });
      await present.producer.send({ user: "ann" });
      await present.producer.send({ user: "bob" });
      await former.producer.send({ user: "cid" });
      deepEqual(await consumer.receive(), { user: "ann" });
      deepEqual(
        [former.log, present.log],
        [
          ["cid", "former cid"],
          ["ann", "bob", "present bob"],
        ],
      );
      const others = defineStream("reloaded", { schema: z.object({ order: z.string() }), matches: () => true });
      throws(() => node.network.streams.produce(others), /a different definition \(schema, matches\)/);
    }, SEEDS));

  it("a consumer must satisfy the rules of all handles of a producer, even if their functions have the same source", () =>
    simulate(async (sim) => {
      const { network } = await sim.node("a");
      const [eva, uma] = [await sim.node("eva"), await sim.node("uma")];
      const open = (...allowed: readonly { readonly network: { readonly peerId: string } }[]) => {
        const ids = new Set(allowed.map((node) => node.network.peerId));
        return network.streams.produce(Words, { require: { where: (peer) => ids.has(peer.id) } });
      };
      const ends = [eva, uma].map((node) => node.network.streams.consume(Words));
      const both = open(eva, uma);
      await both.when.subscribed({ minimumOf: 2 });
      const one = open(uma);
      equal(both.consumers.length, 1);
      await one.close();
      await both.when.subscribed({ minimumOf: 2 });
      await both.send("for both");
      deepEqual(await Promise.all(ends.map((end) => end.receive())), ["for both", "for both"]);
    }, SEEDS));

  it("a plain one carries plain data of any kind", () =>
    simulate(async (sim) => {
      const Plain = defineStream("plain");
      const value = { text: "x", list: [1, 2.5, null], bytes: Uint8Array.of(1, 2), at: new Date(0), big: 2n ** 60n };
      deepEqual((await sendOne(sim, Plain, value, Plain)).out, value);
    }, SEEDS));

  it("its name is its identity: another one of the same name is the same stream, whatever its variable is called", () =>
    simulate(async (sim) => {
      const [Orders, Others] = [defineStream<string>("named"), defineStream<string>("named")];
      const { out, ids } = await sendOne(sim, Orders, "to the other", Others);
      equal(out, "to the other");
      const other = await sendOne(sim, Words, "elsewhere", Words);
      deepEqual([ids[0] === ids[1], ids.includes(other.ids[0] ?? "")], [true, false]);
    }, SEEDS));

  it("one with a schema, a codec and `matches` has all three", () =>
    simulate(async (sim) => {
      const codec = {
        name: "csv/1",
        encode: ([name, price]: [string, number]) => Buffer.from(`${name},${price}`),
        decode: (bytes: Uint8Array): [string, number] => {
          const [name = "", price] = Buffer.from(bytes).toString().split(",");
          return [name, Number(price)];
        },
      };
      const Prices = defineStream("prices", {
        schema: z.tuple([z.string(), z.number().positive()]).transform(([name, price]) => ({ name, price })),
        codec,
        matches: ([name], wanted: { readonly name: string }) => name === wanted.name,
      });
      const [a, b] = [await sim.node("a"), await sim.node("b")];
      const producer = a.network.streams.produce(Prices);
      const consumer = b.network.streams.consume(Prices, { criteria: { name: "tea" } });
      await producer.when.subscribed();
      throws(
        () => producer.trySend(["tea", -1]),
        (error) => MosaikError.is(error, "schema-rejected"),
      );
      await producer.sendMany([
        ["rice", 1],
        ["tea", 2],
      ]);
      deepEqual(await consumer.receive(), { name: "tea", price: 2 });
      equal(consumer.producers[0]?.bytes, "tea,2".length);
    }, SEEDS));

  it("its id is a constant of its name and the network's", () =>
    simulate(async (sim) => {
      const name = "constant";
      const { out, ids } = await sendOne(sim, defineStream<number>(name), 29, defineStream<number>(name));
      const networkId = (await sim.node("a")).network.id;
      const expected = UniqueId.derive(networkId, UniqueId.toBytes(hash(name)));
      deepEqual([out, ids], [29, [expected, expected]]);
      // A name that looks like an id is still a name.
      const lookalike = defineStream<number>(expected);
      notEqual((await sendOne(sim, lookalike, 30, lookalike)).ids[0], expected);
    }, SEEDS));

  it("a hand-written consumer receives from a producer with a fuller definition", () =>
    simulate(async (sim) => {
      const schema = z.object({ name: z.string(), price: z.number() });
      const produced = defineStream("prices", { schema, matches: () => true });
      const manual = defineStream<unknown>("prices");
      const { out } = await sendOne(
        sim,
        produced as StreamDefinition<object, unknown, undefined>,
        { name: "tea", price: 2 },
        manual,
      );
      deepEqual(out, { name: "tea", price: 2 });
    }, SEEDS));
});
