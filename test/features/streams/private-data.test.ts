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

it("a field that a transform renames fails the call of a stream, a topic and a service", () =>
  simulate(async (sim) => {
    const { network } = await sim.node("a");
    const schema = Named.transform(({ name }) => ({ label: name }));
    const refusal = { code: "not-encodable", outcome: "not-applied", message: /the schema's output lacks `name`/ };
    const Users = defineService("users", { request: schema });
    network.services.serve(Users, () => {});
    await rejects(network.services.connect(Users).call({ name: "ada" }), refusal);
    await rejects(network.streams.produce(defineStream("users", { schema })).send({ name: "ada" }), refusal);
    await rejects(network.topics.open(defineTopic("users", { schema })).publish("new", { name: "ada" }), refusal);
  }, SEEDS));

it("a producer validates a value with exactly its fields once, even if it waits", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    let runs = 0;
    const schemaOf = (onRun: () => unknown) =>
      z.object({ link: z.string().transform((url) => onRun() && new URL(url)) });
    const matches = () => true;
    const producer = a.network.streams.produce(defineStream("links", { schema: schemaOf(() => ++runs), matches }));
    const early = [producer.send({ link: "a:1" }), producer.sendMany([{ link: "a:2" }])];
    const consumer = b.network.streams.consume(defineStream("links", { schema: schemaOf(() => true) }));
    await Promise.all(early);
    await producer.send({ link: "a:3" });
    for (const link of ["a:1", "a:2", "a:3"]) deepEqual(await consumer.receive(), { link: new URL(link) });
    equal(runs, 3);
  }, SEEDS));

it("`matches` gets a waiting value as it was sent, next to a default that differs in each run", () =>
  simulate(async (sim) => {
    const [a, b] = [await sim.node("a"), await sim.node("b")];
    let runs = 0;
    const schema = Named.extend({ id: z.number().default(() => ++runs) });
    const matches = (row: unknown, wanted: string) => (Object(row).tenant ?? `copy of ${Object(row).name}`) === wanted;
    const producer = a.network.streams.produce(defineStream("users", { schema, matches }));
    const reused = rowOf("bob");
    const early = [producer.send(rowOf("ada")), producer.send(reused)];
    reused.name = "cyd";
    const Users = defineStream("users", { matches });
    const consumers = ["ada", "copy of bob"].map((criteria) => b.network.streams.consume(Users, { criteria }));
    await Promise.all(early);
    const received = await Promise.all(consumers.map((consumer) => consumer.receive({ timeoutMs: 10_000 })));
    deepEqual(
      received.map((row) => Object.keys(Object(row)).map((key) => (key === "id" ? key : Object(row)[key]))),
      [
        ["ada", "id"],
        ["bob", "id"],
      ],
    );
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
