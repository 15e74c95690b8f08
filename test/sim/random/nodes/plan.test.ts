import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../src/env/index.ts";
import { type FaultKind, OPERATOR_FAULTS } from "../../../../src/sim/fault-counter.ts";
import { drawNodePlan, type NodePlan } from "./plan.ts";
import type { Bootstrap } from "./reach.ts";

const plans: readonly NodePlan[] = Array.from({ length: 300 }, (_, seed) => drawNodePlan(new SeededRandom(seed)));

test("random runs find each other in every way, and have every act of an operator", () => {
  const ways = new Set(plans.map(({ reach }) => reach.bootstrap));
  deepEqual([...ways].sort(), ["addresses", "balancer", "name"] satisfies Bootstrap[]);
  const wanted: readonly FaultKind[] = [...OPERATOR_FAULTS, "move", "new-address", "silent-name", "self-dial"];
  for (const kind of wanted)
    ok(
      plans.some(({ faults }) => faults.includes(kind)),
      kind,
    );
  ok(plans.some(({ reach }) => reach.withDeadAddress.size > 0 && reach.bootstrap === "addresses"));
});

test("some random runs have NAT, with one relay or two, and at least two initial members behind it", () => {
  const withNat = plans.filter(({ nat }) => nat.relays.length > 0);
  ok(withNat.length > 25 && withNat.length < 75, `${withNat.length} of 300`);
  ok(withNat.some(({ nat }) => nat.relays.length === 2) && withNat.some(({ faults }) => faults.includes("nat-gone")));
  for (const { founders, nat } of withNat) ok(founders.length - nat.relays.length >= 2);
});

test("in some random runs all links of the group go over carriers", () => {
  const carried = plans.filter(({ areLinksCarried }) => areLinksCarried).length;
  ok(carried > 30 && carried < 150, `${carried} of 300`);
});

test("in some random runs hosts have only IPv6, and in some an initial member expects one member too many", () => {
  ok(plans.some(({ reach }) => reach.hasIpv6Alone));
  const wrong = plans.filter(({ wrongExpectOf }) => wrongExpectOf !== undefined);
  ok(wrong.length > 10);
  for (const { expect, wrongExpectOf, founders } of wrong) ok(expect < 5 && wrongExpectOf === founders[0]);
});

test("two sides that are apart from the start have no balancer: the members of one side might not find each other", () => {
  const rivals = plans.filter(({ style }) => style === "rivals");
  ok(rivals.length > 0);
  for (const { reach } of rivals) ok(reach.bootstrap !== "balancer");
});
