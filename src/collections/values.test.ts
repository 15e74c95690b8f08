import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { codePoint } from "../../test/support/code-point.ts";
import fc from "../../test/support/property.ts";
import { decodeMessagePack, encodeMessagePackText } from "../wire/index.ts";
import { bytesOf, smallIntegerIn, textOfValue, Values } from "./values.ts";

const values = new Values<unknown, unknown>("texts", undefined, undefined);

test("a text comes back as it was, whatever its length and its characters", () => {
  for (const character of ["a", "\0", "\x7f", "\x80", "é", "ÿ", "€", "𝄞"]) {
    for (const length of [0, 1, 15, 31, 32, 127, 128, 255, 256, 65_536]) {
      for (const text of [character.repeat(length), `a${character.repeat(length)}a`]) {
        equal(values.decode(values.encode(text)), text, `${length} times ${JSON.stringify(character)}`);
      }
    }
  }
});

test("a stored text of another length than it says is refused, as any broken value", () => {
  const stored = values.encode("a".repeat(40));
  for (const broken of [stored.slice(0, -1), `${stored}a`, stored.slice(0, 1), ""]) {
    throws(() => values.decode(broken), `${broken.length} of ${stored.length} bytes`);
  }
});

test("the fast paths write and read what the codec does", () => {
  const edges = [0x20, 0x80, 0x100, 0x10000, 2 ** 31, 2 ** 32].flatMap((edge) => [edge - 1, edge, -edge]);
  const lengths = [0, 0x1f, 0x20, 0xff, 0x100, 0xffff, 0x10000];
  const texts = ["a", "é", "\ud800", "\ufeff"].flatMap((one) =>
    lengths.map((length) => [one.repeat(length)] as [string]),
  );
  const arbitrary = fc.oneof(fc.nat(2 ** 33), fc.double(), fc.string(), fc.string({ unit: codePoint }));
  const isSame = (value: unknown) => {
    const stored = encodeMessagePackText(value, 2);
    equal(textOfValue(value), stored);
    equal(values.decode(stored), value);
  };
  fc.assert(fc.property<[unknown]>(arbitrary, isSame), {
    examples: [[-0], ...edges.map((edge) => [edge] as [number]), ...texts],
  });
});

test("any bytes that pass for a small integer mean the same to the codec", () => {
  for (let tag = 0; tag < 0x100; tag++) {
    for (const rest of ["", "\0", "\xff", "\0\x01", "\x01\x02\x03", "\xff\xfe\xfd\xfc", "\0\0\xff\xff", "\0\0\0\0\0"]) {
      const stored = String.fromCharCode(tag) + rest;
      const number = smallIntegerIn(stored);
      if (number !== undefined) equal(decodeMessagePack(bytesOf(stored), 2), number);
    }
  }
  equal(smallIntegerIn("\xcd\x01\x02"), 258);
});

test("a decoded value is not changed by later reads, whatever its size", () => {
  const thingOf = (length: number) => ({
    bytes: new Uint8Array(length).fill(length),
    floats: new Float64Array([length]),
    text: `é${length}`,
  });
  const lengths = [0, 1, 100, ...Array.from({ length: 100 }, (_, at) => 4_000 + at), 5_000];
  const decoded = lengths.map((length) => values.decode(values.encode(thingOf(length))));
  deepEqual(decoded, lengths.map(thingOf));
});

test("a truncated object is rejected, even right after the whole one was read", () => {
  const stored = values.encode({ id: "first", tags: ["a", 1.5] });
  for (let length = 0; length < stored.length; length++) {
    values.decode(stored);
    throws(() => values.decode(stored.slice(0, length)), { name: "DecodeError" });
  }
});
