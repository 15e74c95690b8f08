import { deepEqual, equal, throws } from "node:assert/strict";
import { it } from "node:test";
import { runInNewContext, runInThisContext } from "node:vm";
import { tagged } from "../typed-json/index.ts";
import { toBoardValue } from "./bull-board-values.ts";

const REJECTED = Symbol("not-encodable");
const ZEROS = "0".repeat(8_192);

/**
 * The source of a value, what `tagged` writes, and what Bull Board gets if that is different. Both forms are released.
 */
const WRITTEN: readonly (readonly [source: string, typed: unknown, board?: unknown])[] = [
  ['[null, true, "\\ud800", 0.1, 1e21]', [null, true, "\ud800", 0.1, 1e21]],
  ["[NaN, Infinity, -Infinity]", [{ $number: "NaN" }, { $number: "Infinity" }, { $number: "-Infinity" }]],
  ["-0", { $number: "-0" }, 0],
  ["2 ** 53", { $number: "9007199254740992" }, 2 ** 53],
  ["-5n", { $bigint: "-5" }],
  ["-(16n ** 8192n) * 2n", { $bigint: `-0x2${ZEROS}` }, { $bigint: `${-(16n ** 8_192n) * 2n}` }],
  ["undefined", { $undefined: true }, null],
  ["({ a: undefined })", { a: { $undefined: true } }, {}],
  ["[undefined, ,]", [{ $undefined: true }, { $undefined: true }], [null, null]],
  ["new Date(0)", { $date: "1970-01-01T00:00:00.000Z" }],
  ["new Date(NaN)", { $date: null }],
  ['Object.assign(new Date(0), { toJSON: () => "noon" })', { $date: "noon" }],
  ["new (class Day extends Date {})(0)", REJECTED, { $date: "1970-01-01T00:00:00.000Z" }],
  ["Uint8Array.of(0, 251, 255).subarray(1)", { $bytes: "+/8=" }],
  ["new Uint8Array(0)", { $bytes: "" }],
  ["Buffer.of(1)", { $bytes: "AQ==" }],
  ["Uint8ClampedArray.of(1)", { $Uint8ClampedArray: "AQ==" }, { 0: 1 }],
  ["Int16Array.of(257)", { $Int16Array: "AQE=" }, { 0: 257 }],
  ["BigInt64Array.of(-1n)", { $BigInt64Array: "//////////8=" }, { 0: { $bigint: "-1" } }],
  ["new ArrayBuffer(1)", { $ArrayBuffer: "AA==" }, {}],
  ["new DataView(new ArrayBuffer(1))", { $DataView: "AA==" }, {}],
  ["new Map([[1n, new Set([NaN])]])", { $map: [[{ $bigint: "1" }, { $set: [{ $number: "NaN" }] }]] }],
  ["new Map([[undefined, -0]])", { $map: [[{ $undefined: true }, { $number: "-0" }]] }, { $map: [[null, 0]] }],
  ["new Set([undefined])", { $set: [{ $undefined: true }] }, { $set: [null] }],
  ["new (class Index extends Map { toJSON() {} })([[1, 2]])", REJECTED, { $map: [[1, 2]] }],
  ["new (class Tags extends Set {})([1])", REJECTED, { $set: [1] }],
  ["new (class Row extends Array {})(1, 2)", REJECTED, [1, 2]],
  ["new (class Order { id = 1n })()", REJECTED, { id: { $bigint: "1" } }],
  ["Object.assign(Object.create(null), { a: 1 })", { a: 1 }],
  [`JSON.parse('{"__proto__":1}')`, JSON.parse('{"__proto__":1}')],
  ["({ $set: 1 })", { $object: { $set: 1 } }, { $$set: 1 }],
  ["({ $other: 1 })", { $object: { $other: 1 } }, { $other: 1 }],
  ["({ $date: 1, $$map: 2 })", { $date: 1, $$map: 2 }, { $$date: 1, $$$map: 2 }],
  ["({ toJSON: () => ({ $set: 1n }) })", REJECTED, { $$set: { $bigint: "1" } }],
  ["({ toJSON: () => 1n })", REJECTED, "{ toJSON: [Function: toJSON] }"],
  ['[/a/, new Error("a"), new WeakMap(), new Number(1)]', REJECTED, [{}, {}, {}, 1]],
  ["[() => {}]", REJECTED, [null]],
  ["Symbol()", REJECTED, null],
  ["((cycle) => (cycle.push(cycle), cycle))([])", REJECTED, "<ref *1> [ [Circular *1] ]"],
];

for (const [source, typed, board = typed] of WRITTEN) {
  it(`keeps the released type tags of ${source}`, () => {
    for (const value of [runInThisContext(source), runInNewContext(source, { Buffer })]) {
      if (typed === REJECTED) throws(() => tagged(value), { code: "not-encodable" });
      else equal(JSON.stringify(tagged(value)), JSON.stringify(typed));
      deepEqual(toBoardValue(value), board);
    }
  });
}
