import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { hash } from "../identity/index.ts";
import { DecodeError } from "../wire/index.ts";
import {
  boolean,
  list,
  number,
  numbers,
  object,
  optional,
  optionalFinite,
  peerId,
  text,
  texts,
} from "./schema-builders.ts";

const read = object({
  name: text,
  count: number,
  isUp: boolean,
  tags: texts,
  points: numbers,
  peers: list(object({ id: peerId })),
  lag: optional(number),
  priority: optionalFinite,
});
const GOOD = { name: "ada", count: 0, isUp: true, tags: ["a"], points: [1], peers: [{ id: hash("bob") }] };

test("unknown fields are dropped, and null counts as missing in an optional field", () => {
  const sent = { ...GOOD, later: 1, peers: [{ id: hash("bob"), later: 1 }], lag: null, priority: -1 };
  deepEqual(read(sent), { ...GOOD, lag: undefined, priority: -1 });
});

test("inherited properties are ignored", () => {
  equal(read(Object.assign(Object.create({ lag: 3 }), GOOD)).lag, undefined);
});

test("texts and lists may reach their limits", () => {
  equal(read({ ...GOOD, name: "x".repeat(4_096), points: Array(4_096).fill(0) }).points.length, 4_096);
});

test("a missing, mistyped or oversized field is rejected by name", () => {
  const wrong = {
    name: [undefined, null, 1, "x".repeat(4_097)],
    count: [-1, "1", Number.POSITIVE_INFINITY],
    isUp: [1],
    tags: ["a", [1], ["x".repeat(4_097)], Array(4_097).fill("")],
    points: [[-1], [null]],
    peers: [{}, Array(4_097).fill(GOOD.peers[0])],
    lag: ["1"],
    priority: [null, "1"],
  };
  for (const [field, values] of Object.entries(wrong)) {
    const isNamed = (error: unknown): boolean => error instanceof DecodeError && error.message.includes(`\`${field}\``);
    for (const value of values) throws(() => read({ ...GOOD, [field]: value }), isNamed);
  }
  for (const peer of [null, 1, { id: "bob" }]) throws(() => read({ ...GOOD, peers: [peer] }), DecodeError);
});
