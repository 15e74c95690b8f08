import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Key } from "../../keys.ts";
import { KeyMap, SMALL_SIZE_MAX } from "./key-map.ts";
import { isKeyBefore, SortedKeys } from "./sorted-keys.ts";

test("keys that come and go between the steps of sorting are listed once, even if the map outgrows its small form", () => {
  const map = new KeyMap<{ key: number }>();
  for (let key = SMALL_SIZE_MAX - 100; key > 0; key--) map.set(key, { key });
  const sorted = new SortedKeys(() => map.keys());
  let steps = 0;
  while (!sorted.sort(50)) {
    const moved = 1 + ((++steps * 7_919) % 16_000);
    map.delete(moved);
    sorted.delete(moved);
    for (const key of steps % 2 === 0 ? [moved, -steps] : [-steps, steps + 0.5]) {
      map.set(key, { key });
      sorted.add(key);
    }
  }
  equal(map.size > SMALL_SIZE_MAX, true);
  deepEqual(
    sorted.range(
      () => false,
      () => true,
      map.size + 1,
    ),
    [...map.keys()].sort((one, other) => Number(one) - Number(other)),
  );
});

const SHAPES: Readonly<Record<string, (n: number) => Key>> = {
  numbered: (n) => `user:${n % 700}:${n}`,
  nested: (n) => "a".repeat(n % 300) + (n % 7 === 0 ? "" : String.fromCharCode(n % 11, 0xffff - (n % 3))),
  wide: (n) => String.fromCharCode((n * 31) % 0x10000),
  mixed: (n) => [n - 2_000.5, BigInt(n - 2_000), `${n}`, ""][n % 4] as Key,
};

for (const [shape, keyOf] of Object.entries(SHAPES))
  test(`ranges of ${shape} keys equal those of a sorted list, while keys come and go`, () => {
    const keys = new Set(Array.from({ length: 3_000 }, (_, n) => keyOf((n * 7_919) % 5_000)));
    const sorted = new SortedKeys(() => keys);
    for (let round = 1; round <= 40; round++) {
      const from = keyOf((round * 1_237) % 5_000);
      const expected = [...keys].filter((key) => !isKeyBefore(key, from)).sort((a, b) => (isKeyBefore(a, b) ? -1 : 1));
      const max = round % 10 === 0 ? keys.size : 200;
      deepEqual(
        sorted.range(
          (key) => isKeyBefore(key, from),
          () => true,
          max,
        ),
        expected.slice(0, max),
      );
      const changed = [...expected.slice(0, 150), ...Array.from({ length: 100 }, (_, n) => keyOf(round * 100 + n))];
      for (const key of changed) {
        if (keys.delete(key)) sorted.delete(key);
        else {
          keys.add(key);
          sorted.add(key);
        }
      }
    }
  });

test("the first range sorts only the keys around it", (t) => {
  const keys = Array.from({ length: 50_000 }, (_, n) => `user:${(n * 7_919) % 5_000}:${n}`);
  const { sort } = Array.prototype;
  let sortedCount = 0;
  t.after(() => void Reflect.set(Array.prototype, "sort", sort));
  Array.prototype.sort = function (this: unknown[], compare) {
    sortedCount += this.length;
    return sort.call(this, compare);
  };
  const found = new SortedKeys(() => keys).range(
    (key) => isKeyBefore(key, "user:7:"),
    (key) => `${key}`.startsWith("user:7:"),
    1_000,
  );
  equal(found.length, 10);
  ok(sortedCount < 1_000, `${sortedCount} keys were sorted`);
});
