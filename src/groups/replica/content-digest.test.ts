import { equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { decodeMessagePack, encodeMessagePack } from "../../wire/index.ts";
import { contentDigest } from "./content-digest.ts";

function digest(value: unknown): number {
  const steps = contentDigest(value);
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
  }
}

const LONG = "x".repeat(600);
const VALUES = [
  ...[
    0,
    1,
    0.5,
    Number.NaN,
    1n,
    "",
    "1",
    `${LONG}a`,
    `${LONG}b`,
    null,
    true,
    false,
    new Date(1),
    Buffer.of(1),
    Float64Array.of(1),
  ],
  ...[[], {}, new Map(), new Set(), [1, 2], [2, 1], [[1], 2], [undefined], new Set([1, 2]), new Set([2, 1])],
  ...[{ a: 1, b: 2 }, { a: 2, b: 1 }, { a: { b: 1 } }, { ab: 1 }, new Map([[1, 2]]), new Map([[2, 1]])],
];

test("different values have different digests, which survive a snapshot", () => {
  equal(new Set(VALUES.map(digest)).size, VALUES.length);
  equal(digest(decodeMessagePack(encodeMessagePack(VALUES, 2).bytes, 2)), digest(VALUES));
});

test("the digests are those that 0.8.0 has logged", () => {
  equal(digest(VALUES), 2_572_071_440);
});

test("the order of keys and undefined properties do not count", () => {
  equal(digest([{ a: 1, b: { c: 2, d: 3 } }]), digest([{ b: { d: 3, c: 2, e: undefined }, a: 1 }]));
});

test("a deep state has a digest, but a cycle has none", () => {
  const last: { next?: object } = {};
  let first = last;
  for (let depth = 0; depth < 20_000; depth++) first = { next: first };
  equal(digest({ a: first, b: first }), digest({ b: first, a: first }));
  last.next = first;
  throws(() => digest(first), /circular/);
});
