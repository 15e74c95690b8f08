// The quick part of the random starts. `core-random.full.test.ts` has the rest.
import { equal, fail, match, notEqual, ok } from "node:assert/strict";
import { it } from "node:test";
import { Raft } from "../../../src/raft/index.ts";
import { runInBench } from "../../features/raft/bench.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { searchFromSeeds } from "./core-random.ts";
import { openCore, openMutatedCore } from "./open-core.ts";

it("the core keeps every invariant near the states of random runs", (t) => {
  const { violation, starts, states } = searchFromSeeds(openCore(), FIRST_SEED, 10);
  if (violation !== undefined) fail(violation);
  ok(states > starts);
  t.diagnostic(`${starts} starts, ${states} states`);
});

it("a random start finds a bug, and prints a shortened history", async () => {
  const Core = await openMutatedCore("lease-at-once");
  const { violation = "" } = searchFromSeeds(Core, 1, 100);
  match(violation, /^# The explorer found: two leases/);
  equal(runInBench(Core, violation), violation);
  notEqual(runInBench(Raft, violation), violation);
  // Two leases need nine deliveries. The removal of steps may stop a little above that.
  ok(violation.split("deliver-one").length < 25, violation);
});
