/** Three voters on disk, which a test starts again with an empty one. */
import { SimDisk } from "../../../../src/storage/index.ts";
import type { NodeOptions, Nodes } from "../../../support/groups/nodes.ts";
import { NETWORK_SECRET } from "../../inspection/status-kit.ts";

/** Starts a node with a new disk, and so with a new identity. */
export async function restartAsNew(nodes: Nodes, name: string, options: NodeOptions) {
  const disk = new SimDisk(name, nodes.world.random.fork(`${name} ${nodes.nowMs()}`));
  const network = await nodes.start(name, { secret: NETWORK_SECRET, disk, ...options });
  return network.groups.join("orders", { expect: 3 });
}

export async function startOrders(nodes: Nodes, optionsOf: (name: string) => NodeOptions = () => ({})): Promise<void> {
  const groups = [];
  for (const name of ["ada", "bob", "cyd"])
    groups.push(await restartAsNew(nodes, name, { nodeName: name, ...optionsOf(name) }));
  await Promise.all(groups.map((group) => group.when.online()));
  await nodes.sleep(2_000);
}
