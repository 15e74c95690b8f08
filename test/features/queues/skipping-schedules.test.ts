// Schedules that skip their times because a clock was ahead.
import { deepEqual, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { voter } from "./setup.ts";

const HOUR_MS = 3_600_000;

scenario("schedules that a wrong clock has stopped are reported with a repair, which works", async (nodes) => {
  const queue = (await voter(nodes, "ada")).collection(defineQueue<string>("reports"));
  const runs: string[] = [];
  queue.work(({ id }) => void runs.push(id));
  const openAll = () => [queue.schedule("health", 10_000, "v"), queue.schedule("daily sales", 15_000, "v")];
  openAll();
  // The wrong clock claims the second time early, which skips none.
  const twice = [20_000, 7 * HOUR_MS].map((ms) => new Date(nodes.network("ada").clock.nowMs() + ms));
  queue.schedule("twice", (after) => twice.find((time) => time > after) ?? null, "v");
  await nodes.sleep(15_000);
  deepEqual(nodes.network("ada").status().problems, []);
  nodes.world.node("ada").jumpWallClock(8 * HOUR_MS);
  await nodes.sleep(16_000);
  nodes.world.node("ada").jumpWallClock(-8 * HOUR_MS);
  runs.length = 0;
  await expectProblem(
    nodes,
    "ada",
    "schedule-stopped",
    /until .* UTC for the schedules `daily sales`, `health` in queue `reports`.*unschedule shop\/reports 'daily sales' health`/,
  );
  deepEqual([...runs], []);
  for (const id of ["daily sales", "health"]) await queue.unschedule(id);
  openAll();
  await expectResolved(nodes, "ada", "schedule-stopped", 11_000);
  await nodes.sleep(16_000);
  ok(runs.includes("health") && runs.includes("daily sales"));
});
