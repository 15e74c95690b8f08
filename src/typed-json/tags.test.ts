import { deepEqual, equal, throws } from "node:assert/strict";
import { it } from "node:test";
import { runInNewContext, runInThisContext } from "node:vm";
import { LIMITS } from "../env/index.ts";
import { hasInexactNumber, tagged, untagged } from "./index.ts";

function roundTrip(value: unknown): unknown {
  const json = JSON.stringify(tagged(value));
  equal(hasInexactNumber(json), false);
  return untagged(JSON.parse(json));
}

it("keeps every kind of value, also from another realm", () => {
  const source = `[-0, NaN, -Infinity, 2 ** 53, 1e21, 5e-324, 0.1 + 0.2, 0n, -5n, -(7n ** 50000n), 2n ** 32766n, undefined, "\\ud800",
    new Date(-1e15), new Map([[{}, new Set([1n])]]), new Uint8Array(20000).fill(200).subarray(1), new ArrayBuffer(2), Float64Array.of(1),
    new DataView(new ArrayBuffer(3)), { $set: 1 }, JSON.parse('{"__proto__":{"a":1}}')]`;
  deepEqual(roundTrip(runInThisContext(source)), runInThisContext(source));
  deepEqual(roundTrip(runInNewContext(source)), runInThisContext(source));
});

it("rejects what a member cannot store", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  const instances = [new (class Order {})(), new (class Index extends Map {})(), new (class Row extends Array {})()];
  for (const value of [() => {}, Symbol(), /a/, new Error("a"), Promise.resolve(), cycle, ...instances]) {
    throws(() => tagged({ value }), { code: "not-encodable" });
  }
});

it("reads the deepest value that can be stored, and rejects deeper input", () => {
  let value: unknown = 1;
  for (let depth = 0; depth < LIMITS.valueDepthMax; depth += 1) value = new Map([[1, value]]);
  equal(JSON.stringify(tagged(roundTrip([value]))), JSON.stringify(tagged([value])));
  throws(() => untagged(JSON.parse("[".repeat(9_000) + "]".repeat(9_000))), { code: "bad-option" });
});

it("rejects megabytes of invalid text without quoting it", () => {
  const zeros = "0".repeat(2_000_000);
  const values = [{ $bigint: zeros }, { $date: "T".repeat(2_000_000) }, { $number: `${zeros}x` }, { $Function: "" }];
  for (const value of values) throws(() => untagged(value), { code: "bad-option", message: /^.{1,99}$/ });
  equal(hasInexactNumber(`1.${zeros}1`), true);
  equal(hasInexactNumber(`["\\"1${zeros}"]`), false);
});

it("shows the keys of maps and sets to a guard", () => {
  const seen: unknown[] = [];
  untagged(tagged([new Set([1n]), new Map([[2, 3]])]), (keys) => seen.push(keys));
  deepEqual(seen, [[1n], [2]]);
});
