import { ok } from "node:assert/strict";
import { test } from "node:test";
import { defineMap, Network } from "../../../../src/index.ts";

test("writing in a loop to a sole in-memory member does not starve timers", async () => {
  await using network = await Network.create("turns", { logger: false });
  const group = network.collections.join("counters", { expect: 1 });
  await group.when.online();
  const counters = group.collection(defineMap<string, number>("counters"));
  let isTurn = false;
  setTimeout(() => {
    isTurn = true;
  }, 1);
  const WRITES_MAX = 20_000;
  let writes = 0;
  for (; writes < WRITES_MAX && !isTurn; writes++) await counters.increment("writes");
  ok(isTurn, `no timer ran during ${writes} writes`);
});
