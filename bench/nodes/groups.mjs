// Our side: one node that is a member of many groups.
import { built, memoryWithoutGarbage } from "./measure.mjs";

const { Network } = await built("index.js");

export class Groups {
  #options;
  #network;
  #groups = [];
  #working = 0;

  constructor({ secret, dataDir }) {
    this.#options = { secret, listen: "127.0.0.1:0", logger: false, ...(dataDir === undefined ? {} : { dataDir }) };
  }

  /** Creates the node. @returns the address at which others reach it */
  async create(bootstrap = []) {
    this.#network = await Network.create("groups", { ...this.#options, bootstrap });
    return this.#network.status().addresses[0];
  }

  /** Joins so many groups, and resolves once all are online. */
  async join(count, expect, deadlineMs) {
    // A timeout signal would wake the process later, while it is measured.
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), deadlineMs);
    this.#groups = Array.from({ length: count }, (_, i) => this.#network.groups.join(`group ${i}`, { expect }));
    await Promise.all(this.#groups.map(({ when }) => when.online({ signal: deadline.signal })));
    clearTimeout(timer);
  }

  /** Runs work that only waits, whenever this node leads a group. */
  workWhileLeader() {
    const work = async ({ signal }) => {
      this.#working++;
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.#working--;
    };
    for (const group of this.#groups) void group.whileLeader(work);
  }

  ledCount() {
    return this.#groups.filter((group) => group.isLeader).length;
  }

  isLeader() {
    return this.#groups.some((group) => group.isLeader);
  }

  isWorking() {
    return this.#working > 0;
  }

  /** The heap of this process without garbage. */
  heapMib() {
    return memoryWithoutGarbage().heapUsed / 1_048_576;
  }

  /** The number of sockets of this process. */
  sockets() {
    return process.getActiveResourcesInfo().filter((type) => type === "TCPSocketWrap").length;
  }
}
