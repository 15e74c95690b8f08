import { equal, match } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { defineStream, type ErrorCode, MosaikError } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";

// Tests common mistakes in plain JavaScript. The call that has the mistake must throw, and its message must tell what
// to do.

// biome-ignore lint/suspicious/noExplicitAny: types would find these mistakes
type Loose = any;

interface Scene {
  readonly streams: Loose;
  readonly producer: Loose;
  readonly consumer: Loose;
}

const define: Loose = defineStream;
const Orders: Loose = defineStream("orders");
const controller = new AbortController();

const MISTAKES: readonly (readonly [string, (scene: Scene) => unknown, ErrorCode, RegExp])[] = [
  ["a name that is none", () => define({ name: "orders" }), "bad-option", /`name` must be a string/],
  ["a schema in place of options", () => define("x", z.object({})), "bad-option", /pass a schema as `\{ schema \}`/],
  [
    "a misspelt schema",
    () => define("x", { shema: z.string() }),
    "bad-option",
    /`shema` is unknown; did you mean `schema`/,
  ],
  [
    "an async `matches`",
    () => define("x", { matches: async () => true }),
    "bad-option",
    /`matches` must be synchronous/,
  ],
  [
    "a name in place of a definition",
    ({ streams }) => streams.produce("orders"),
    "bad-option",
    /`defineStream\("orders"\)`/,
  ],
  [
    "a misspelt option",
    ({ streams }) => streams.produce(Orders, { laging: "wait" }),
    "bad-option",
    /`laging`.* did you mean `lagging`/,
  ],
  ["an unknown policy", ({ streams }) => streams.produce(Orders, { lagging: "drop" }), "bad-option", /drop-oldest/],
  [
    "a number of consumers alone",
    ({ streams }) => streams.produce(Orders, { onlineWhen: 2 }),
    "bad-option",
    /`\{ minimumOf: 2 \}`/,
  ],
  [
    "a function as a rule",
    ({ streams }) => streams.produce(Orders, { require: () => true }),
    "bad-option",
    /`\{ where \}`/,
  ],
  [
    "tags that are no texts",
    ({ streams }) => streams.consume(Orders, { require: { tags: 5 } }),
    "bad-option",
    /`require.tags`/,
  ],
  [
    "a ticket as its validator",
    ({ streams }) => streams.consume(Orders, { require: { ticket: {} } }),
    "bad-option",
    /`\{ class, validate \}`/,
  ],
  ["a callback for values", ({ streams }) => streams.consume(Orders, () => {}), "bad-option", /`for await \(/],
  [
    "a function as criteria",
    ({ streams }) => streams.consume(Orders, { criteria: () => true }),
    "not-encodable",
    /`matches` to `defineStream`/,
  ],
  ["a topic before the value", ({ producer }) => producer.send("topic", 1), "bad-option", /must be an object/],
  ["a signal alone", ({ producer }) => producer.send(1, controller.signal), "bad-option", /write `\{ signal \}`/],
  [
    "a controller as signal",
    ({ producer }) => producer.send(1, { signal: controller }),
    "bad-option",
    /pass its `signal`/,
  ],
  [
    "a time limit of zero",
    ({ consumer }) => consumer.receive({ timeoutMs: 0 }),
    "bad-option",
    /must be a positive number/,
  ],
  [
    "a value that is not awaited",
    ({ producer }) => producer.send(Promise.resolve(1)),
    "not-encodable",
    /await it first/,
  ],
  ["a function in a value", ({ producer }) => producer.send({ a: [() => 1] }), "not-encodable", /orders.* function/],
  [
    "one value to `sendMany`",
    ({ producer }) => producer.sendMany({ a: 1 }),
    "bad-option",
    /use `send` for a single value/,
  ],
  [
    "a misspelt `keepOpen`",
    ({ consumer }) => consumer.messages({ keepopen: true }),
    "bad-option",
    /`keepopen`.* did you mean `keepOpen`/,
  ],
  ["a count in place of a rule", ({ producer }) => producer.when.subscribed(3), "bad-option", /minimumOf/],
  [
    "other options for one producer",
    ({ streams }) => streams.produce(Orders),
    "definition-conflict",
    /\(lagging\); use the same/,
  ],
];

for (const [name, make, code, sentence] of MISTAKES) {
  it(`${name}: ${code}`, () =>
    simulate(
      async (sim) => {
        const { streams } = (await sim.node("a")).network;
        const scene = {
          streams,
          producer: streams.produce(Orders, { lagging: "wait" }),
          consumer: streams.consume(Orders),
        };
        let error: unknown;
        try {
          await make(scene);
        } catch (cause) {
          error = cause;
        }
        equal(MosaikError.is(error) && error.code, code);
        match((error as Error).message, sentence);
      },
      { seeds: 1 },
    ));
}
