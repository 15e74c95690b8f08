// The usual npm client for etcd. It is not a dependency of this package, so its folder is passed as an option.
import { createRequire } from "node:module";
import { join } from "node:path";
import { Keyed } from "./keyed.mjs";
import { medianOf, rateOf } from "./measure.mjs";

const KEYS = 1_000;

export class EtcdClient {
  #client;
  #acknowledged = 0;
  #next = 0;
  #value = Buffer.alloc(256, 1);

  constructor({ folder, hosts }) {
    const { Etcd3 } = createRequire(join(folder, "package.json"))("etcd3");
    this.#client = new Etcd3({ hosts });
  }

  /** Resolves once the server has taken a write. */
  async ready() {
    for (;;) {
      try {
        return await this.#put();
      } catch {
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    }
  }

  putAlone(durationMs) {
    return medianOf(() => this.#put(), { durationMs });
  }

  async puts(inFlight, durationMs) {
    return (await rateOf(() => this.#put(), { inFlight, durationMs })).perSecond;
  }

  /** Reads per second. They are linearizable, which is the client's default. */
  async gets(inFlight, durationMs) {
    const get = () => this.#client.get(`key-${this.#next++ % KEYS}`).buffer();
    return (await rateOf(get, { inFlight, durationMs })).perSecond;
  }

  close() {
    this.#client.close();
  }

  async #put() {
    await this.#client.put(`key-${this.#acknowledged++ % KEYS}`).value(this.#value);
  }
}

/** One of the client's levels of isolation. It exports their names to TypeScript alone. */
const REPEATABLE_READS = 2;

/** The same client, with the operations of collections. */
export class EtcdKeys extends Keyed {
  #client;

  constructor({ folder, hosts }) {
    super();
    const { Etcd3 } = createRequire(join(folder, "package.json"))("etcd3");
    this.#client = new Etcd3({ hosts });
  }

  /** Reads what the server has applied, without a round trip to the others. */
  get(key) {
    return this.#client.get(key).serializable(true).string();
  }

  set(key, value) {
    return this.#client.put(key).value(value);
  }

  setAll(pairs) {
    const put = ([key, value]) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } });
    return this.#client.kv.txn({ success: pairs.map(put) });
  }

  /** Drops all earlier revisions. */
  async compact() {
    await this.#client.kv.compact({ revision: (await this.set("compacted", "")).header.revision });
  }

  /** Etcd does not add, so it is a read and a write that depends on it. */
  increment(key) {
    return this.#transact(async (step) => {
      await step.put(key).value((await numberAt(step, key)) + 1);
    });
  }

  transfer(from, to) {
    return this.#transact(async (step) => {
      const [taken, given] = await Promise.all([numberAt(step, from), numberAt(step, to)]);
      await Promise.all([step.put(from).value(taken - 1), step.put(to).value(given + 1)]);
    });
  }

  /**
   * Checks that each key is as it was read. The stricter levels also read all keys at one revision, which the next server may not have yet. The default one
   * makes two keys with different revisions conflict forever.
   */
  #transact(work) {
    return this.#client.stm({ isolation: REPEATABLE_READS, retries: 1_000 }).transact(work);
  }

  async lock(key) {
    const lock = this.#client.lock(key).ttl(15);
    await lock.acquire();
    await lock.release();
  }

  publish(text) {
    return this.set("published", text);
  }

  async watch() {
    const watcher = await this.#client.watch().key("published").create();
    watcher.on("put", ({ value }) => this.arrived(value.toString()));
  }
}

async function numberAt(step, key) {
  return Number((await step.get(key).string()) ?? 0);
}
