// Our side: one node of a network with its member of one group. It uses only the public API.
import { built, medianOf, nowUs, rateOf } from "./measure.mjs";

const { defineMachine, MosaikError, Network } = await built("index.js");

const Counter = defineMachine("bench-counter", {
  state: () => ({ total: 0 }),
  commands: {
    add: (state, amount) => (state.total += amount),
    record: (state, { amount }) => (state.total += amount),
  },
  queries: { total: (state) => state.total },
});

const BEAT_MS = 5;

/** The commands of `many`. Each adds one to the total. */
const COMMANDS = {
  add: () => ({ add: 1 }),
  // Each pair of keys has the same length and first letter, which is the hardest case for the codec's cache of keys.
  record: (at) => ({ record: { type: "sale", time: at, createdAt: at, createdBy: "shop", amount: 1 } }),
};

export class Member {
  #secret;
  #network;
  #group;
  #acknowledged = 0;
  #beat;
  #beats = [];
  #waiting = [];

  constructor({ secret }) {
    this.#secret = secret;
  }

  /** Makes the network. @returns the address at which others reach it */
  async create(bootstrap) {
    const options = { secret: this.#secret, listen: "127.0.0.1:0", logger: false };
    this.#network = await Network.create("bench", bootstrap === undefined ? options : { ...options, bootstrap });
    return this.#network.status().addresses[0];
  }

  /** Resolves once the member is online and the group is open for commands. @returns that time, in microseconds of the machine's clock */
  async join(expect) {
    this.#group = this.#network.groups.join("bench", { machine: Counter, expect });
    await this.#group.when.online();
    return nowUs();
  }

  /** Executes a first command, after which a lone group is open, too. @returns the time at which it was acknowledged */
  async first() {
    await this.#group.execute({ add: 1 });
    this.#acknowledged++;
    return nowUs();
  }

  isLeader() {
    return this.#group.isLeader;
  }

  /** Executes one command at a time. @returns the median, in microseconds */
  alone(durationMs) {
    return medianOf(() => this.#execute(), { durationMs });
  }

  /** Operations per second. */
  async inFlight(inFlight, durationMs) {
    return (await rateOf(() => this.#execute(), { inFlight, durationMs })).perSecond;
  }

  /** Commands per second. */
  async many(name, size, inFlight, durationMs) {
    const commands = Array.from({ length: size }, (_, at) => COMMANDS[name](at));
    const operation = async () => {
      await this.#group.executeMany(commands);
      this.#acknowledged += size;
    };
    return (await rateOf(operation, { inFlight, durationMs })).perSecond * size;
  }

  /** Strong reads per second. */
  async strongReads(inFlight, durationMs) {
    return (await rateOf(() => this.#group.query("total"), { inFlight, durationMs })).perSecond;
  }

  acknowledged() {
    return this.#acknowledged;
  }

  /** The total of the machine, by a strong read. */
  async total() {
    return (await this.#group.query("total")).result;
  }

  // ── Failover ──

  /** Sends a command every few milliseconds, whatever happens to the earlier ones. */
  startBeat() {
    this.#beat = setInterval(() => void this.#beatOnce(), BEAT_MS);
  }

  stopBeat() {
    clearInterval(this.#beat);
  }

  /** Returns the time at which the first command that began after `sinceUs` was acknowledged. */
  firstAfter(sinceUs) {
    const found = this.#beats.filter(({ begunUs }) => begunUs >= sinceUs).map(({ doneUs }) => doneUs);
    if (found.length > 0) return Math.min(...found);
    return new Promise((resolve) => this.#waiting.push({ sinceUs, resolve }));
  }

  async close() {
    const beganUs = nowUs();
    this.stopBeat();
    await this.#network?.close();
    return beganUs;
  }

  async #execute() {
    await this.#group.execute({ add: 1 });
    this.#acknowledged++;
  }

  async #beatOnce() {
    const begunUs = nowUs();
    try {
      await this.#group.execute({ add: 1 }, { timeoutMs: 20_000 });
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      return;
    }
    const doneUs = nowUs();
    this.#beats.push({ begunUs, doneUs });
    if (this.#beats.length > 10_000) this.#beats.shift();
    const ready = this.#waiting.filter(({ sinceUs }) => sinceUs <= begunUs);
    this.#waiting = this.#waiting.filter(({ sinceUs }) => sinceUs > begunUs);
    for (const { resolve } of ready) resolve(doneUs);
  }
}
