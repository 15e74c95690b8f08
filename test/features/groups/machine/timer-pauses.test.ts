// A pause makes timers late, but does not mean that they come due faster than the group can run them.
import { ifError, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineMachine, setTimer } from "../../../../src/index.ts";
import { type Director, runScenario, type Sim } from "../../../../src/sim/simulate.ts";
import { forbidFalseProblems } from "../../../sim/invariants/false-problems.ts";

const TIMERS = 100;
const DUE_IN_MS = 1_000;

const Alarms = defineMachine("alarms", {
  state: () => ({ rung: 0 }),
  onTimer: () => ({ ring: null }),
  commands: {
    set(_state, _: null, context) {
      for (let at = 0; at < TIMERS; at++) setTimer(context, `${at}`, context.timeMs + DUE_IN_MS);
    },
    ring: (state, _: null) => void state.rung++,
  },
  queries: { rung: ({ rung }) => rung },
});

async function pauseWhileFiring(sim: Sim, afterMs: number): Promise<void> {
  forbidFalseProblems((sim as Director).simulation);
  const members = Object.values(await sim.group(Alarms, ["ada", "bob", "cyd"]));
  const { group } = members[0] as (typeof members)[number];
  const rung = async () => (await group.query("rung", { consistency: "weak" })).result;
  await group.execute({ set: null });
  await sim.sleep(DUE_IN_MS - 100);
  while ((await rung()) === 0) await sim.sleep(1);
  await sim.sleep(afterMs);
  ok((await rung()) < TIMERS);
  for (const member of members) member.pause();
  await sim.sleep(16_000);
  for (const member of members) member.resume();
  await sim.until(async () => (await rung()) === TIMERS, { withinMs: 60_000 });
}

// Depending on how far the round has come, it succeeds or times out after the pause.
for (const afterMs of [0, 1, 2, 3]) {
  test(`timers are not reported as late if the group is paused ${afterMs} ms after the first has fired`, async () => {
    const { cause } = await runScenario((sim) => pauseWhileFiring(sim, afterMs), 1);
    ifError(cause);
  });
}
