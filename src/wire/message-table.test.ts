import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { DecodeError } from "./byte-reader.ts";
import * as field from "./field-codecs.ts";
import { exact, extensible, kindsOf, taggedDecoder } from "./message-table.ts";

const of = (...bytes: number[]): Uint8Array => Uint8Array.from(bytes);

test("fields are written in the order of their declaration, not in that of the value", () => {
  const row = exact(16, { count: field.varint(), name: field.text(4), next: field.optional(field.bool) });
  deepEqual(row.encode({ next: true, name: "a", count: 300 }), of(0xac, 2, 1, 0x61, 1, 1));
  deepEqual(row.decode(of(7, 0, 0)), { count: 7, name: "", next: undefined });
});

test("only an extensible message ignores bytes after its last field", () => {
  deepEqual(extensible(16, { read: field.bool }).decode(of(1, 9)), { read: true });
  throws(() => exact(16, { read: field.bool }).decode(of(1, 9)), DecodeError);
});

test("each field accepts its limit, and rejects one more", () => {
  const cases: readonly (readonly [field.Field<unknown>, Uint8Array, Uint8Array])[] = [
    [field.varint(2), of(2), of(3)],
    [field.bytes(2), of(2, 0, 0), of(3, 0, 0, 0)],
    [field.text(2), of(2, 97, 97), of(3, 97, 97, 97)],
    [field.truncatedText(2), of(2, 97, 97), of(3, 97, 97, 97)],
    [field.list(field.bool, 2), of(2, 0, 0), of(3, 0, 0, 0)],
    [field.rest(2), of(0, 0), of(0, 0, 0)],
  ];
  for (const [body, longest, tooLong] of cases) {
    const row = exact(16, body);
    deepEqual(row.encode(row.decode(longest)), longest);
    throws(() => row.decode(tooLong), /3 is above its limit of 2/);
  }
});

test("a list rejects a count that the remaining bytes cannot hold before it reads an item", () => {
  const row = exact(16, field.list(field.record({ a: field.u32, b: field.bool }), 9));
  equal(row.decode(of(2, ...new Uint8Array(10))).length, 2);
  throws(() => row.decode(of(2, ...new Uint8Array(9))), /count exceeds the remaining bytes/);
});

test("an absent trailing field has no bytes and no key, and no field may follow it", () => {
  const row = extensible(16, { a: field.trailing(field.varint()), b: field.trailing(field.varint()) });
  deepEqual([row.decode(of()), row.decode(of(1)), row.decode(of(1, 2))], [{}, { a: 1 }, { a: 1, b: 2 }]);
  deepEqual([row.encode({}), row.encode({ a: 0 })], [of(), of(0)]);
  throws(() => row.encode({ b: 2 }), /absent trailing field/);
});

test("decoded bytes do not share memory with the payload", () => {
  const payload = of(1, 7);
  const value = exact(16, field.bytes(1)).decode(payload);
  payload.fill(0);
  deepEqual(value, of(7));
});

test("a table tags messages with the name of their row, skips unknown kinds, and rejects a kind that is used twice", () => {
  const decode = taggedDecoder({ ping: exact(16, {}), pong: exact(17, { isLast: field.bool }) });
  deepEqual(
    [decode(16, of()), decode(17, of(1)), decode(18, of(9))],
    [{ type: "ping" }, { type: "pong", isLast: true }, undefined],
  );
  const twice = { ping: exact(16, {}), pong: exact(16, {}) };
  throws(() => taggedDecoder(twice), /different kind/);
  throws(() => kindsOf(twice), /different kind/);
});
