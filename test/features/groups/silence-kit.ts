import type { Network } from "../../../src/index.ts";
import { Counter, type Counters, type Nodes } from "../../support/groups/nodes.ts";

export const OLD = ["a", "b", "c"];

export const areJoining = (groups: readonly Counters[]): boolean => groups.every(({ state }) => state === "joining");

/** Starts nodes that cannot reach the old ones. */
export async function startCutOff(nodes: Nodes, names: readonly string[], options = {}): Promise<Network[]> {
  const networks: Network[] = [];
  for (const name of names) {
    const starting = nodes.start(name, options);
    nodes.cut([name], OLD);
    networks.push(await starting);
  }
  return networks;
}

export async function oldGroup(nodes: Nodes): Promise<void> {
  const [a] = await nodes.online(OLD);
  await a?.execute({ add: 7 });
}

export const join = (network: Network, options = {}): Counters =>
  network.groups.join("counter", { machine: Counter, expect: 3, ...options });
