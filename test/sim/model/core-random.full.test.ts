import { fail, ok } from "node:assert/strict";
import { it } from "node:test";
import { FIRST_SEED } from "../../support/seeds.ts";
import { searchFromSeeds } from "./core-random.ts";
import { openCore } from "./open-core.ts";

it("the core keeps every invariant near the states of many random runs", (t) => {
  const { violation, starts, states } = searchFromSeeds(openCore(), FIRST_SEED, 500);
  if (violation !== undefined) fail(violation);
  ok(states > starts);
  t.diagnostic(`${starts} starts, ${states} states`);
});
