// Our side of `regions`: a member with one map on disk, and default options. It uses only the public API.
import { randomBytes } from "node:crypto";
import { built, rateOf } from "./measure.mjs";

const { defineMap, Network } = await built("index.js");

const Values = defineMap("values");
const SMALL = randomBytes(256);

export class RegionMember {
  #options;
  #network;
  #group;

  constructor(options) {
    this.#options = { ...options, logger: false };
  }

  /** @returns the address at which others reach this node */
  async create(bootstrap) {
    this.#network = await Network.create("bench", { ...this.#options, bootstrap });
    return this.#network.status().addresses[0];
  }

  async join(expect) {
    this.#group = this.#network.collections.join("bench", { expect });
    await this.#group.when.online();
  }

  async lead() {
    if (!this.#group.isLeader) await this.#group.transferLeadership(this.#network.peerId);
  }

  isLeader() {
    return this.#group.isLeader;
  }

  /** Lone writes per second. */
  async puts(durationMs) {
    const put = () => this.#group.collection(Values).set("key-0", SMALL);
    return (await rateOf(put, { inFlight: 1, durationMs })).perSecond;
  }

  /** Lone strong reads per second. */
  async gets(durationMs) {
    const get = async () => {
      await this.#group.sync();
      if (!this.#group.collection(Values).has("key-0")) throw new Error("a strong read missed a write");
    };
    return (await rateOf(get, { inFlight: 1, durationMs })).perSecond;
  }

  /** Starts `count` writes concurrently. @returns the milliseconds until all are acknowledged */
  async burst(firstKey, count, bytes) {
    const [values, value] = [this.#group.collection(Values), randomBytes(bytes)];
    const startMs = performance.now();
    const put = (_, i) => values.set(`key-${firstKey + i}`, value, { timeoutMs: 50_000 });
    await Promise.all(Array.from({ length: count }, put));
    return performance.now() - startMs;
  }

  /** Takes a snapshot and deletes the log, so that a new member has to copy the state. */
  async compact() {
    await this.#group.sync();
    await this.#group.compact();
  }

  /** Joins as an observer. @returns the number of keys that it has once it is online */
  async observe(bootstrap) {
    await this.create(bootstrap);
    this.#group = this.#network.collections.join("bench", { leadership: "observer" });
    await this.#group.when.online();
    return this.#group.collection(Values).size;
  }

  async close() {
    await this.#network?.close();
  }
}
