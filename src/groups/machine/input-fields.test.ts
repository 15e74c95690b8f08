import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { ByteReader, ByteWriter, type Schema } from "../../wire/index.ts";
import { command, defineMachine } from "./define.ts";
import { commandInputs, hasField, inputsOf } from "./input-fields.ts";
import { runtimeOf } from "./runtime.ts";

const fieldsOf = (schema: Schema<unknown> | undefined) => inputsOf([["buy", schema]])[0]?.fields;
const Order = z.object({ coupon: z.string().optional(), count: z.number().default(1) });

for (const [title, schema] of Object.entries({
  zod: Order,
  "zod with a transform": Order.transform((order) => order),
  valibot: v.object({ coupon: v.optional(v.string()), count: v.optional(v.number(), 1) }),
  arktype: type({ "coupon?": "string", count: "number = 1" }),
})) {
  test(`an input has the fields of ${title} that are neither undefined nor their default`, () => {
    const namesIn = (input: unknown) => fieldsOf(schema)?.flatMap((one) => (hasField(input, one) ? one.name : []));
    deepEqual(namesIn({ coupon: "HALF", count: 2, other: 1 })?.sort(), ["count", "coupon"]);
    for (const input of [{ coupon: undefined, count: 1 }, null, 7]) deepEqual(namesIn(input), []);
  });
}

test("a field that JSON Schema cannot describe, or whose schema throws, is still declared", () => {
  const trimmed = z.preprocess((text) => (text as string).trim(), z.string());
  deepEqual(
    fieldsOf(z.object({ at: z.date(), trimmed }))?.map(({ name }) => name),
    ["at", "trimmed"],
  );
});

test("other inputs state no fields", () => {
  const union = z.union([Order, z.object({ id: z.string() })]);
  const others = [undefined, z.number(), z.date(), z.enum(["a"]), z.record(z.string(), z.number()), union, v.string()];
  for (const schema of others) equal(fieldsOf(schema), undefined);
});

test("a command whose fields exceed the limits of a report is left out", () => {
  const wide = z.object(Object.fromEntries(Array.from({ length: 5_000 }, (_, at) => [`f${at}`, z.number()])));
  const long = z.object({ ["x".repeat(129)]: z.number() });
  const inputs = inputsOf(Object.entries({ wide, wider: wide, long, buy: Order }));
  const writer = new ByteWriter();
  commandInputs.write(writer, inputs);
  deepEqual(
    commandInputs.read(new ByteReader(writer.view())).map(({ command }) => command),
    ["wide", "buy"],
  );
});

test("a schema may refer to a constant after the definition", () => {
  const buy = command(z.object({ order: z.lazy(() => Later) }), () => 0);
  const machine = defineMachine("office", { state: () => ({}), commands: { buy } });
  const Later = z.number().default(1);
  equal(typeof runtimeOf(machine).inputs?.()[0]?.fields[0]?.defaultDigest, "number");
});
