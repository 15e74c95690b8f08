import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { DecodeError, decodeMessagePack, encodeMessagePack } from "../../../wire/index.ts";
import { comparedChunks, fromPlainChunks, plainChunks } from "./plain-chunks.ts";

const bare = (fields: object = {}): Record<string, unknown> => Object.assign(Object.create(null), fields);
const encoded = (chunks: Iterable<unknown>): string[] =>
  Array.from(chunks, (chunk) => Buffer.from(encodeMessagePack(chunk, 2).bytes).toString("hex"));
const restore = (pieces: readonly string[]): object =>
  fromPlainChunks(pieces.map((piece) => decodeMessagePack(Buffer.from(piece, "hex"), 2)));
const copy = (state: object): object => restore(encoded(plainChunks(state)));

test("a bare record stays bare wherever it is, and its neighbors keep their prototype", () => {
  const large = bare(Object.fromEntries(Array.from({ length: 600 }, (_, at) => [`k${at}`, at % 2 ? {} : bare()])));
  for (const inner of [bare(), bare({ 7: {}, a: bare({ b: [{}, bare()] }) }), large]) {
    const map = new Map<unknown, unknown>([
      [{}, inner],
      [bare({ id: 1 }), { inner }],
      [bare({ id: 2 }), [inner, {}]],
    ]);
    for (const state of [inner, { inner, map }, map, [{}, inner], new Set([inner, {}])]) deepEqual(copy(state), state);
  }
});

test("an empty prototype counts as none, but that of another realm does not", () => {
  const state = { parsed: Object.create(bare()), foreign: runInNewContext("({})") };
  deepEqual(copy(state), { parsed: bare(), foreign: {} });
});

test("a bare record keeps the field `__proto__` and its order, even next to its alias", () => {
  const tricky = (value: unknown): object => {
    const record = bare({ first: 1 });
    for (const key of ["__proto__", "__proto___", "last"]) record[key] = key === "__proto__" ? value : key;
    return record;
  };
  for (const state of [tricky(1), { rows: [new Map([[1, tricky(tricky({ polluted: true }))]])] }]) {
    deepEqual(copy(state), state);
    deepEqual(encoded(comparedChunks(copy(state))), encoded(comparedChunks(state)));
  }
  equal(Reflect.get({}, "polluted"), undefined);
});

test("only a state with a bare record has new bytes, and its digest has the old ones", () => {
  // What 0.9.0 writes for both states.
  const old = ["920000", "920192a6636f756e747381a374656101", "9102"];
  const [plain, withBare] = [{ counts: { tea: 1 } }, { counts: bare({ tea: 1 }) }];
  deepEqual([encoded(plainChunks(plain)), encoded(comparedChunks(withBare)), restore(old)], [old, old, plain]);
  const listed = ["920000", "930192a6636f756e747381a3746561019100", "9102"];
  deepEqual([encoded(plainChunks(withBare)), restore(listed)], [listed, withBare]);
});

test("invalid places, and an alias in an ordinary object, are rejected", () => {
  for (const places of [5, [1], ["length"], [-1]])
    throws(() => fromPlainChunks([[0, 0], [1, ["a", {}], places], [2]]), DecodeError);
  throws(() => fromPlainChunks([[0, 0, undefined, [], "a"], [1, ["a", {}]], [2]]), DecodeError);
});
