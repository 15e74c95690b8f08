import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../../../test/support/property.ts";
import { ChunkedArray } from "./chunked-array.ts";

test("a sequence does what an array does, and its copies stay as they were", () => {
  const splice = fc.record({ start: fc.nat(), deleted: fc.nat(1_500), added: fc.nat(1_500), copies: fc.boolean() });
  fc.assert(
    fc.property(fc.array(splice, { maxLength: 25 }), (steps) => {
      const sequence = new ChunkedArray<number>();
      const array: number[] = [];
      const copies: { readonly copy: ChunkedArray<number>; readonly expected: readonly number[] }[] = [];
      let next = 0;
      for (const { start, deleted, added, copies: isCopied } of steps) {
        if (isCopied) copies.push({ copy: sequence.fork(), expected: [...array] });
        const at = start % (array.length + 1);
        const count = Math.min(deleted, array.length - at);
        const items = Array.from({ length: added % 7 === 0 ? added : added % 7 }, () => next++);
        deepEqual(sequence.splice(at, count, items), array.splice(at, count, ...items));
        sequence.push(next);
        array.push(next++);
        equal(sequence.length, array.length);
        equal(sequence.at(at), array[at]);
      }
      deepEqual([...sequence], array);
      deepEqual([...sequence], array);
      for (const index of [0, array.length >> 1, array.length]) {
        equal(sequence.at(index), array[index]);
        deepEqual([...sequence.from(index)], array.slice(index));
      }
      for (const { copy, expected } of copies) deepEqual([...copy], expected);
    }),
    { numRuns: 200 },
  );
});

test("a sorted sequence finds the place of an item", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(900), { maxLength: 2_000 }), fc.nat(900), (values, bound) => {
      const sequence = new ChunkedArray<number>();
      const array: number[] = [];
      for (const [at, value] of values.entries()) {
        sequence.insertAfter((item) => item <= value, value);
        array.push(value);
        if (at % 3 !== 0) continue;
        array.sort((a, b) => a - b);
        const first = array.findIndex((item) => item >= bound);
        if (first === -1) continue;
        array.splice(first, 1);
        sequence.removeAfter((item) => item < bound);
      }
      array.sort((a, b) => a - b);
      const lower = array.filter((item) => item < bound);
      equal(
        sequence.count((item) => item < bound),
        lower.length,
      );
      deepEqual([...sequence.after((item) => item < bound)], array.slice(lower.length));
      deepEqual([...sequence.before((item) => item < bound)], lower.reverse());
    }),
    { numRuns: 100 },
  );
});
