// What the members of `makeCluster` have in common. It uses only the public API.
import { built } from "./measure.mjs";

const { Network } = await built("index.js");

/** Subclasses have `join(expect)`, which sets `group`. */
export class BaseMember {
  options;
  network;
  group;

  constructor(options) {
    this.options = options;
  }

  /** @returns the address at which others reach this node */
  async create(bootstrap) {
    const { secret, dataDir } = this.options;
    this.network = await Network.create("bench", { secret, dataDir, listen: "127.0.0.1:0", bootstrap, logger: false });
    return this.network.status().addresses[0];
  }

  isLeader() {
    return this.group.isLeader;
  }

  async close() {
    await this.network?.close();
    // The process keeps this object, and may run more members.
    this.network = this.group = undefined;
  }
}
