import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../src/env/index.ts";
import { drawServicePlan, type ServicePlan } from "./plan.ts";
import { runServices } from "./run.ts";

/** The first seed of a small run whose plan matches. */
function seedOf(matches: (plan: ServicePlan) => boolean): number {
  for (let seed = 1; ; seed++) {
    const plan = drawServicePlan(new SeededRandom(seed, "simulation", "service-plan"));
    if (plan.loops === 2 && plan.concurrency === 1 && plan.largePad === 100 && matches(plan)) return seed;
  }
}

test("a run with faults ends calls in every way, and is deterministic", async () => {
  const seed = seedOf(({ isRolling, callers }) => !isRolling && callers.includes("s1"));
  const { verdict, reason, calls, faults, traceHash } = await runServices(seed);
  equal(verdict, "ok", reason);
  const endings = ["ok", "call-failed", "call-rejected", "no-reply", "no-server", "aborted"];
  for (const effect of [...endings, "handler-aborted", "at-capacity", "local"]) ok(effect in calls, effect);
  ok(Object.keys(faults).length > 0);
  equal((await runServices(seed)).traceHash, traceHash);
});

test("a rolling run restarts servers, and has no other fault", async () => {
  const { verdict, reason, calls, faults } = await runServices(seedOf(({ isRolling }) => isRolling));
  equal(verdict, "ok", reason);
  equal(Object.keys(faults).join(), "close");
  ok((calls["had-to-succeed"] ?? 0) > 50, JSON.stringify(calls));
});
