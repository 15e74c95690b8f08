import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { describe, test } from "node:test";
import { Overlay } from "./overlay.ts";

function stateOf(size: number) {
  const ids = Array.from({ length: size }, (_, id) => id);
  return {
    list: ids,
    map: new Map(ids.map((id) => [id, id])),
    set: new Set(ids),
    record: Object.fromEntries(ids.map((id) => [`key ${id}`, id])) as Record<string, unknown>,
    date: new Date(0),
  };
}

type State = ReturnType<typeof stateOf>;

function firstOf(items: Iterable<unknown>): unknown {
  const [first] = items;
  return first;
}

/** Operations whose cost on the real state does not depend on its size. */
const CHEAP: readonly ((state: State) => unknown)[] = [
  ({ list }) => [list.push(1, 2), list.pop(), list.pop(), list.pop()],
  ({ list }) => [list.shift(), list.push(1), list.shift(), list[0], list.at(-1)],
  ({ list }) => [list.splice(-2), list.splice(-3, 1), list.splice(-1, 0, 7, 8), list.splice(5, 2, 7, 8)],
  ({ list }) => [list.fill(1, 2, 5).length, list.fill(1, -2).length],
  ({ list }) => [list.copyWithin(0, 5, 8).length, list.copyWithin(-2, 0).length],
  ({ list }) => [(list.length -= 2), (list.length += 5), (list.length = 0), list.unshift(1), list.reverse()],
  ({ list }) => [(list[3] = 1), delete list[4], 4 in list, 5 in list, Object.hasOwn(list, 6)],
  ({ list }) => [
    list.slice(-2),
    list.slice(0, 2),
    list.includes(3),
    list.indexOf(3),
    list.lastIndexOf(list.length - 2),
  ],
  ({ list }) => [list.find((id) => id > 2), list.findIndex((id) => id > 2), list.findLast((id) => id > 2)],
  ({ list }) => [list.findLastIndex((id) => id > 2), list.some((id) => id > 2), list.every((id) => id < 2)],
  ({ list }) => [list, list.keys(), list.values(), list.entries()].map(firstOf),
  ({ map }) => [map.get(1), map.has(1), map.set(1, 2).set(-1, 2).size, map.delete(2), map.clear(), [...map]],
  ({ map }) => [map.delete(0), [map, map.keys(), map.values(), map.entries()].map(firstOf), "size" in map],
  ({ set }) => [set.has(1), set.add(-1).size, set.delete(2), set.clear(), [...set]],
  ({ set }) => [set.delete(0), [set, set.keys(), set.values(), set.entries()].map(firstOf)],
  ({ record }) => [record["key 1"], (record["new"] = {}), delete record["key 2"], "key 3" in record],
  ({ date }) => [date.setTime(5), date.toISOString()],
];

/** Runs a command as a watched trial does, and returns its steps. */
function stepsOf<T extends object>(state: T, command: (state: T) => unknown): number {
  const overlay = new Overlay();
  command(overlay.view(state) as T);
  equal(overlay.unstorableIn(state), undefined);
  ok(overlay.isExact, `${command}`);
  return overlay.steps;
}

/** An array that counts how often its items are accessed. */
function countingArray(length: number): { readonly list: number[]; readonly accesses: () => number } {
  let accesses = 0;
  const counted = (key: PropertyKey): PropertyKey => {
    if (/^\d/.test(String(key))) accesses++;
    return key;
  };
  const items = Array.from({ length }, (_, id) => id);
  const list = new Proxy(items, {
    get: (target, key) => Reflect.get(target, counted(key)),
    has: (target, key) => Reflect.has(target, counted(key)),
  });
  return { list, accesses: () => accesses };
}

describe("the cost of a trial run", () => {
  test("is the same in a small and a large state, for operations that are cheap on the real one", () => {
    const [small, large] = [stateOf(100), stateOf(20_000)];
    for (const command of CHEAP) equal(stepsOf(large, command), stepsOf(small, command), `${command}`);
  });

  test("includes no uncounted copy of an array", () => {
    const { list, accesses } = countingArray(20_000);
    const state = { ...stateOf(100), list };
    for (const command of CHEAP) {
      const before = accesses();
      stepsOf(state, command);
      ok(accesses() - before < 100, `${accesses() - before} accesses in ${command}`);
    }
  });

  test("includes no allocation of the array's length for a `push`", () => {
    const length = 2_000_000;
    const list = new Overlay().view(new Array(length).fill(0)) as number[];
    // The heap also shrinks, so only its growth is added up.
    let allocated = 0;
    for (let count = 0; count < 10; count++) {
      const before = process.memoryUsage().heapUsed;
      list.push(count);
      allocated += Math.max(0, process.memoryUsage().heapUsed - before);
    }
    ok(allocated < length, `${allocated} bytes`);
  });

  test("ends the run before it copies a large array, even without a limit on its steps", () => {
    const { list, accesses } = countingArray(500_000);
    const commands: readonly ((list: number[]) => unknown)[] = [
      (view) => view.unshift(1),
      (view) => view.splice(5, 1),
      (view) => view.reverse(),
      (view) => view.sort(),
      (view) => view.fill(0),
      (view) => view.copyWithin(0, 1),
      (view) => Object.keys(Object.assign(view, { length: 0 })),
    ];
    for (const command of commands) {
      const overlay = new Overlay();
      throws(() => command(overlay.view(list) as number[]), /copies too much/, `${command}`);
      deepEqual([overlay.isExact, accesses()], [false, 0]);
    }
  });

  test("ends the run at large binary data, and at too many small pieces", () => {
    const buffer = new ArrayBuffer(16 * 2 ** 20);
    for (const bytes of [buffer, new DataView(buffer), new Float64Array(buffer), Buffer.from(buffer)]) {
      throws(() => new Overlay().view(bytes), /copies too much/);
    }
    const pieces = Array.from({ length: 16 }, (_, at) => new Uint8Array(buffer, at * 2 ** 20, 2 ** 20));
    const view = new Overlay().view(pieces) as Uint8Array[];
    equal(view[0]?.length, 2 ** 20);
    throws(() => [...view], /copies too much/);
  });

  test("counts holes, listed keys and skipped entries", () => {
    const state = { ...stateOf(2_000), holes: new Array<number>(2_000) };
    const commands: readonly ((view: typeof state) => unknown)[] = [
      ({ holes }) => holes.includes(1),
      ({ holes }) => holes.indexOf(1),
      ({ record }) => Reflect.ownKeys(record),
      ({ map }) => {
        for (let count = 0; count < 100; count++) map.delete(firstOf(map.keys()) as number);
      },
    ];
    for (const command of commands) {
      throws(() => command(new Overlay(1_000).view(state) as typeof state), /reads too much/, `${command}`);
    }
  });

  test("includes one search of an object that many stored ones share", () => {
    let reads = 0;
    const shared = Object.defineProperty({}, "field", { get: () => ++reads, enumerable: true });
    stepsOf({ list: [] as object[] }, ({ list }) => {
      for (let count = 0; count < 100; count++) list.push({ shared });
    });
    equal(reads, 1);
  });

  test("ends the search for an unstorable value in a large state", () => {
    const state = { last: {}, rows: Array.from({ length: 100 }, () => new Array(1_000).fill(0)) };
    const overlay = new Overlay();
    (overlay.view(state) as typeof state).last = /not plain/;
    throws(() => overlay.unstorableIn(state), /reads too much/);
  });

  test("includes one listing of a large record in all searches for unstorable values", () => {
    let listings = 0;
    const record = new Proxy(stateOf(20_000).record, {
      ownKeys: (target) => {
        listings++;
        return Reflect.ownKeys(target);
      },
    });
    const command = (view: { record: State["record"] }): unknown => (view.record["new"] = /not plain/);
    for (let count = 0; count < 3; count++) ok(stepsOf({ record }, command) < 10);
    equal(listings, 1);
  });
});
