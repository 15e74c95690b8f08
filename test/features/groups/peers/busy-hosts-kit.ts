import type { CollectionGroup } from "../../../../src/index.ts";
import type { Director, Sim } from "../../../../src/sim/simulate.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { defineMap } from "../../../compat/builds/builds.ts";
import { keepBusy } from "../../../sim/stories/busy-nodes.ts";

const Blobs = defineMap<number, Uint8Array>("blobs");
const VALUE = new Uint8Array(10_000);

export interface Voter {
  readonly node: SimulatedNode;
  readonly group: CollectionGroup;
}

/** Starts three voters, of which only `leader` may lead. */
export async function startVoters(sim: Sim, link: Parameters<Sim["link"]>[2]) {
  const start = async (name: string, leadership: "normal" | "never"): Promise<Voter> => {
    const node = await (sim as Director).simulation.addNode(name);
    return { node, group: node.network.collections.join("shop", { expect: 3, leadership }) };
  };
  const leader = await start("leader", "normal");
  const follower = await start("follower", "never");
  const third = await start("third", "never");
  sim.link(leader.node, [follower.node, third.node], link);
  sim.link(follower.node, third.node, link);
  for (const { group } of [leader, follower, third]) await group.collection(Blobs).set(-1, new Uint8Array(1));
  await sim.sleep(2_000);
  return { leader, follower, third };
}

/** Writes values of 10 kB concurrently. */
export async function burst({ group }: Voter, megabytes: number, options: { timeoutMs?: number } = {}): Promise<void> {
  const blobs = group.collection(Blobs);
  await Promise.all(Array.from({ length: megabytes * 100 }, (_, key) => blobs.set(key, VALUE, options)));
}

/** Runs `work` while the node runs tasks back to back. Returns how many tasks it took. */
export async function whileBusy(sim: Sim, { node }: Voter, taskMs: number, work: () => Promise<void>): Promise<number> {
  const { simulation } = sim as Director;
  let isOver = false;
  const busy = keepBusy(simulation, node, taskMs, () => isOver);
  await sim.sleep(taskMs / 2);
  const startUs = simulation.world.nowUs;
  try {
    await work();
    return (simulation.world.nowUs - startUs) / 1_000 / taskMs;
  } finally {
    isOver = true;
    await busy;
  }
}
