import type { AnyMachine, Group, OpenOptions, RoleOptions } from "../../../src/groups/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import type { NodeOptions, Nodes } from "./nodes.ts";

type Deploy = <M extends AnyMachine>(
  name: string,
  machine: M,
  options?: NodeOptions & { readonly role?: RoleOptions & OpenOptions },
) => Promise<Group<M>>;

/** Returns a function that starts or restarts a node on its disk with this state machine. It does not wait until the node is online. */
export function deployer(nodes: Nodes, expect: number): Deploy {
  const disks = new Map<string, SimDisk>();
  return async (name, machine, { role = { expect }, ...options } = {}) => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { ...options, disk });
    return network.groups.join("shop", { ...role, machine, tuning: { snapshotEveryEntries: 20, ...role.tuning } });
  };
}

export async function repeat(count: number, call: () => Promise<unknown>): Promise<void> {
  for (let i = 0; i < count; i++) await call();
}

export async function backUp(group: Pick<Group, "export">): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  return chunks;
}

/** The node of each log line that matches. */
export function nodesThatLogged(nodes: Nodes, pattern: RegExp): string[] {
  return nodes.log.filter(({ message }) => pattern.test(message)).map(({ node }) => node);
}

/** Puts a node into a separate network, where it restores this backup. */
export function restoring(network: string, from: Uint8Array[]): NonNullable<Parameters<Deploy>[2]> {
  return { network, bootstrap: [], hasUnseenHistory: true, role: { expect: 1, from } };
}
