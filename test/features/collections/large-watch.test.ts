import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineMap } from "../../../src/index.ts";
import { localCollections } from "../../../src/testing/index.ts";

test("the initial entries of a large map arrive in order, and do not hold the event loop", async () => {
  await using group = localCollections();
  const map = group.collection(defineMap<number, number>("map"));
  const keys = Array.from({ length: 10_000 }, (_, key) => key);
  await map.setMany(keys.map((key) => [key, key]));
  const seen: number[] = [];
  let [inThisTick, longest] = [0, 0];
  for await (const { key } of map.watch({ initial: true })) {
    if (inThisTick++ === 0) setImmediate(() => (inThisTick = 0));
    longest = Math.max(longest, inThisTick);
    if (seen.push(key) === keys.length) break;
  }
  deepEqual(seen, keys);
  ok(longest <= 4_096, `${longest} events in one tick`);
});

test("a reader that awaits nothing else misses nothing of a long burst", async () => {
  await using group = localCollections();
  const map = group.collection(defineMap<number, number>("map"));
  const watch = map.watch();
  let seen = 0;
  const reading = (async () => {
    for await (const { value, isAfterGap } of watch) if (isAfterGap || ++seen === 60_000 || value === 59_999) break;
  })();
  await map.setMany(Array.from({ length: 60_000 }, (_, at) => [at % 100, at]));
  await reading;
  equal(seen, 60_000);
});
