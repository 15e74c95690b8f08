// The test of the mutations that only random runs find. `npm run sim -- --mutations` runs it with and without their patches.
import { fail } from "node:assert/strict";
import { test } from "node:test";
import { findRunner } from "../sim/random/runners.ts";

/** How many seeds each kind of run gets: about twice as many as its mutations need. */
const SEEDS = { nodes: 3, collections: 4, fleet: 3, histories: 14 };

for (const [story, seeds] of Object.entries(SEEDS)) {
  test(`random runs of ${story}`, async () => {
    const run = findRunner(story) ?? fail(`there is no story "${story}"`);
    for (let seed = 1; seed <= seeds; seed++) {
      const { verdict, invariant, reason } = await run(seed, false);
      // The name of the invariant tells a caught bug from a patch that throws.
      if (verdict !== "ok") throw Object.assign(new Error(`seed ${seed}: ${reason}`), { invariant });
    }
  });
}
