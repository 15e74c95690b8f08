// Both sides of the machine-size benchmark: the same records in a state machine's Map, and in a collection. They use only the public API.
import { built, nowUs } from "./measure.mjs";
import { Steady } from "./steady.mjs";

const { defineMachine, defineMap, Network } = await built("index.js");

/** By default, a large state would need minutes of commands to reach its next snapshot. */
const TUNING = { snapshotEveryEntries: 2_048 };
const FILL_OPTIONS = { timeoutMs: 50_000 };
const FILL_BATCH = 5_000;

/** With its key, a record takes about 100 bytes in a snapshot. */
function customer(id, balance = 0) {
  // Unlike a template, `join` returns a flat string, as decoding a command does.
  const [name, email] = [["Customer number", id].join(" "), ["customer", id, "@example.com"].join("")];
  return { id, name, email, balance, active: true };
}

function* batchFrom(from) {
  for (let id = from; id < from + FILL_BATCH; id++) yield [`large-${id}`, customer(id)];
}

const machine = defineMachine("customers", {
  state: () => ({ customers: new Map() }),
  commands: {
    fill({ customers }, from) {
      for (const [key, record] of batchFrom(from)) customers.set(key, record);
    },
    put: ({ customers }, [key, record]) => void customers.set(key, record),
  },
  queries: { size: ({ customers }) => customers.size },
});

/** Subclasses have `open(network, options)`, `fill(from)`, `put(key, record)` and `size()`. */
class Customers extends Steady {
  #options;
  #network;
  #filled = 0;
  #writes = 0;
  group;

  constructor({ secret, dataDir }) {
    super();
    this.#options = { secret, dataDir, listen: "127.0.0.1:0", logger: false };
  }

  /** Creates the network. @returns its address */
  async create(bootstrap) {
    this.#network = await Network.create("bench", { ...this.#options, ...(bootstrap && { bootstrap }) });
    return this.#network.status().addresses[0];
  }

  async join(expect) {
    this.group = this.open(this.#network, { expect, tuning: TUNING });
    await this.group.when.online();
    return nowUs();
  }

  isLeader() {
    return this.group.isLeader;
  }

  /** Adds records until there are `count`. */
  async writeInBulk(count) {
    for (; this.#filled < count; this.#filled += FILL_BATCH) await this.fill(this.#filled);
  }

  set(key) {
    return this.put(key, customer(Number(key.split("-")[1]), ++this.#writes));
  }

  log() {
    const { applied, raft } = this.#network.inspect().groups[0];
    return { applied, snapshotIndex: raft.snapshotIndex };
  }

  peakMemoryMiB() {
    return process.resourceUsage().maxRSS / 1024;
  }

  async close() {
    await this.#network?.close();
  }
}

export class InMachine extends Customers {
  open(network, options) {
    return network.groups.join("bench", { ...options, machine });
  }

  fill(from) {
    return this.group.execute({ fill: from }, FILL_OPTIONS);
  }

  put(key, record) {
    return this.group.execute({ put: [key, record] });
  }

  async size() {
    return (await this.group.query("size", FILL_OPTIONS)).result;
  }
}

export class InCollection extends Customers {
  #map;

  open(network, options) {
    const group = network.collections.join("bench", { ...options, maxBytes: 2 ** 30 });
    this.#map = group.collection(defineMap("customers"));
    return group;
  }

  fill(from) {
    return this.#map.setMany(batchFrom(from), FILL_OPTIONS);
  }

  put(key, record) {
    return this.#map.set(key, record);
  }

  async size() {
    await this.group.sync(FILL_OPTIONS);
    return this.#map.size;
  }
}
