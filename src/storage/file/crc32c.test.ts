import { equal, notEqual } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../../test/support/property.ts";
import { crc32c } from "./crc32c.ts";

test("known answers of RFC 3720, and the check value of the catalogue of CRCs", () => {
  const rows: readonly [bytes: Uint8Array, expected: number][] = [
    [Buffer.from("123456789"), 0xe3069283],
    [new Uint8Array(32), 0x8a9136aa],
    [new Uint8Array(32).fill(0xff), 0x62a8ab43],
    [Uint8Array.from({ length: 32 }, (_, i) => i), 0x46dd794e],
    [Uint8Array.from({ length: 32 }, (_, i) => 31 - i), 0x113fdb5c],
    [new Uint8Array(0), 0],
  ];
  for (const [bytes, expected] of rows) equal(crc32c(bytes), expected);
});

test("an incremental checksum equals that of the whole input, for any split or offset", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200, size: "max" }), fc.nat(200), fc.nat(20), (bytes, cut, from) => {
      const middle = Math.min(cut, bytes.length);
      equal(crc32c(bytes, middle, bytes.length, crc32c(bytes, 0, middle)), crc32c(bytes));
      const start = Math.min(from, bytes.length);
      equal(crc32c(bytes, start), crc32c(bytes.slice(start)));
    }),
  );
});

test("long input has the same sum as its bytes one by one, at any offset in its buffer", () => {
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 100, maxLength: 300 }), fc.nat(20), fc.nat(20), (buffer, offset, from) => {
      const bytes = buffer.subarray(offset);
      let expected = 0;
      for (let at = from; at < bytes.length; at++) expected = crc32c(bytes, at, at + 1, expected);
      equal(crc32c(bytes, from), expected);
    }),
  );
});

test("one flipped bit changes the sum", () => {
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 60 }), fc.nat(), (bytes, where) => {
      const flipped = Uint8Array.from(bytes);
      const at = where % (bytes.length * 8);
      flipped[at >> 3] = (flipped[at >> 3] ?? 0) ^ (1 << (at & 7));
      notEqual(crc32c(flipped), crc32c(bytes));
    }),
  );
});
