import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { isReady, seize, survives } from "./operators.ts";
import type { Episode, GroupEpisodeContext, NodeEpisodeContext } from "./scene.ts";

/**
 * Brings the next release to one node after the other, by `kill -9` or in order. The script knows nothing but `ready`. A deploy that is taken back
 * later may reach only some of the nodes.
 */
export const deploy: Episode<NodeEpisodeContext> = async (scene) => {
  const { simulation, random, builds } = scene;
  if (builds.isLast || builds.isInFlight) return;
  simulation.trace.add("sim", "a deploy begins");
  const end = builds.deploy();
  const isWhole = builds.isLast || random.chance(2, 3);
  const { nodes } = simulation;
  for (const node of isWhole ? nodes : nodes.slice(0, random.between(1, nodes.length))) {
    await seize(scene, [node]);
    if (!builds.hasRelease(node)) await replace(scene, node);
    scene.release(node);
  }
  end();
  if (builds.isLast) simulation.faults.count("deploy");
};

async function replace(scene: GroupEpisodeContext, node: SimulatedNode): Promise<void> {
  const { simulation, random, waits } = scene;
  if (random.chance(1, 2) && (await waits.ends(node, "network.close", node.close()))) node.exit();
  else node.crash();
  scene.onDied(node);
  await simulation.sleep(random.between(1, 300));
  await node.restart();
  scene.onRestarted(node);
  await survives(scene, `${node.name} is ready after a deploy`, () => isReady(node));
}
