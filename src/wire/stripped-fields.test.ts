import { deepEqual, equal, throws } from "node:assert/strict";
import { it } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { parseWithSchema, type Schema } from "./standard-schema.ts";
import { omitStrippedFields } from "./stripped-fields.ts";

const sent = (schema: Schema<unknown>, value: unknown) =>
  omitStrippedFields(schema, value, parseWithSchema(schema, value, "a value"));
const Named = z.object({ name: z.string() });
const ada = { name: "ada", hash: "x9f2" };

it("returns the value itself if the schema strips nothing", () => {
  const value = { name: "ada", tags: [{ any: 1 }] };
  equal(sent(Named.loose(), value), value);
});

it("omits stripped fields at any depth, and changes neither the value nor its other fields", () => {
  const schema = z.object({ at: z.string().transform(Number), list: z.array(Named), byId: z.map(z.number(), Named) });
  const value = { at: "1", list: [ada], byId: new Map([[1, ada]]), hash: "x" };
  deepEqual(sent(schema, value), { at: "1", list: [{ name: "ada" }], byId: new Map([[1, { name: "ada" }]]) });
  deepEqual([value.hash, ada.hash], ["x", "x9f2"]);
});

class Model {
  constructor(fields: object) {
    Object.assign(this, fields);
  }
}
const refuses = (schema: Schema<unknown>, value: unknown, message: RegExp): void =>
  throws(() => sent(schema, value), { code: "not-encodable", outcome: "not-applied", message });

it("validates a value with exactly its fields once, whatever they become", () => {
  let runs = 0;
  const link = z.string().transform((url) => new URL(url));
  const Row = z.object({ at: z.coerce.date(), link, id: z.number().default(() => ++runs) });
  const row = { at: "2027-01-01", link: "a:b" };
  const cases: [Schema<unknown>, unknown][] = [
    [Row, row],
    [Row, new Model(row)],
    [z.array(Row), [row]],
    [Row.transform((fields) => new Model(fields)), row],
  ];
  for (const [schema, value] of cases) equal(sent(schema, value), value);
  equal(runs, cases.length);
});

it("omits them in Valibot and ArkType, and from an instance", () => {
  for (const schema of [v.object({ name: v.string() }), type({ "+": "delete", name: "string" })])
    deepEqual(sent(schema, ada), { name: "ada" });
  deepEqual(sent(Named, new Model(ada)), { name: "ada" });
  class Entity {
    readonly row = ada;
    get name() {
      return this.row.name;
    }
  }
  deepEqual(sent(Named, new Entity()), { name: "ada" });
});

it("omits them next to a date, and next to a cycle that the schema passes on", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const schema = Named.extend({ at: z.coerce.date(), any: z.unknown() });
  deepEqual(sent(schema, { ...ada, at: "2027", any: cycle }), { name: "ada", at: "2027", any: cycle });
});

it("sends the output if only that gives the same output again", () => {
  let runs = 0;
  deepEqual(sent(Named.extend({ id: z.number().default(() => ++runs) }), ada), { name: "ada", id: 1 });
  const filtering = z.array(Named).transform((all) => all.filter(({ name }) => name !== "bob"));
  deepEqual(sent(filtering, [{ name: "bob" }, ada]), [{ name: "ada" }]);
});

it("names a field that the schema needs although its output lacks it", () => {
  const Row = Named.extend({ hash: z.string() });
  const wide = { a: 1, b: 2, c: 3, d: 4, ...ada };
  for (const transform of [({ name }: typeof ada) => ({ name }), ({ name, hash }: typeof ada) => ({ name, h: hash })])
    refuses(Row.transform(transform), wide, /output lacks `hash`, and the rest gives a different output/);
  const lenient = z.object({ days: z.number().catch(1) }).transform(({ days }) => ({ hours: 24 * days }));
  refuses(lenient, { days: 30 }, /lacks `days`/);
  refuses(z.any().transform(Object.keys), wide, /lacks `a`, `b`, `c` and 3 more/);
});

it("names a field that an instance or a function may hold", () => {
  const hiders: ((row: object) => unknown)[] = [(row) => () => row, (row) => new URLSearchParams({ ...row })];
  for (const hide of hiders) refuses(z.any().transform(hide), ada, /lacks `name`, `hash`, which a class instance/);
  refuses(z.object({ name: z.string().transform((name) => new Model({ name })) }), ada, /lacks `hash`, which/);
});
