import { deepEqual, equal, fail } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../../../test/support/property.ts";
import { KIND } from "../kind-codes.ts";
import { expiresAtOf } from "../lifetime-codec.ts";
import { KeyedCollection } from "./keyed-collection.ts";

/** @param expiresAt - 0 deletes the key, and 1 makes it permanent */
function write(collection: KeyedCollection, key: number, expiresAt: number): void {
  const before = collection.entries.get(key);
  const lifetime = expiresAt === 1 ? undefined : { expiresAt };
  const after = expiresAt === 0 ? undefined : { key, value: "", position: 1, lifetime };
  if (after !== undefined) collection.entries.set(key, after);
  else if (!collection.entries.delete(key)) return;
  collection.recordChange(before, after);
  collection.recordDeadline(after?.lifetime);
}

test("a collection and its fork know which entries have expired, even if the clock goes back", () => {
  const steps = fc.array(fc.tuple(fc.nat(9), fc.nat(9), fc.nat(9)));
  const play = (collection: KeyedCollection, some: [number, number, number][]): void => {
    for (const [key, expiresAt, wallMs] of some) {
      write(collection, key, expiresAt);
      const expired = [...collection.entries.values()].filter(({ lifetime }) => expiresAtOf(lifetime) <= wallMs);
      equal(collection.sizeAt(wallMs), collection.size - expired.length);
      deepEqual(new Set(collection.expiredAt(wallMs)), new Set(expired));
    }
  };
  fc.assert(
    fc.property(steps, steps, (first, later) => {
      const collection = new KeyedCollection("map", KIND.map);
      play(collection, first);
      play(collection.fork(), later);
    }),
  );
});

test("counting never visits the entries", () => {
  const collection = new KeyedCollection("map", KIND.map);
  for (let key = 0; key < 1_000; key++) write(collection, key, 10 + key);
  collection.entries.values = () => fail("the entries were scanned");
  equal(collection.sizeAt(10), 999);
  deepEqual([collection.sizeAt(11), collection.fork().sizeAt(509)], [998, 500]);
});
