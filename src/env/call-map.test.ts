import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { CallMap } from "./call-map.ts";

test("keeps its entries and their order across its copies", () => {
  const calls = new CallMap<number, string>();
  for (let id = 0; id < 5_000; id++) {
    calls.set(id, `call ${id}`);
    if (id % 2_000 !== 0) calls.delete(id);
  }
  deepEqual([...calls.keys()], [0, 2_000, 4_000]);
  equal(calls.get(2_000), "call 2000");
});
