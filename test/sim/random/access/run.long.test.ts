import { equal, notEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../src/env/index.ts";
import { ACTS, type AccessPlan, type Act, drawAccessPlan, FAULTS, FORGERIES } from "./plan.ts";
import { runAccess } from "./run.ts";
import type { Effect } from "./stage.ts";

const plans = Array.from({ length: 2_000 }, (_, seed) =>
  drawAccessPlan(new SeededRandom(seed, "simulation", "access-plan")),
);

/** The first seed of a calm run with one act and without a group, whose plan fits. */
function calmSeed(act: Act, fits: (plan: AccessPlan) => boolean = () => true): number {
  const isPlain = ({ acts, faults, hasGroup }: AccessPlan): boolean =>
    `${acts}` === act && faults.length === 0 && !hasGroup;
  return plans.findIndex((plan) => isPlain(plan) && fits(plan));
}

test("a run with faults keeps what access promises, and one seed gives one history", async () => {
  const seed = plans.findIndex(
    ({ acts, faults, keys }) => `${acts}` === "rotate-keys" && faults.length > 2 && keys === "published",
  );
  const first = await runAccess(seed);
  equal(first.verdict, "ok", first.reason);
  equal((await runAccess(seed)).traceHash, first.traceHash);
  notEqual((await runAccess(calmSeed("revoke"))).traceHash, first.traceHash);
});

const EFFECTS_OF: readonly (readonly [Effect, number])[] = [
  ["revocation", calmSeed("revoke")],
  ["lapse", calmSeed("lapse")],
  ["secret-rotation", calmSeed("rotate-secret")],
  ["key-rotation", calmSeed("rotate-keys")],
  ["newcomer", calmSeed("key-server-away", ({ validatorMs }) => validatorMs === 0)],
  ["issuer-away", calmSeed("issuer-away")],
  ["late-rule", calmSeed("revoke", ({ isRuleLate }) => isRuleLate)],
  ["not-allowed", plans.findIndex(({ hasRoles, acts }) => hasRoles && `${acts}` === "rotate-keys")],
];
for (const [effect, seed] of EFFECTS_OF) {
  test(`a run has the effect ${effect}`, async () => {
    const { verdict, reason, faults, values } = await runAccess(seed);
    equal(verdict, "ok", reason);
    ok((faults[effect] ?? 0) > 0 && values.received > 0, JSON.stringify(faults));
  });
}

test("a member that is revoked for a minute may report that its calls fail", async () => {
  const { verdict, reason, faults } = await runAccess(2_701_100_154);
  equal(verdict, "ok", reason);
  ok((faults.revocation ?? 0) > 0, JSON.stringify(faults));
});

test("all acts, faults and forgeries come in some run", () => {
  const drawn = new Set(plans.flatMap(({ acts, faults, stranger, hand }) => [...acts, ...faults, stranger, hand]));
  for (const kind of [...ACTS, ...FAULTS, ...FORGERIES]) ok(drawn.has(kind), kind);
});
