import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { describe, test } from "node:test";
import { inspect, isDeepStrictEqual, types } from "node:util";
import fc from "../../../../test/support/property.ts";
import { copyOf } from "../plain/plain-copy.ts";
import { Overlay } from "./overlay.ts";

type Fields = Record<string, unknown>;

/** All that a program can see of a value: classes, order, holes, and which objects are the same. */
function look(value: unknown, seen = new Map<object, number>()): unknown {
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? "-0" : value;
  const number = seen.get(value);
  if (number !== undefined) return `object ${number}`;
  seen.set(value, seen.size);
  if (value instanceof Map) return ["map", value.size, ...[...value].flat(1).map((item) => look(item, seen))];
  if (value instanceof Set) return ["set", value.size, ...[...value].map((item) => look(item, seen))];
  if (types.isDate(value)) return ["date", value.getTime()];
  if (types.isTypedArray(value)) return ["typed", value[Symbol.toStringTag], ...[...value].map(String)];
  const fields = Reflect.ownKeys(value).map((key) => [String(key), look((value as Fields)[String(key)], seen)]);
  return [Array.isArray(value) ? "array" : "record", ...fields];
}

/**
 * One step of a random program: an action, one of the objects that the program has met, and the values for the action.
 */
interface Step {
  readonly object: number;
  readonly action: number;
  readonly values: readonly number[];
}

const NAMES = ["a", "b", "7", "10", "__proto__", "c", "2"];
type Values = readonly [unknown, unknown, unknown];
type Action<T> = (object: T, values: Values, numbers: readonly number[]) => unknown;

const RECORD_ACTIONS: readonly Action<Fields>[] = [
  (record, _values, [name]) => record[nameOf(name)],
  (record, [value], [, name]) => (record[nameOf(name) === "__proto__" ? "d" : nameOf(name)] = value),
  (record, [value], [, name]) => (record[nameOf(name) === "__proto__" ? "e" : nameOf(name)] = value),
  (record, _values, [name]) => delete record[nameOf(name)],
  (record) => Object.keys(record),
  (record) => ({ ...record }),
  (record, _values, [name]) => nameOf(name) in record,
  (record, _values, [name]) => Object.hasOwn(record, nameOf(name)),
  (record, _values, [name]) => Object.getOwnPropertyDescriptor(record, nameOf(name)),
  (record) => Object.entries(record).map(([name, value]) => [name, typeof value]),
  (record, [value]) => Object.assign(record, { z: value, a: 1 }),
  (record) => `${record} ${Object.getPrototypeOf(record) === Object.prototype} ${record instanceof Object}`,
  (record) => {
    const names: string[] = [];
    for (const name in record) names.push(name);
    return names;
  },
  (record, [value]) => (record["missing"] as Fields)["field"] === value,
];

const ARRAY_ACTIONS: readonly Action<unknown[]>[] = [
  (array, [value]) => array.push(value),
  (array, [value, other]) => array.push(value, other),
  (array) => array.pop(),
  (array) => array.shift(),
  (array, [value, other]) => array.unshift(value, other),
  (array, [value], [from, count]) => array.splice(from ?? 0, (count ?? 0) % 4, value),
  (array, _values, [from]) => array.splice(from ?? 0),
  (array) => array.reverse(),
  (array) => array.sort((one, other) => (typeof one < typeof other ? -1 : typeof one > typeof other ? 1 : 0)),
  (array) => array.filter((item) => typeof item === "number").sort(),
  (array, [value], [from, to]) => array.fill(value, from, to),
  (array, _values, [to, from, end]) => array.copyWithin(to ?? 0, from ?? 0, end),
  (array, _values, [length]) => (array.length = (length ?? 0) % 12),
  (array, [value], [index]) => (array[(index ?? 0) % 15] = value),
  (array, _values, [index]) => delete array[(index ?? 0) % 15],
  (array, [value]) => [array.includes(value), array.indexOf(value), array.lastIndexOf(value)],
  (array) => [array.length, array.at(-1), array[0], 1 in array],
  (array) => [...array, ...array.slice(1), ...array.concat([1], array)],
  (array) => array.map((item) => typeof item).join(),
  (array) => array.flat(),
  (array) => Object.keys(array),
  (array) => Array.isArray(array) && Object.prototype.toString.call(array),
  (array, [value]) => {
    let count = 0;
    for (const item of array) if (count++ < 5) array.push(typeof item === "number" ? item + 1 : value);
    return count;
  },
  (array) => array.reduce((sum: number, item) => sum + (item as { cents: { sum: number } }).cents.sum, 0),
  (array) => (array.length = -1),
];

const MAP_ACTIONS: readonly Action<Map<unknown, unknown>>[] = [
  (map, [key]) => map.get(key),
  (map, [key, value]) => map.set(key, value),
  (map, [key, value]) => map.set(key, value),
  (map, [key]) => map.has(key),
  (map, [key]) => map.delete(key),
  (map) => map.delete([...map.keys()][1]),
  (map, [value]) => map.set([...map.keys()][0], value),
  (map) => [map.size, ...map.keys(), ...map.values(), ...map.entries()],
  (map) => new Map(map),
  // Only newer versions of Node have these two.
  (map, [key, value]) => Reflect.get(map, "getOrInsert")?.call(map, key, value),
  (map, [key]) => Reflect.get(map, "getOrInsertComputed")?.call(map, key, (given: unknown) => [given]),
  (map, _values, [chance]) => ((chance ?? 0) % 4 === 0 ? map.clear() : map.size),
  (map, [value, other], [at]) => {
    const seen: unknown[] = [];
    for (const [key] of map) {
      seen.push(key);
      if (seen.length === (at ?? 0) % 5) map.delete(value);
      if (seen.length === 2) map.set(value, 1).set(other, 2);
      if (seen.length === 3) map.delete([...map.keys()].at(-1));
      if (seen.length === 4 && (at ?? 0) % 3 === 0) map.clear();
      if (seen.length === 5) map.set("last", 1);
    }
    return seen;
  },
  (map) => {
    const values = map.values();
    for (const value of values) return [value, values.next(), [...values], values.next()];
    return values.next();
  },
  (map) => {
    const seen: unknown[] = [];
    map.forEach((value, key, whole) => {
      seen.push(value, key, whole === map);
    });
    return seen;
  },
];

const SET_ACTIONS: readonly Action<Set<unknown>>[] = [
  (set, [value]) => set.add(value),
  (set, [value]) => set.add(value),
  (set, [value]) => set.has(value),
  (set, [value]) => set.delete(value),
  (set) => set.delete([...set][0]),
  (set, values) => Reflect.get(set, "intersection")?.call(set, new Set(values)),
  (set) => [set.size, ...set, ...set.entries()],
  (set, _values, [chance]) => ((chance ?? 0) % 4 === 0 ? set.clear() : set.size),
  (set, [value]) => {
    const seen: unknown[] = [];
    for (const item of set) {
      seen.push(item);
      if (seen.length === 1) set.add(value);
      if (seen.length === 2) set.delete(seen[0]);
      if (seen.length === 3) set.add(seen[0]);
      if (seen.length > 9) break;
    }
    return seen;
  },
];

const LEAF_ACTIONS: readonly Action<object>[] = [
  (leaf, _values, [ms]) =>
    types.isDate(leaf) ? leaf.setTime(ms ?? 0) : types.isUint8Array(leaf) && leaf.fill(ms ?? 0),
];

function nameOf(number: number | undefined): string {
  return NAMES[(number ?? 0) % NAMES.length] as string;
}

function actionsOf(object: object): readonly Action<never>[] {
  if (object instanceof Map) return MAP_ACTIONS;
  if (object instanceof Set) return SET_ACTIONS;
  if (types.isDate(object) || types.isTypedArray(object)) return LEAF_ACTIONS;
  return Array.isArray(object) ? ARRAY_ACTIONS : RECORD_ACTIONS;
}

/** Runs a random program. Returns all that it saw, and how it ended. */
function run(state: object, steps: readonly Step[]): unknown {
  const met: object[] = [state];
  const seen: unknown[] = [];
  const pick = (number: number): unknown => {
    if (number % 3 === 0) return met[number % met.length];
    return [number % 7, `text ${number % 5}`, { fresh: number, inner: met[0] }, [number], null, undefined, -0][
      number % 7
    ];
  };
  const meet = (value: unknown): void => {
    if (typeof value !== "object" || value === null || met.includes(value) || met.length > 60) return;
    if (value === Object.prototype) return;
    met.push(value);
    const inner = value instanceof Map ? [...value].flat(1) : value instanceof Set ? [...value] : Object.values(value);
    if (!types.isTypedArray(value)) for (const item of inner) meet(item);
  };
  for (const item of Object.values(state)) meet(item);
  try {
    for (const { object, action, values } of steps) {
      const target = met[object % met.length] as object;
      const actions = actionsOf(target);
      const [one = 0, other = 0, third = 0] = values;
      const result = (actions[action % actions.length] as Action<object>)(
        target,
        [pick(one), pick(other), pick(third)],
        values,
      );
      seen.push(look(result));
      meet(result);
    }
  } catch (error) {
    seen.push(`${error}`);
  }
  return [seen, look(state)];
}

const name = fc.constantFrom(...NAMES.filter((one) => one !== "__proto__"));
const { node } = fc.letrec((tie) => ({
  node: fc.oneof(
    { depthSize: "small" },
    fc.oneof(fc.integer({ min: 0, max: 6 }), fc.constant("text 1"), fc.constant(null), fc.constant(undefined)),
    fc.date({ noInvalidDate: true }),
    fc.uint8Array({ minLength: 1, maxLength: 3 }),
    fc.array(tie("node"), { maxLength: 5 }),
    fc.sparseArray(tie("node"), { maxLength: 5 }),
    fc.dictionary(name, tie("node")),
    fc.array(fc.tuple(tie("node"), tie("node")), { maxLength: 4 }).map((items) => new Map(items)),
    fc.array(tie("node"), { maxLength: 4 }).map((items) => new Set(items)),
  ),
}));
const states = fc
  .record({ a: node, b: fc.array(node, { maxLength: 4 }), 7: fc.dictionary(name, node), c: node })
  .map((state): object => ({ ...state, twice: state[7] }));
const number = fc.nat({ max: 60 });
const steps = fc.array(
  fc.record({ object: number, action: number, values: fc.array(number, { minLength: 3, maxLength: 3 }) }),
  {
    minLength: 1,
    maxLength: 30,
  },
);

describe("a state under an overlay", () => {
  test("behaves like the real state for any sequence of operations, and is not modified", () => {
    fc.assert(
      fc.property(states, steps, (state, program) => {
        const before = look(state);
        const direct = copyOf(state);
        const overlay = new Overlay();
        const seen = run(overlay.view(state) as object, program);
        deepEqual(look(state), before);
        deepEqual(seen, run(direct, program));
      }),
      { numRuns: 400, seed: 4, endOnFailure: true },
    );
  });

  test("behaves like a long array, of which most methods touch only a few items", () => {
    const position = fc.oneof(fc.integer({ min: -6, max: 6 }), fc.constantFrom(undefined, 1.5, Number.NaN, "2", 99));
    const method = fc.constantFrom("shift", "shift", "pop", "push", "splice", "splice", "fill", "copyWithin");
    const calls = fc.array(fc.tuple(method, fc.array(position, { maxLength: 4 })), { maxLength: 12 });
    fc.assert(
      fc.property(fc.constantFrom(2, 60), calls, (length, program) => {
        const listOf = (): unknown[] => {
          const list = Array.from({ length }, (_, id) => ({ id }));
          delete list[1];
          return list;
        };
        const runOn = (list: unknown[]): unknown =>
          look([program.map(([name, args]) => Reflect.apply(list[name], list, args)), list]);
        const list = listOf();
        deepEqual(runOn(new Overlay().view(list) as unknown[]), runOn(listOf()));
        deepEqual(list, listOf());
      }),
      { numRuns: 400, seed: 4, endOnFailure: true },
    );
  });

  test("is frozen where the state is", () => {
    const state = { list: Object.freeze([{ a: 1 }]), record: Object.freeze({ inner: { a: 1 } }) };
    const overlay = new Overlay();
    const view = overlay.view(state) as { list: { a: number }[]; record: { inner: { a: number }; more?: number } };
    throws(() => view.list.push({ a: 2 }), TypeError);
    throws(() => view.list.reverse().push({ a: 1 }), TypeError);
    throws(() => Object.assign(view.record, { inner: 1 }), TypeError);
    throws(() => (view.record.more = 1), TypeError);
    view.record.inner.a = 5;
    (view.list[0] as { a: number }).a = 6;
    deepEqual([view.record.inner.a, view.list.map(({ a }) => a)], [5, [6]]);
    deepEqual(state, { list: [{ a: 1 }], record: { inner: { a: 1 } } });
    ok(overlay.isExact);
  });

  test("reports when an application may see a change", () => {
    const state = { map: new Map([[1, 1]]), list: [1], call: () => 1, match: "ab".match(/b/) };
    type State = typeof state;
    const rows: readonly [string, (state: State) => unknown][] = [
      ["a comparison that looks inside", ({ map }) => isDeepStrictEqual(map, new Map([[1, 1]]))],
      ["a function that may hold a state", ({ call }) => call()],
      ["a getter", (view) => (view as unknown as { get: unknown }).get],
      ["attributes", (view) => Object.defineProperty(view, "list", { value: 1, enumerable: false })],
      ["another prototype", (view) => Object.setPrototypeOf(view.list, null)],
      ["a frozen object", (view) => Object.freeze(view)],
      ["a named field of an array", ({ match }) => match?.index],
      ["a named field of a map", ({ map }) => Object.assign(map, { a: 1 })],
    ];
    Object.defineProperty(state, "get", { get: () => 5, enumerable: false });
    for (const [what, action] of rows) {
      const overlay = new Overlay();
      try {
        action(overlay.view(state) as State);
      } catch (error) {
        ok(error instanceof TypeError, `${error}`);
      }
      equal(overlay.isExact, false, what);
    }
    deepEqual([Object.isFrozen(state), Object.keys(state.map)], [false, []]);
  });

  test("shows what the state holds in messages", () => {
    const view = new Overlay().view({ order: { id: 5 }, tags: new Map([[1, "x"]]) });
    // Newer versions of Node add that it is a proxy.
    equal(inspect(view).replace(/^Proxy\((.*)\)$/s, "$1"), "{ order: { id: 5 }, tags: Map(1) { 1 => 'x' } }");
    equal(JSON.stringify(view), '{"order":{"id":5},"tags":{}}');
  });
});
