import { isDeepStrictEqual } from "node:util";
import {
  decodeMessagePackText,
  encodeMessagePackText,
  omitStrippedFields,
  parseWithSchema,
  type Schema,
  tryValidate,
} from "../wire/index.ts";
import type { ClientRules } from "./client-rules.ts";
import { withKeptFields } from "./kept-fields.ts";
import { KIND, type Kind } from "./state/index.ts";

export type SchemaOptions = Readonly<{ schema?: Schema<unknown> | undefined; keys?: Schema<unknown> | undefined }>;

/** The index of an argument, and the field of it. `*` stands for each of its items. */
type Place = readonly [index: number, field?: string];
type Places = Readonly<Record<string, Place>>;

const first = (...methods: string[]): Places => Object.fromEntries(methods.map((method) => [method, [0]]));

/** Where the methods of each kind take a key. */
const KEYS: Partial<Record<Kind, Places>> = {
  [KIND.map]: {
    ...first("get", "has", "entry", "set", "delete", "touch", "increment", "update"),
    deleteMany: [0, "*"],
  },
  [KIND.set]: { ...first("has", "add", "delete"), deleteMany: [0, "*"] },
  [KIND.ranking]: { ...first("get", "rankOf", "update", "delete", "increment"), set: [0, "key"] },
  [KIND.locks]: first("holders", "acquire", "tryAcquire", "run"),
};

const VALUES: Partial<Record<Kind, Places>> = {
  [KIND.map]: { set: [1] },
  [KIND.cell]: first("set"),
  [KIND.once]: first("set"),
  [KIND.list]: { push: [0], splice: [2, "*"] },
  [KIND.ranking]: { set: [0, "value"], update: [1, "value"], increment: [2, "value"] },
  [KIND.queue]: first("add"),
};

/** The value of an `update`, which has been validated already. */
class Prepared {
  readonly sent: unknown;

  constructor(sent: unknown) {
    this.sent = sent;
  }
}

export function makeClientRules(name: string, kind: Kind, options: SchemaOptions): ClientRules {
  const { schema, keys } = options;
  const stated = Object.entries(options).flatMap(([option, value]) => (value === undefined ? [] : [option]));
  const what = `a value of \`${name}\``;
  return {
    options: stated,
    needs: stated.filter((option) => option !== "schema" && option !== "keys"),
    prepare(method, input, need) {
      let sent = input;
      if (keys !== undefined)
        sent = replaced(sent, KEYS[kind]?.[method], (key) =>
          toSend(keys, key, parseWithSchema(keys, key, `a key of \`${name}\``), () => need("keys")),
        );
      if (schema === undefined) return sent;
      // Only the gateway's member can validate the sum.
      if (kind === KIND.map && method === "increment") need("schema:increment");
      return replaced(sent, VALUES[kind]?.[method], (value) =>
        value instanceof Prepared
          ? value.sent
          : toSend(schema, value, parseWithSchema(schema, value, what), () => need(`schema:${method}`)),
      );
    },
    startUpdate(stored, need) {
      if (schema === undefined) return (value) => [value, value];
      const before = copyOf(stored);
      return (value) => {
        const output = parseWithSchema(schema, value, what);
        const sent = toSend(schema, value, output, () => need("schema:set"));
        const result = withoutStripped(schema, value, output);
        const keep = (stripped: unknown): unknown => withKeptFields(schema, stripped, value, () => copyOf(before));
        return [new Prepared(keep(sent)), keep(result)];
      };
    },
  };
}

/**
 * The gateway may apply the schema again. So this returns the output if that would not change it. Otherwise it returns
 * the input, and the gateway must have a schema.
 */
function toSend(schema: Schema<unknown>, input: unknown, output: unknown, needSchema: () => void): unknown {
  if (isDeepStrictEqual(output, input)) return output;
  const again = tryValidate(schema, output);
  if (again.ok && isDeepStrictEqual(again.value, output) && copyOf(output) !== undefined) return output;
  needSchema();
  return withoutStripped(schema, input, output);
}

function withoutStripped(schema: Schema<unknown>, input: unknown, output: unknown): unknown {
  try {
    return omitStrippedFields(schema, input, output);
  } catch {
    // A transform needs the fields that its output lacks, and only that output is stored.
    return input;
  }
}

/** Undefined unless the value is plain data. */
function copyOf(value: unknown): unknown {
  try {
    return decodeMessagePackText(encodeMessagePackText(value, 2), 2);
  } catch {
    return undefined;
  }
}

/** An argument that is missing or has the wrong shape is left for the gateway to reject. */
function replaced(input: unknown[], place: Place | undefined, change: (part: unknown) => unknown): unknown[] {
  const [index, field] = place ?? [input.length];
  if (index >= input.length) return input;
  const given = input[index];
  if (field === undefined) return input.with(index, change(given));
  if (typeof given !== "object" || given === null) return input;
  if (field === "*")
    return Symbol.iterator in given ? input.with(index, Array.from(given as Iterable<unknown>, change)) : input;
  const part: unknown = Reflect.get(given, field);
  return part === undefined ? input : input.with(index, { ...given, [field]: change(part) });
}
