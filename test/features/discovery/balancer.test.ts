import { equal } from "node:assert/strict";
import { test } from "node:test";
import { asStorySim } from "../../sim/stories/story-sim.ts";
import { simulate } from "../../support/simulate.ts";

test("a node keeps dialing a load balancer that has led to the node itself several times", () =>
  simulate(
    async (plain) => {
      const sim = asStorySim(plain);
      const dials = new Map<string, number>();
      sim.dns.balance("10.1.0.1:7000", (from) => {
        const count = (dials.get(from) ?? 0) + 1;
        dials.set(from, count);
        return count <= 3 ? from : "10.0.0.1:7000";
      });
      await sim.node("ada", { bootstrap: [] });
      const bob = await sim.node("bob", { bootstrap: "10.1.0.1:7000" });
      await sim.sleep(120_000);
      equal(bob.network.discovery.peers().length, 1);
    },
    { seeds: 1 },
  ));
