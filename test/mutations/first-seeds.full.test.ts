// The test of the mutations that only random runs find. `npm run sim -- --mutations` runs it with and without their patches.
import { fail } from "node:assert/strict";
import { test } from "node:test";
import { findRunner } from "../sim/random/runners.ts";

/** How many seeds each kind of run gets. Cheap kinds get more. */
const SEEDS = {
  core: 20,
  gossip: 20,
  nodes: 10,
  disks: 10,
  steady: 10,
  rivals: 5,
  collections: 5,
  mixed: 5,
  jobs: 5,
  outage: 2,
  scaling: 5,
  streams: 10,
  hostile: 15,
  services: 10,
  access: 10,
  gateway: 10,
};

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
