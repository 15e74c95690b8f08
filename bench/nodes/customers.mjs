// All sides of the machine-size benchmark: the same records in a state machine's Map, and in a collection. They use only the public API.
import { built, nowUs } from "./measure.mjs";
import { Steady } from "./steady.mjs";

const { defineClassMachine, defineMachine, defineMap, Network } = await built("index.js");

/** By default, a large state would need minutes of commands to reach its next snapshot. */
const TUNING = { snapshotEveryEntries: 2_048 };
const FILL_OPTIONS = { timeoutMs: 50_000 };
const FILL_BATCH = 5_000;
const CHUNK_RECORDS = 1_000;

/** With its key, a record takes about 100 bytes in a snapshot. */
function customer(id, balance = 0) {
  // Unlike a template, `join` returns a flat string, as decoding a command does.
  const [name, email] = [["Customer number", id].join(" "), ["customer", id, "@example.com"].join("")];
  return { id, name, email, balance, active: true };
}

function* batchFrom(from) {
  for (let id = from; id < from + FILL_BATCH; id++) yield [`large-${id}`, customer(id)];
}

const FUNCTIONS = {
  state: () => ({ customers: new Map() }),
  commands: {
    fill({ customers }, from) {
      for (const [key, record] of batchFrom(from)) customers.set(key, record);
    },
    put: ({ customers }, [key, record]) => void customers.set(key, record),
  },
  queries: { size: ({ customers }) => customers.size },
};

/** Replaces records instead of changing them, so a copy of the keys and references captures the state. */
class CustomerTable {
  #customers = new Map();

  apply({ fill, put }) {
    for (const [key, record] of put === undefined ? batchFrom(fill) : [put]) this.#customers.set(key, record);
  }

  query() {
    return this.#customers.size;
  }

  snapshot() {
    return chunksOf([...this.#customers.keys()], [...this.#customers.values()]);
  }

  restore(chunks) {
    this.#customers = new Map();
    for (const [keys, records] of chunks) {
      for (const [at, key] of keys.entries()) this.#customers.set(key, records[at]);
    }
  }
}

function* chunksOf(keys, records) {
  for (let at = 0; at < keys.length; at += CHUNK_RECORDS) {
    yield [keys.slice(at, at + CHUNK_RECORDS), records.slice(at, at + CHUNK_RECORDS)];
  }
}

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
  #machine;

  constructor({ isClass, concurrentSnapshots, ...options }) {
    super(options);
    // Older builds reject the option, even if it is false.
    const snapshots = concurrentSnapshots ? { concurrentSnapshots } : {};
    this.#machine = isClass
      ? defineClassMachine("customers", () => new CustomerTable(), { commands: "unnamed", ...snapshots })
      : defineMachine("customers", { ...FUNCTIONS, ...snapshots });
  }

  open(network, options) {
    return network.groups.join("bench", { ...options, machine: this.#machine });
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
