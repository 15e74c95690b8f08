import { deepStrictEqual, doesNotMatch, equal, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { runInNewContext } from "node:vm";
import { codePoint } from "../../test/support/code-point.ts";
import fc from "../../test/support/property.ts";
import { SEEDS } from "../../test/support/seeds.ts";
import { LIMITS, MosaikError } from "../env/index.ts";
import { ByteReader, DecodeError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { decodeMessagePack, encodeMessagePack, inlineMessagePack, messagePack } from "./codec.ts";
import { readNamed } from "./value-reader.ts";

const text = fc.oneof(
  fc.string({ unit: codePoint }),
  // Random halves of surrogate pairs.
  fc.array(fc.integer({ min: 0, max: 0xffff }), { maxLength: 90 }).map((codes) => String.fromCharCode(...codes)),
  fc.constantFrom("\ud800", "a\udc00", "\ufeff\ud800", "\ufeffmarked"),
);
const leaf = fc.oneof(
  fc.constantFrom(null, undefined, true, false, -0, Number.NaN, Number.POSITIVE_INFINITY),
  fc.double(),
  fc.bigInt(),
  fc.constantFrom(2n ** 64n, 2n ** 64n - 1n, -(2n ** 63n), -(2n ** 63n) - 1n, 2n ** 200n, -(2n ** 200n)),
  text,
  fc.date({ noInvalidDate: true }),
  fc.uint8Array(),
  fc.int8Array(),
  fc.uint8ClampedArray(),
  fc.int16Array(),
  fc.uint16Array(),
  fc.int32Array(),
  fc.uint32Array(),
  fc.float32Array(),
  fc.float64Array(),
  fc.bigInt64Array(),
  fc.bigUint64Array(),
  fc.uint8Array().map((bytes) => bytes.slice().buffer),
  fc.uint8Array().map((bytes) => new DataView(bytes.slice().buffer)),
);
const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 5 },
    leaf,
    fc.array(tie("value")),
    fc.sparseArray(tie("value"), { maxNumElements: 5, maxLength: 12 }),
    fc.dictionary(
      text.filter((name) => name !== "__proto__"),
      tie("value"),
      { noNullPrototype: true },
    ),
    fc.array(fc.tuple(leaf, tie("value"))).map((entries) => new Map(entries)),
    fc.array(tie("value")).map((items) => new Set(items)),
  ),
}));

const roundTrip = (sent: unknown): unknown => decodeMessagePack(encodeMessagePack(sent, 2).bytes, 2);

describe("form 2 of values", () => {
  it("round-trips, and encodes the copy to the same bytes", () => {
    fc.assert(
      fc.property(value, (sent) => {
        const { bytes, form } = encodeMessagePack(sent, 2);
        const got = decodeMessagePack(bytes, 2);
        deepStrictEqual(got, sent);
        deepStrictEqual(encodeMessagePack(got, 2), { bytes, form });
      }),
      { numRuns: 170 * SEEDS.length },
    );
  });

  it("round-trips an invalid date", () => {
    const { bytes, form } = encodeMessagePack([new Date(Number.NaN)], 2);
    equal(form, 2);
    const [got] = decodeMessagePack(bytes, 2) as [Date];
    ok(got instanceof Date);
    ok(Number.isNaN(got.getTime()));
  });

  it("is detected by both writer and reader, for peers that accept only form 1", () => {
    const seen = new Set<number>();
    fc.assert(
      fc.property(value, (sent) => {
        const { bytes, form } = encodeMessagePack(sent, 2);
        const reader = new ByteReader(bytes);
        reader.valueForm = 2;
        inlineMessagePack.read(reader, bytes.length);
        equal(reader.valueFormSeen, form);
        seen.add(form);
        if (form === 1) {
          deepStrictEqual(messagePack.encode(sent), bytes);
          deepStrictEqual(messagePack.decode(bytes), sent);
        } else {
          throws(() => messagePack.encode(sent), { code: "not-encodable" });
          throws(() => messagePack.decode(bytes), DecodeError);
        }
      }),
      { numRuns: 170 * SEEDS.length },
    );
    deepStrictEqual(seen, new Set([1, 2]));
  });

  it("is required beyond the depth and item limits of form 1, although the encoding is the same", () => {
    const samples = Array.from({ length: 200_000 }, (_, at) => at % 100);
    equal(encodeMessagePack(samples, 2).form, 2);
    deepStrictEqual(roundTrip(samples), samples);
    throws(() => messagePack.decode(encodeMessagePack(samples, 2).bytes), DecodeError);
    let deep: unknown = 1;
    for (let level = 0; level < LIMITS.valueDepthMax; level += 1) deep = [deep];
    equal(encodeMessagePack(deep, 2).form, 2);
    deepStrictEqual(roundTrip(deep), deep);
    throws(() => encodeMessagePack([deep], 2), { code: "not-encodable" });
  });

  it("allows large Maps and Sets of numbers, unless too many hashes collide", () => {
    const times = Array.from({ length: 100_000 }, (_, at) => 1_700_000_000_000 + at);
    for (const value of [new Set(times), new Map(times.map((time, at) => [at % 2 === 0 ? time : -at, at / 4]))]) {
      deepStrictEqual(roundTrip(value), value);
    }
    // V8 hashes the lowest 64 bits only.
    const alike = Array.from({ length: 1_000 }, (_, at) => BigInt(at + 1) << 64n);
    throws(() => encodeMessagePack(new Set(alike), 2), { code: "not-encodable", message: /too many hash collisions/ });
    const asSet = Uint8Array.from([0xd4, 5, 0, ...encodeMessagePack(alike, 2).bytes]);
    throws(() => decodeMessagePack(asSet, 2), DecodeError);
  });

  it("is detected per value, so a later value of the same message may be form 1", () => {
    const writer = new ByteWriter();
    writer.valueForm = 2;
    inlineMessagePack.write(writer, -0);
    equal(writer.valueFormSeen, 2);
    writer.valueFormSeen = 1;
    inlineMessagePack.write(writer, ["add", { amount: 1 }]);
    equal(writer.valueFormSeen, 1);
    throws(() => inlineMessagePack.write(writer, [-0, () => 1]), { code: "not-encodable" });
    equal(writer.valueFormSeen, 1);
    const reader = new ByteReader(writer.finish());
    reader.valueForm = 2;
    ok(Object.is(inlineMessagePack.read(reader, 9), -0));
    deepStrictEqual(readNamed(reader), { name: "add", input: { amount: 1 } });
    equal(reader.remaining, 0);
  });

  it("encodes plain data of another realm like local data", () => {
    const foreign: unknown = runInNewContext(
      `({ list: [1, { a: "b" }], at: new Date(5), map: new Map([[1, 2]]), bytes: new Uint8Array([1, 2]) })`,
    );
    const own = { list: [1, { a: "b" }], at: new Date(5), map: new Map([[1, 2]]), bytes: Uint8Array.of(1, 2) };
    deepStrictEqual(messagePack.encode(foreign), messagePack.encode(own));
    const others: unknown = runInNewContext("({ set: new Set([1]), floats: new Float32Array([0.5]) })");
    deepStrictEqual(roundTrip(others), { set: new Set([1]), floats: Float32Array.of(0.5) });
    throws(() => messagePack.encode(runInNewContext("new (class Order {})()")), { code: "not-encodable" });
  });
});

describe("a rejected value", () => {
  class Buyer {}
  const refused: [string, unknown, string][] = [
    [
      "a class instance",
      { orders: [1, 2, 3, { buyer: new Buyer() }] },
      "state.orders[3].buyer is an instance of Buyer: use a plain copy",
    ],
    ["a function", { run: () => 1 }, "state.run is a function"],
    ["a promise", [Promise.resolve(1)], "state[0] is a Promise (is an `await` missing?)"],
    ["one in a map", new Map([["k", { f: Symbol("x") }]]), "state.get(…).f is a symbol"],
    ["one in a set", new Set([new Buyer()]), "state.values() is an instance of Buyer: use a plain copy"],
    ["one under a key that is data", { "ada@example.org": () => 1 }, "state[…] is a function"],
    ["the whole", new Buyer(), "state is an instance of Buyer: use a plain copy"],
  ];
  for (const [name, whole, message] of refused) {
    it(`is named by its path: ${name}`, () => {
      throws(
        () => encodeMessagePack(whole, 2, "state"),
        (error) => {
          ok(MosaikError.is(error, "not-encodable"), String(error));
          ok(error.message.startsWith(message), error.message);
          equal(error.details.rejected[0], whole);
          return true;
        },
      );
    });
  }

  it("is named by its path even if only some peers cannot read it", () => {
    const message = /^value\.tags is an instance of Set, which not all peers can read yet/;
    throws(() => messagePack.encode({ tags: new Set([1]) }), { message });
  });

  it("has a short error message that reveals no data, however deeply it is nested", () => {
    const cycle: Record<string, unknown> = { secret: "hunter2" };
    cycle.self = cycle;
    throws(
      () => encodeMessagePack(cycle, 2),
      (error) => {
        ok(error instanceof Error);
        ok(error.message.length < 200, error.message);
        doesNotMatch(error.message, /hunter2/);
        return true;
      },
    );
  });
});
