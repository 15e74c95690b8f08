import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { DifferenceSearch } from "./first-difference.ts";

/** @returns the path, `rounded` or `equal` */
function verdictOf(saved: unknown, replayed: unknown, ignoresOrder = false): string {
  const search = new DifferenceSearch(ignoresOrder);
  const steps = search.find({ at: saved }, { at: replayed });
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value ?? (search.hasRounded ? "rounded" : "equal");
}

test("only fractions are compared with a tolerance", () => {
  const near = 1 + 1e-13;
  for (const value of [0.1, -7.5, 1e-200, 2 ** 60, 3]) equal(verdictOf(value, value * near), "rounded", `${value}`);
  equal(verdictOf(Float64Array.of(0.1), Float64Array.of(0.1 * near)), "rounded");
  const different = [
    [0.1, 0.1 + 1e-12],
    [1e15, 1e15 + 1],
    [0, 1e-300],
    [Infinity, -Infinity],
    [Infinity, 1],
    [NaN, 1],
  ];
  for (const [saved, replayed] of different) equal(verdictOf(saved, replayed), ".at", `${saved}`);
});

test("the path leads to the first difference, and has no key of a table", () => {
  equal(verdictOf([{ a: 1 }, { a: 1 }], [{ a: 1 }, { a: 1, b: 0 }]), ".at[1].b");
  equal(verdictOf(new Map([["ada", { cents: 1 }]]), new Map([["ada", { cents: 2 }]])), ".at.get(…).cents");
  equal(verdictOf({ "ada@example.com": 1 }, {}), ".at[…]");
  const pairs = [
    [[1], [1, 2]],
    [new Date(1), new Date(2)],
    [[], {}],
    [null, {}],
    [Uint8Array.of(1), Uint8Array.of(2)],
    [1, 1n],
  ];
  for (const [saved, replayed] of pairs) equal(verdictOf(saved, replayed), ".at");
  equal(verdictOf(Object.assign([], { 4e9: 1 }), Object.assign([], { 4e9: 2 })), ".at[4000000000]");
});

test("the order of keys never counts, and that of a table only without a migration", () => {
  equal(verdictOf({ a: 1, b: 2, c: undefined }, { b: 2, a: 1 }), "equal");
  const [saved, replayed] = [new Set([1, { id: 2 }, 3]), new Set([3, 1, { id: 2 }])];
  deepEqual([verdictOf(saved, replayed), verdictOf(saved, replayed, true)], [".at.values()", "equal"]);
  equal(verdictOf(saved, new Set([3, 4, { id: 2 }]), true), ".at.values()");
});
