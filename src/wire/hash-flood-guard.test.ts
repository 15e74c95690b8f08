import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../test/support/property.ts";
import { HashFloodGuard, hashOf } from "./hash-flood-guard.ts";

const MASK = 2n ** 64n - 1n;

/** `ComputeLongHash` of V8 (`src/utils/utils.h`). */
function longHash(key: bigint): number {
  let hash = key & MASK;
  hash = ((~hash & MASK) + (hash << 18n)) & MASK;
  hash ^= hash >> 31n;
  hash = (hash * 21n) & MASK;
  hash ^= hash >> 11n;
  hash = (hash + (hash << 6n)) & MASK;
  hash ^= hash >> 22n;
  return Number(hash & 0x3fffffffn);
}

describe("numbers as keys", () => {
  it("have the hashes that V8 gives them", () => {
    fc.assert(fc.property(fc.bigInt(), (key) => equal(hashOf(key) & 0x3fffffff, longHash(BigInt.asUintN(64, key)))));
    fc.assert(
      fc.property(fc.double({ noNaN: true }), (key) => {
        fc.pre(key >> 0 !== key);
        const bits = new BigUint64Array(Float64Array.of(key).buffer)[0] as bigint;
        equal(hashOf(key) & 0x3fffffff, longHash(bits));
      }),
    );
  });

  it("are accepted in common patterns, and rejected if too many hashes collide", () => {
    const usual: readonly ((at: number) => unknown)[] = [
      (at) => at,
      (at) => -1024 * at,
      (at) => 1_700_000_000_000 + at,
      (at) => at / 7,
      (at) => at * 2 ** 32,
      (at) => BigInt(at) << 22n,
      () => "a text",
    ];
    const count = 50_000;
    const isTaken = (keyAt: (at: number) => unknown): boolean => {
      const keys = new HashFloodGuard(count, true);
      return Array.from({ length: count }, (_, at) => keys.add(keyAt(at))).every(Boolean);
    };
    for (const keyAt of usual) equal(isTaken(keyAt), true, String(keyAt));
    const alike: number[] = [];
    for (let key = 0; alike.length < 2_000; key++) if ((hashOf(key) & 0xff) === 7) alike.push(key);
    equal(
      isTaken((at) => alike[at % alike.length]),
      false,
    );
  });
});
