import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { KIND } from "../kind-codes.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { KeyedCollection } from "./keyed-collection.ts";

function change(map: KeyedCollection, key: number, after: StoredEntry | undefined): void {
  const before = map.entries.get(key);
  if (after === undefined) map.entries.delete(key);
  else map.entries.set(key, after);
  map.recordChange(before, after);
}

test("finding the first entry to evict takes a few comparisons per entry, not a sort", () => {
  const count = 4_096;
  const map = new KeyedCollection("cache", KIND.map);
  let reads = 0;
  for (let key = 0; key < count; key++) {
    const position = (key * 2_731 + 5) % count;
    change(map, key, {
      key,
      value: "",
      lifetime: undefined,
      get position() {
        reads++;
        return position;
      },
    });
  }
  const first = map.evictionOrder.at(0);
  ok(reads / 2 < 2.5 * count, `${reads / 2} comparisons`);
  equal(first?.position, 0);
});

test("members evict the same entries, whenever they built their order", () => {
  const [early, late] = [new KeyedCollection("cache", KIND.map), new KeyedCollection("cache", KIND.map)];
  let seed = 1;
  const random = (below: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % below;
  };
  const both = (key: number, after: StoredEntry | undefined): void => {
    for (const map of [early, late]) change(map, key, after);
  };
  const write = (key: number): void => {
    const lifetime = random(4) === 0 ? undefined : { expiresAt: random(10) };
    both(key, { key, value: "x".repeat(random(5)), position: random(3), lifetime });
  };
  equal(early.evictionOrder.bytes, 0);
  for (let key = 0; key < 2_000; key++) write(key);
  while (early.size > 0) {
    const [a, b] = [early, late].map(({ evictionOrder: order }) => [order.at(1), order.at(0), order.bytes]);
    deepEqual(b, a);
    both((early.evictionOrder.at(0) as StoredEntry).key as number, undefined);
    if (random(2) === 0) write(random(2_000));
    if (random(2) === 0) both(random(2_000), undefined);
  }
  deepEqual([late.evictionOrder.at(0), late.evictionOrder.bytes], [undefined, 0]);
});
