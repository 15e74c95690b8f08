// Bursts of megabytes while a member's application runs long tasks. All times are virtual.
import { doesNotReject, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineLocks } from "../../../../src/index.ts";
import { simulate } from "../../../support/simulate.ts";
import { burst, startVoters, whileBusy } from "./busy-hosts-kit.ts";

const ONCE = { seeds: 1 };

for (const [busy, writer, tasksMax] of [
  ["leader", "follower", 13],
  ["leader", "leader", 8],
  ["follower", "follower", 12],
] as const) {
  test(`a burst of the ${writer} crosses a fast network although the ${busy} is busy`, () =>
    simulate(async (sim) => {
      const voters = await startVoters(sim, { delayMs: 1 });
      const tasks = await whileBusy(sim, voters[busy], 400, () => doesNotReject(burst(voters[writer], 10)));
      ok(tasks <= tasksMax, `took ${tasks} tasks`);
    }, ONCE));
}

test("a burst on a slow link ends no lock although the leader is busy", () =>
  simulate(async (sim) => {
    const { leader, follower } = await startVoters(sim, { delayMs: 35, mbitPerSecond: 2 });
    const lock = await follower.group.collection(defineLocks("tills")).acquire("a");
    await whileBusy(sim, leader, 200, () => burst(follower, 4, { timeoutMs: 120_000 }));
    ok(lock.isHeld);
  }, ONCE));

for (const mbitPerSecond of [2, 5]) {
  test(`a burst at ${mbitPerSecond} Mbit/s ends no lock although all members are busy`, () =>
    simulate(async (sim) => {
      const { leader, follower, third } = await startVoters(sim, { delayMs: 35, mbitPerSecond });
      const lock = await leader.group.collection(defineLocks("tills")).acquire("a");
      const write = () => burst(leader, 6, { timeoutMs: 120_000 });
      const withThird = async () => void (await whileBusy(sim, third, 250, write));
      await whileBusy(sim, leader, 250, async () => void (await whileBusy(sim, follower, 250, withThird)));
      ok(lock.isHeld);
    }, ONCE));
}
