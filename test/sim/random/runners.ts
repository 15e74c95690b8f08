// The names that `npm run sim -- --story NAME` accepts.
import "../stories/all.ts";
import { stories } from "../stories/story.ts";
import { RUN_STYLES } from "./nodes/plan.ts";
import * as run from "./seed-run.ts";

const RUNNERS = new Map<string, run.SeedRunner>([
  ["core", run.runSeedCore],
  ["gossip", run.runSeedGossip],
  ["nodes", run.runSeedNodes()],
  ["collections", run.runSeedCollections],
  ["histories", run.runSeedHistories],
  ["erasure", run.runSeedErasure],
  ["timers", run.runSeedTimers],
  ["bursts", run.runSeedBursts],
  ["sqlite", run.runSeedSqlite],
  ["sqlite-mixed", run.runSeedSqliteMixed],
  ["jobs", run.runSeedJobs],
  ["outage", run.runSeedOutage],
  ["scaling", run.runSeedScaling],
  ["fleet", run.runSeedFleet],
  ["fleet-mixed", run.runSeedFleetMixed],
  ["mixed", run.runSeedMixed],
  ["streams", run.runSeedStreams],
  ["hostile", run.runSeedHostile],
  ["services", run.runSeedServices],
  ["access", run.runSeedAccess],
  ["gateway", run.runSeedGateway],
  ...RUN_STYLES.map((style) => [style, run.runSeedNodes(style)] as const),
  ...stories().map((story) => [story.name, run.runStory(story)] as const),
]);

/** Without a name, returns the runner of a whole seed. */
export function findRunner(name: string | undefined): run.SeedRunner | undefined {
  return name === undefined ? run.runSeed : RUNNERS.get(name);
}

export function runnerNames(): readonly string[] {
  return [...RUNNERS.keys()];
}
