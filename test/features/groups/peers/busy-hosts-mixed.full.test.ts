// Version 0.10.0 neither sends nor reads the blocked time in a receipt.
import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { Director } from "../../../../src/sim/simulate.ts";
import { CURRENT, releaseOf } from "../../../compat/builds/builds.ts";
import { simulate } from "../../../support/simulate.ts";
import { burst, startVoters, whileBusy } from "./busy-hosts-kit.ts";

const release = await releaseOf("0.10.0");

for (const old of ["leader", "follower"] as const) {
  test(`bursts cross the links of a ${old} of 0.10.0 in both directions, next to a busy member`, () =>
    simulate(
      async (sim) => {
        (sim as Director).simulation.creatorOf = ({ name }) => (name === old ? release : CURRENT).createNode;
        const { leader, follower } = await startVoters(sim, { delayMs: 1 });
        const { term } = leader.group;
        await whileBusy(sim, old === "leader" ? follower : leader, 100, () => burst(follower, 1));
        await burst(leader, 4);
        await burst(follower, 4);
        equal(leader.group.term, term);
      },
      { seeds: 1 },
    ));
}
