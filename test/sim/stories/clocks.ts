import { ok } from "node:assert/strict";
import { defineMachine } from "../../../src/index.ts";
import { story } from "./story.ts";

const Clock = defineMachine("clock", {
  clock: "pausing",
  state: () => ({}),
  commands: { now: (_state, _input: null, { timeMs }) => timeMs },
});
const OUTAGE_MS = 8_000;

story(
  "a voter that counted an outage in a partition makes the time jump neither on its return nor as the leader",
  async (sim) => {
    const { ada, bob, cyd } = await sim.group(Clock, ["ada", "bob", "cyd"]);
    const now = async (): Promise<number> => (await ada.group.execute({ now: null })).result;
    await now();
    await sim.until(() => cyd.group.position === 1, { withinMs: 5_000 });
    sim.cut(cyd, [ada, bob]);
    for (const node of [ada, bob]) node.crash();
    await sim.sleep(OUTAGE_MS);
    await Promise.all([ada.restart(), bob.restart()]);
    await sim.until(() => ada.group.state === "online", { withinMs: 20_000 });

    // The invariant `group-time` compares each of these commands with the previous one, in real time.
    await now();
    sim.heal();
    await sim.until(() => cyd.group.position === 2, { withinMs: 30_000 });
    await now();
    await sim.elect(cyd);
    await now();
  },
);

story("the time keeps running while a majority is down, if the remaining voter is reachable", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Clock, ["ada", "bob", "cyd"]);
  const before = (await cyd.group.execute({ now: null })).result;
  for (const node of [ada, bob]) node.crash();
  await sim.sleep(OUTAGE_MS);
  await ada.restart();
  await sim.until(() => ada.group.state === "online", { withinMs: 20_000 });
  await sim.elect(ada);
  const gainedMs = (await ada.group.execute({ now: null })).result - before;
  ok(gainedMs >= OUTAGE_MS * 0.95, `the group's time gained only ${gainedMs} ms`);
});
