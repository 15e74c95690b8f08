import { type CollectionsEpisodes, isolate } from "../collections/episodes.ts";
import { GROUP_EPISODES, withVictim } from "../nodes/episodes.ts";
import type { Episode, GroupEpisodeContext } from "../nodes/scene.ts";
import { LEASE_MS } from "./queues.ts";

/** A wrong clock shifts retries and schedules by its error, so a run could not wait out a jump of an hour. */
const CLOCK_JUMP_MS = 10_000;

/** Ends shortly before the group gives the jobs to other workers, or after it. */
const aroundLease = ({ random }: GroupEpisodeContext): number => random.between(LEASE_MS - 1_000, 2 * LEASE_MS);

const freeze: Episode<GroupEpisodeContext> = (scene) =>
  withVictim(scene, async (node) => {
    const before = node.machine.heldEvents;
    node.pause();
    await scene.simulation.sleep(aroundLease(scene));
    node.resume();
    scene.simulation.faults.count("pause", node.machine.heldEvents - before);
  });

const disconnect: Episode<GroupEpisodeContext> = (scene) =>
  withVictim(scene, async (node) => {
    const reconnect = isolate(scene, node, scene.random.chance(1, 3));
    await scene.simulation.sleep(aroundLease(scene));
    reconnect();
  });

const jumpClock: Episode<GroupEpisodeContext> = async ({ simulation, random }) => {
  const { name, machine } = random.pick(simulation.nodes);
  const byMs = random.between(-CLOCK_JUMP_MS, CLOCK_JUMP_MS);
  simulation.trace.add(name, `wall clock jumps by ${byMs} ms`);
  const before = machine.wallReads;
  machine.jumpWallClock(byMs);
  await simulation.sleep(random.between(500, 6_000));
  simulation.faults.count("clock-jump", machine.wallReads - before);
  machine.jumpWallClock(-byMs);
};

/** Faults that aim at the leases of workers. One pause or partition in three is of the usual kind. */
export const JOB_EPISODES: CollectionsEpisodes = {
  pause: async (scene) => (scene.random.chance(1, 3) ? GROUP_EPISODES.pause : freeze)?.(scene),
  cut: async (scene) => (scene.random.chance(1, 3) ? GROUP_EPISODES.cut : disconnect)?.(scene),
  "clock-jump": jumpClock,
};
