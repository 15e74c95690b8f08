import { idOfName, UniqueId } from "../../../../src/identity/index.ts";
import type { Network } from "../../../../src/index.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { Counter, type Counters, type NodeOptions, type Nodes } from "../../../support/groups/nodes.ts";

export const idOf = (name: string): UniqueId => idOfName(UniqueId.from("test"), name);

export const open = (network: Network, name = "room", options = {}): Counters =>
  network.groups.join(name, { machine: Counter, expect: 3, ...options });

/** Nodes that keep their disks across restarts. */
export class Hosts {
  readonly #nodes: Nodes;
  readonly #disks = new Map<string, FileDisk>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  diskOf(name: string): FileDisk {
    const disk = this.#disks.get(name) ?? new FileDisk(this.#nodes.world.random.fork(name));
    this.#disks.set(name, disk);
    return disk;
  }

  async start(names: readonly string[], options: NodeOptions = {}): Promise<Network[]> {
    const networks: Network[] = [];
    for (const name of names)
      networks.push(await this.#nodes.start(name, { disk: this.diskOf(name), nodeName: name, ...options }));
    return networks;
  }

  /** Starts nodes that form the group `room`, add 7, and close it. */
  async withClosedRoom(names: readonly string[], options: NodeOptions = {}): Promise<Network[]> {
    const networks = await this.start(names, options);
    const rooms = networks.map((network) => open(network, "room", { expect: names.length }));
    await rooms[0]?.execute({ add: 7 });
    await Promise.all(rooms.map((room) => room.close()));
    return networks;
  }
}
