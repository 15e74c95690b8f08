import { deepEqual, equal, notEqual, ok } from "node:assert/strict";
import { describe, test } from "node:test";
import { runInNewContext } from "node:vm";
import fc from "../../../../test/support/property.ts";
import { LIMITS } from "../../../env/index.ts";
import { copyOf, trialCopyOf } from "./plain-copy.ts";

class Thing {
  readonly #secret = 5;
  get secret(): number {
    return this.#secret;
  }
}

/** Each object that can be reached, once. */
function objectsOf(value: unknown, found = new Set<object>()): Set<object> {
  if (typeof value !== "object" || value === null || found.has(value)) return found;
  found.add(value);
  const inner =
    value instanceof Map ? [...value].flat(1) : value instanceof Set ? [...value] : (Object.values(value) as unknown[]);
  if (!ArrayBuffer.isView(value)) for (const item of inner) objectsOf(item, found);
  return found;
}

const plain = fc.letrec((tie) => ({
  node: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    fc.oneof(fc.string(), fc.double(), fc.constant(null), fc.constant(undefined), fc.bigInt(), fc.date()),
    fc.uint8Array({ maxLength: 100 }),
    fc.float64Array({ maxLength: 5 }),
    fc.array(tie("node"), { maxLength: 20 }),
    fc.sparseArray(tie("node"), { maxLength: 10 }),
    fc.dictionary(fc.string(), tie("node"), { maxKeys: 20 }),
    fc.array(fc.tuple(tie("node"), tie("node")), { maxLength: 20 }).map((items) => new Map(items)),
    fc.array(tie("node"), { maxLength: 20 }).map((items) => new Set(items)),
  ),
})).node;

describe("a copy of plain data", () => {
  test("is equal, and shares no object with the original", () => {
    fc.assert(
      fc.property(plain, (value) => {
        const copy = copyOf(value);
        deepEqual(copy, value);
        const originals = objectsOf(value);
        for (const object of objectsOf(copy)) ok(!originals.has(object));
      }),
      { numRuns: 300, seed: 7 },
    );
  });

  test("keeps the order of fields and entries", () => {
    const value = {
      b: 1,
      a: { d: 1, c: 2 },
      map: new Map<unknown, unknown>([
        ["z", {}],
        ["y", 1],
      ]),
      set: new Set([3, 1, 2]),
    };
    const copy = copyOf(value);
    deepEqual(Object.keys(copy), ["b", "a", "map", "set"]);
    deepEqual(Object.keys(copy.a), ["d", "c"]);
    deepEqual([...copy.map.keys()], ["z", "y"]);
    deepEqual([...copy.set], [3, 1, 2]);
  });

  test("keeps shared references, however many objects there are", () => {
    const first = { id: 1 };
    const orders = [first, ...Array.from({ length: 50 }, (_, id) => ({ id }))];
    const copy = copyOf({ orders, first, last: orders[50] });
    equal(copy.orders[0], copy.first);
    equal(copy.orders[50], copy.last);
    notEqual(copy.first, first);
  });

  test("may hold itself, and may be as deep as memory allows", () => {
    const ring: { self?: unknown } = {};
    ring.self = ring;
    const copy = copyOf(ring);
    equal(copy.self, copy);
    let deep: unknown[] = [];
    for (let level = 0; level < 100_000; level++) deep = [deep];
    let inner: unknown = copyOf(deep);
    let levels = 0;
    while (Array.isArray(inner) && inner.length > 0) {
      inner = inner[0];
      levels++;
    }
    equal(levels, 100_000);
  });

  test("keeps values that are not plain data by reference, even nested ones", () => {
    const thing = new Thing();
    const call = (): number => 1;
    equal(copyOf(thing), thing);
    equal(copyOf(call), call);
    const copy = copyOf({ things: [thing], call, text: /a/ });
    equal(copy.things[0]?.secret, 5);
    equal(copy.things[0], thing);
    equal(copy.call, call);
  });

  test("keeps the class of bytes and numbers", () => {
    const buffer = Buffer.from("abc");
    const copy = copyOf({ buffer, floats: Float32Array.of(1.5) });
    equal(copy.buffer.toString(), "abc");
    copy.buffer[0] = 0;
    equal(buffer.toString(), "abc");
    ok(copy.floats instanceof Float32Array);
  });

  test("is made of plain data of other realms as well", () => {
    const source =
      "({ list: [{ a: 1 }], map: new Map([[1, {}]]), set: new Set([[]]), at: new Date(5), bytes: Uint8Array.of(7) })";
    const foreign = runInNewContext(source) as { list: { a: number }[]; map: Map<number, object>; at: Date };
    const copy = copyOf(foreign);
    (copy.list[0] as { a: number }).a = 2;
    copy.list.push({ a: 3 });
    copy.map.clear();
    copy.at.setTime(0);
    deepEqual([foreign.list.length, foreign.list[0]?.a, foreign.map.size, foreign.at.getTime()], [1, 1, 1, 5]);
  });

  test("keeps the extra fields of a RegExp match", () => {
    equal(copyOf("a-b".match(/(?<first>\w)/))?.groups?.["first"], "a");
  });

  test("treats `__proto__` as an ordinary field", () => {
    const value = JSON.parse('{"__proto__":{"a":1}}') as object;
    const copy = copyOf(value);
    deepEqual(Object.keys(copy), ["__proto__"]);
    equal(Object.getPrototypeOf(copy), Object.prototype);
  });
});

describe("the copy of a state for a trial", () => {
  test("keeps shared references, because a command may depend on them", () => {
    const order = { id: 1 };
    const copy = trialCopyOf({ last: order, open: new Set([order]) });
    deepEqual([copy?.last === order, copy?.open.has(copy.last)], [false, true]);
  });

  test("is not made if it would share a value with the state", () => {
    for (const bad of [/a/, () => 1, Symbol()])
      for (const inner of [{ bad }, [bad], new Set([bad]), new Map([[bad, 1]]), new Map([[1, bad]])])
        equal(trialCopyOf({ inner }), undefined);
  });

  test("is not made of too many objects, values or keys", () => {
    const statesWith = (more: number): object[] => [
      Array.from({ length: LIMITS.trialObjectsMax - 1 + more }, () => ({})),
      new Array(LIMITS.trialValuesMax + more).fill(0),
      { ...new Array(LIMITS.trialObjectsMax + more).fill(0) },
    ];
    for (const more of [0, 1]) for (const state of statesWith(more)) equal(trialCopyOf(state) === undefined, more > 0);
  });
});
