import { deepStrictEqual, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { codePoint } from "../../../test/support/code-point.ts";
import fc from "../../../test/support/property.ts";
import { LIMITS, MosaikError } from "../../env/index.ts";
import {
  ByteReader,
  ByteWriter,
  DecodeError,
  encodeMessagePack,
  inlineMessagePack,
  type ValueForm,
} from "../../wire/index.ts";
import { commandCodec } from "./command-codec.ts";
import { defineMachine } from "./define.ts";
import { runtimeOf } from "./runtime.ts";
import { UnknownCommand, unknownCommandOf } from "./unknown-name-errors.ts";

/** Prefixes of each other, both sides of each length limit, and texts that need UTF-8 or a marker. */
const NAMES = [
  ...["a", "add", "addAll", "__proto__", "constructor", "0", "\0", "é", "Ã©", "😀", "\ufeffadd", "\ufffd"],
  ...[31, 32, 64, 65, LIMITS.handlerNameBytesMax].map((length) => "n".repeat(length)),
];
const FORM_1_DEPTH_MAX = 64;
const FORM_1_ITEMS_MAX = 128 * 1024;

const name = fc.constantFrom(...NAMES);
const form = fc.constantFrom<ValueForm>(1, 2);
const input = fc.oneof(
  fc.constantFrom(undefined, null, 0, -0, 127, 128, -1, 0.5, Number.NaN, 2n ** 64n, "\ud800", "\ufeff"),
  fc.anything({
    ...{ maxDepth: 3, maxKeys: 3, stringUnit: codePoint, withBigInt: true, withDate: true, withMap: true },
    ...{ withSet: true, withSparseArray: true, withTypedArray: true, withNullPrototype: true },
    key: fc.string({ unit: codePoint }).filter((key) => key !== "__proto__"),
  }),
);
const notPlain = fc.constantFrom(
  Symbol.iterator,
  { list: [() => 0] },
  new URL("file:///"),
  Object.create({ inherited: 1 }),
  JSON.parse('{ "__proto__": 1 }'),
);

const arrayOf = (name: string, input: unknown): unknown[] => (input === undefined ? [name] : [name, input]);
const encode = (name: string, input: unknown): Uint8Array => encodeMessagePack(arrayOf(name, input), 2).bytes;

/** Everything that a write leaves in a writer that already has a byte, and its error. */
function resultOfWrite(form: ValueForm, write: (writer: ByteWriter) => void): object {
  const writer = new ByteWriter().u8(7);
  writer.valueForm = form;
  let refusal: string | undefined;
  try {
    write(writer);
  } catch (error) {
    if (!MosaikError.is(error, "not-encodable")) throw error;
    refusal = error.message;
  }
  return { refusal, form: writer.valueFormSeen, bytes: writer.finishLatin1() };
}

/** @returns whether the command was written */
function assertWritesAlike(name: string, input: unknown, form: ValueForm): boolean {
  const result = resultOfWrite(form, (writer) => commandCodec([name]).write(writer, { name, input }));
  deepStrictEqual(
    result,
    resultOfWrite(form, (writer) => inlineMessagePack.write(writer, arrayOf(name, input))),
  );
  return Reflect.get(result, "refusal") === undefined;
}

type Read = (reader: ByteReader, bytes: number) => { readonly name: string; readonly input: unknown };

const readAsArray: Read = (reader, bytes) => {
  const array = inlineMessagePack.read(reader, bytes);
  if (!Array.isArray(array) || array.length > 2 || typeof array[0] !== "string") throw new DecodeError("no command");
  if (array.length === 2 && !(1 in array)) throw new DecodeError("a hole");
  if (!NAMES.includes(array[0])) throw new UnknownCommand(array[0]);
  return { name: array[0], input: array[1] };
};

function resultOfRead(read: Read, bytes: Uint8Array, length: number, form: ValueForm): object {
  const reader = new ByteReader(bytes);
  reader.valueForm = form;
  try {
    const { name, input } = read(reader, length);
    // Compared as bytes, because two invalid dates are never equal.
    return { name, input: encode(name, input), form: reader.valueFormSeen };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return { unknown: unknownCommandOf(error) };
  }
}

/**
 * Reads the bytes after a command with the name `previous`, which the codec remembers.
 *
 * @returns whether they were accepted
 */
function assertReadsAlike(previous: string, bytes: Uint8Array, form: ValueForm, length = bytes.length): boolean {
  const { read } = commandCodec(NAMES);
  const first = encode(previous, 1);
  deepStrictEqual(read(new ByteReader(first), first.length), { name: previous, input: 1 });
  const result = resultOfRead(read, bytes, length, form);
  deepStrictEqual(result, resultOfRead(readAsArray, bytes, length, form));
  return "name" in result;
}

test("writes the bytes of the general encoder, or fails with its message", () => {
  fc.assert(
    fc.property(name, fc.oneof(input, notPlain), form, (...command) => void assertWritesAlike(...command)),
    { numRuns: 1_000 },
  );
});

test("reads what the general decoder reads, after the same name or a different one", () => {
  const sent = fc.oneof(name, fc.constantFrom("ad", "adds", "", "toString"));
  fc.assert(
    fc.property(name, sent, input, form, (previous, name, input, form) => {
      assertReadsAlike(previous, encode(name, input), form);
      assertReadsAlike(previous, encode(previous, input), form);
    }),
    { numRuns: 500 },
  );
});

test("rejects a truncated command, even if its remaining bytes follow in the batch", () => {
  fc.assert(
    fc.property(name, input, fc.nat(), (name, input, cut) => {
      const bytes = encode(name, input);
      const length = cut % bytes.length;
      equal(assertReadsAlike(name, bytes.subarray(0, length), 2), false);
      equal(assertReadsAlike(name, bytes, 2, length), false);
      equal(assertReadsAlike(name, Uint8Array.of(...bytes, 0), 2), false);
    }),
    { numRuns: 500 },
  );
});

test("rejects the same damaged bytes as the general decoder", () => {
  fc.assert(
    fc.property(name, input, fc.nat(), fc.nat(255), form, (name, input, at, byte, form) => {
      const bytes = encode(name, input);
      bytes[at % bytes.length] = byte;
      assertReadsAlike(name, bytes, form);
    }),
    { numRuns: 2_000 },
  );
  // biome-ignore lint/suspicious/noSparseArray: a hole is not an input
  for (const array of [["add", ,], ["add", 1, 2], [1, 2], []])
    equal(assertReadsAlike("add", encodeMessagePack(array, 2).bytes, 2), false);
});

/** Checks that both directions accept the first input, and reject the second, which is just over a limit. */
function assertLimit(form: ValueForm, largest: unknown, tooLarge: unknown): void {
  ok(assertWritesAlike("add", largest, form));
  ok(assertReadsAlike("add", encode("add", largest), form));
  equal(assertWritesAlike("add", tooLarge, form), false);
  // On its own, the input is within the limit.
  const head = encode("add", 0).subarray(0, -1);
  equal(assertReadsAlike("add", Buffer.concat([head, encodeMessagePack(tooLarge, form).bytes]), form), false);
}

test("the array around the input counts towards the limits of depth, items and memory", () => {
  const nested = (depth: number): unknown => (depth === 0 ? 0 : [nested(depth - 1)]);
  assertLimit(1, nested(FORM_1_DEPTH_MAX - 1), nested(FORM_1_DEPTH_MAX));
  assertLimit(2, nested(LIMITS.valueDepthMax - 1), nested(LIMITS.valueDepthMax));
  const zeros = (count: number): number[] => new Array(count).fill(0);
  assertLimit(1, zeros(FORM_1_ITEMS_MAX - 2), zeros(FORM_1_ITEMS_MAX - 1));
  // An array takes 48 bytes and 8 for each item, and an empty map takes 184.
  const maps = new Array(Math.floor(LIMITS.valueMemoryBytesMax / 192) - 1).fill(new Map());
  const free = (LIMITS.valueMemoryBytesMax - 2 * 48 - 2 * 8 - maps.length * 192) / 8;
  assertLimit(2, maps.concat(zeros(free)), maps.concat(zeros(free + 1)));
});

test("an inherited key is not a command's name", () => {
  const runtime = runtimeOf(defineMachine("sum", { state: () => ({}), commands: { add: () => 0, reset: () => 0 } }));
  const writer = new ByteWriter();
  runtime.writeCommand(writer, Object.assign(Object.create({ reset: 1 }), { add: 2 }));
  deepStrictEqual(writer.finish(), encode("add", 2));
  throws(() => runtime.writeCommand(writer, Object.create({ add: 2 })), { code: "bad-option" });
});
