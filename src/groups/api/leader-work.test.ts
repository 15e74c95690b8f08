import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import { ConditionWaits, deferred, realEnv } from "../../env/index.ts";
import { type LeaderWorkHost, runWhileLeader } from "./leader-work.ts";

/** The terms in which work that never reads its signal starts, if the lease lapses once and comes back in term 7. */
async function startsWith(order: readonly ("lapse" | "renew" | "return")[]): Promise<readonly number[]> {
  const conditions = new ConditionWaits("the group");
  let hasLease = true;
  const host: LeaderWorkHost = {
    timers: realEnv(),
    nowMs: () => 0,
    leadingTerm: () => 7,
    leasedTerm: () => (hasLease ? 7 : undefined),
    until: (probe, signal) => conditions.until(probe, signal),
    transferLeadership: async () => {},
    onStopped: () => {},
    onFailing: () => {},
  };
  const [starts, done] = [[] as number[], deferred<void>()];
  const work = ({ term }: { readonly term: number }): Promise<void> => {
    starts.push(term);
    return done.promise;
  };
  const running = runWhileLeader(host, work, {});
  for (const step of order) {
    await nextTick();
    if (step === "return") done.resolve();
    else hasLease = step === "renew";
    conditions.notify();
  }
  await nextTick();
  hasLease = false;
  conditions.close();
  await running;
  return starts;
}

test("work that returns after its signal has aborted runs again once the lease is back", async () => {
  deepEqual(await startsWith(["lapse", "return"]), [7]);
  deepEqual(await startsWith(["lapse", "return", "renew"]), [7, 7]);
  deepEqual(await startsWith(["lapse", "renew", "return"]), [7, 7]);
});

test("work that returns before its signal aborts runs once in its term", async () => {
  deepEqual(await startsWith(["return", "lapse", "renew"]), [7]);
});
