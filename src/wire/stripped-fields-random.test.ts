import { deepEqual, doesNotMatch, ok } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import fc from "../../test/support/property.ts";
import { MosaikError } from "../env/index.ts";
import { omitStrippedFields } from "./stripped-fields.ts";

type Below = (limit: number) => number;
type Shape = [schema: z.ZodType, sample: () => unknown];

const NAMES = ["a", "b", "c", "d"];
let ticks = 0;

class Box {
  readonly label = "box";
  readonly #content: unknown;
  constructor(content: unknown) {
    this.#content = content;
  }
  get content() {
    return this.#content;
  }
}

const WRAPPERS: ((inner: unknown) => unknown)[] = [
  (inner) => new Box(inner),
  (inner) => () => inner,
  (inner) => ({ moved: inner }),
  (inner) => [inner],
];

/** Reveals what an output hides, and leaves out the default that differs in each run. */
function revealed(output: unknown): unknown {
  if (output instanceof Box) return revealed(output.content);
  if (typeof output === "function") return revealed(output());
  if (typeof output !== "object" || output === null) return output;
  const entries = output instanceof Map ? [...output] : Object.entries(output);
  return entries.flatMap(([name, item]) => (name.startsWith("tick") ? [] : [[name, revealed(item)]]));
}

function someFields(below: Below, sample: () => unknown) {
  return Object.fromEntries(NAMES.filter(() => below(2)).map((name) => [name, sample()]));
}

function objectShape(below: Below, depth: number): Shape {
  const fields = NAMES.filter(() => below(2)).map((name) => [name, ...shapeOf(below, depth - 1)] as const);
  const schema = z.object({
    id: z.number(),
    ...Object.fromEntries(fields.map(([name, field]) => [name, field.optional()])),
    ...(below(5) ? {} : { tick: z.number().default(() => ++ticks) }),
  });
  const rename = (row: object) => Object.fromEntries(Object.entries(row).map(([name, item]) => [`${name}2`, item]));
  const sample = () => ({
    id: 1,
    ...Object.fromEntries(NAMES.filter((name) => !(name in schema.shape)).map((name) => [name, "secret"])),
    ...Object.fromEntries(fields.filter(() => below(3)).map(([name, , field]) => [name, field()])),
  });
  return [below(3) ? schema : schema.transform(rename), sample];
}

/** Free-form data of which a transform reads one field, and hides the rest. */
function heldShape(below: Below): Shape {
  const schema = z.any().transform((any) => new Box(any.a === undefined ? any : [any]));
  return [schema, () => someFields(below, () => someFields(below, () => below(9)))];
}

function plainShape(below: Below, depth: number): Shape {
  if (below(8) === 7) return heldShape(below);
  const kind = below(depth === 0 ? 2 : 7);
  if (kind === 0) return [z.number(), () => below(9)];
  if (kind === 1) return [z.unknown(), () => someFields(below, () => someFields(below, () => below(9)))];
  if (kind > 3) return objectShape(below, depth);
  const [item, sample] = shapeOf(below, depth - 1);
  if (kind === 2) return [z.array(item), () => Array.from({ length: below(3) }, sample)];
  const record = z.record(z.string(), item);
  return [below(2) ? record : record.transform((all) => new Map(Object.entries(all))), () => someFields(below, sample)];
}

function shapeOf(below: Below, depth: number): Shape {
  const [schema, sample] = plainShape(below, depth);
  const wrap = WRAPPERS[below(3 * WRAPPERS.length)];
  return [wrap === undefined ? schema : schema.transform(wrap), sample];
}

it("gives the receiver the sender's output and sends no undeclared field, or refuses", () => {
  let stripped = 0;
  const check = (draw: fc.GeneratorValue): void => {
    const [schema, sample] = shapeOf((limit) => draw(fc.nat, limit - 1), 3);
    for (const value of [sample(), sample(), sample()]) {
      const output = schema.parse(value);
      let sent: unknown;
      try {
        sent = omitStrippedFields(schema, value, output);
      } catch (error) {
        if (MosaikError.is(error, "not-encodable")) continue;
        throw error;
      }
      if (sent !== value) stripped++;
      deepEqual(revealed(schema.parse(sent)), revealed(output));
      doesNotMatch(JSON.stringify(sent), /secret/);
    }
  };
  fc.assert(fc.property(fc.gen(), check), { numRuns: 200 });
  ok(stripped > 0, "no value had a field to omit");
});
