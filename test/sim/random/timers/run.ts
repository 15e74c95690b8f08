import { defineMachine, setTimer } from "../../../../src/index.ts";
import type { RunReport } from "../../../../src/sim/report.ts";
import { type Director, runScenario, type Sim } from "../../../../src/sim/simulate.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";

const ROUNDS = 4;
const TIMERS_PER_ROUND = 40;
const OUTAGE_MS_MAX = 30_000;
const WITHIN_MS = 60_000;

const Alarms = defineMachine("alarms", {
  state: () => ({ rung: 0 }),
  onTimer: () => ({ ring: null }),
  commands: {
    set(_state, delaysMs: number[], context) {
      for (const [at, delayMs] of delaysMs.entries())
        setTimer(context, `${context.position}/${at}`, context.timeMs + delayMs);
    },
    ring: (state, _: null) => void state.rung++,
  },
  queries: { rung: ({ rung }) => rung },
});

/** The timers of a correct application come due while some or all members are down or paused. All must fire, without a problem about them. */
export async function runTimers(seed: number, keepTrace: boolean): Promise<RunReport> {
  return (await runScenario(play, seed, {}, { keepTrace })).report;
}

async function play(sim: Sim): Promise<void> {
  forbidFalseProblems((sim as Director).simulation);
  const members = await sim.group(Alarms, ["ada", "bob", "cyd"], { tuning: { snapshotEveryEntries: 16 } });
  const all = Object.values(members);
  const drawMs = (): number => Math.floor(sim.random() * OUTAGE_MS_MAX);
  for (let round = 1; round <= ROUNDS; round++) {
    await members.ada.group.execute({ set: Array.from({ length: TIMERS_PER_ROUND }, drawMs) });
    const victims = all.filter(() => sim.random() < 0.6);
    const isCrash = sim.random() < 0.5;
    for (const victim of victims) isCrash ? victim.crash() : victim.pause();
    await sim.sleep(drawMs());
    for (const victim of victims) await (isCrash ? victim.restart() : victim.resume());
    const rung = async () => (await members.ada.group.query("rung", { consistency: "weak" })).result;
    await sim.until(async () => (await rung()) === round * TIMERS_PER_ROUND, { withinMs: WITHIN_MS });
    await sim.until(() => all.every(({ group }) => group.state === "online"), { withinMs: WITHIN_MS });
  }
}
