// What a sender's definition leaves out never reaches a receiver that has a different one.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { defineService, defineStream, defineTopic } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "./scenario-kit.ts";

const Named = z.object({ name: z.string() });
const rowOf = (name: string) => ({ name, tenant: name, hash: "x9f2" });

it("a stream sends no stripped field, whether or not a value waits, and `matches` still gets it", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    const matches = (row: unknown, tenant: string) => Object(row).tenant === tenant;
    const producer = a.network.streams.produce(defineStream("users", { schema: Named, matches }));
    const early = [producer.send(rowOf("ada")), producer.sendMany([rowOf("bob"), rowOf("ada")])];
    const consumer = b.network.streams.consume(defineStream("users", { matches }), { criteria: "ada" });
    await Promise.all(early);
    equal(producer.trySend(rowOf("ada")), "queued");
    for (let count = 0; count < 3; count++) deepEqual(await consumer.receive(), { name: "ada" });
  }, SEEDS));

it("a topic sends no stripped field", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    const topic = a.network.topics.open(defineTopic("users", { schema: Named }));
    const subscription = await b.network.topics.open(defineTopic("users")).subscribe("new");
    await topic.publish("new", rowOf("ada"));
    for await (const { value } of subscription) return deepEqual(value, { name: "ada" });
    throw new Error("the subscription has ended");
  }, SEEDS));

it("neither a request nor a reply has a stripped field", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    let request: unknown;
    a.network.services.serve(defineService("user", { reply: Named }), (received) => {
      request = received;
      return rowOf("bob");
    });
    const reply = await b.network.services.connect(defineService("user", { request: Named })).call(rowOf("ada"));
    deepEqual([request, reply], [{ name: "ada" }, { name: "bob" }]);
  }, SEEDS));

it("criteria need `matches` at the consumer and at the producer", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    const Unfiltered = defineStream<unknown, unknown, string>("users");
    throws(() => b.network.streams.consume(Unfiltered, { criteria: "ada" }), {
      code: "bad-option",
      message: /`matches/,
    });
    const producer = a.network.streams.produce(Unfiltered);
    const Filtered = defineStream<unknown, unknown, string>("users", { matches: () => true });
    const selective = [a, b].map(({ network }) => network.streams.consume(Filtered, { criteria: "ada" }));
    const all = b.network.streams.consume(Unfiltered);
    await producer.send("bob");
    equal(await all.receive(), "bob");
    for (const consumer of selective) await rejects(consumer.receive({ timeoutMs: 10_000 }), { code: "timeout" });
  }, SEEDS));
