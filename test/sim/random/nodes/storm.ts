import type { SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { Episode, EpisodeContext } from "./scene.ts";

const EPISODES_AT_ONCE = 2;

export interface Storm {
  readonly simulation: Simulation;
  readonly random: SeededRandom;
  readonly episodes: readonly (Episode | undefined)[];
  /** The names of the nodes that may be paused or stopped. */
  readonly nodes: readonly string[];
  readonly durationMs: number;
  readonly onRestarted: (node: SimulatedNode) => void;
}

/** Runs random fault episodes on nodes that have no group, two at a time. Resolves when the last episode is over. */
export async function runStorm(storm: Storm): Promise<void> {
  const { simulation, random, episodes, durationMs } = storm;
  const scene = sceneOf(storm);
  const untilUs = simulation.world.nowUs + durationMs * 1_000;
  const running = new Set<Promise<void>>();
  while (simulation.world.nowUs < untilUs) {
    if (running.size < EPISODES_AT_ONCE) {
      const episode = random.pick(episodes)?.(scene) ?? Promise.resolve();
      const ending = episode.finally(() => running.delete(ending));
      running.add(ending);
    }
    await simulation.sleep(random.between(50, 1_500));
  }
  await Promise.all(running);
}

function sceneOf({ simulation, random, nodes, onRestarted }: Storm): EpisodeContext {
  const victims = new Set<SimulatedNode>();
  const isFree = (node: SimulatedNode): boolean =>
    node.isUp && !node.isPaused && !victims.has(node) && nodes.includes(node.name);
  const victim = (wanted?: SimulatedNode): SimulatedNode | undefined => {
    const free = simulation.nodes.filter(isFree);
    const node = wanted ?? (free.length < 2 ? undefined : random.pick(free));
    if (node !== undefined) victims.add(node);
    return node;
  };
  return {
    simulation,
    random,
    victim,
    mortal: victim,
    release: (node) => victims.delete(node),
    onDied: () => {},
    onRestarted: (node) => {
      simulation.faults.count("restart");
      onRestarted(node);
    },
  };
}
