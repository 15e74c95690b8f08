// Our side: one node with its member of a group of collections, with or without a data directory. It uses only the public API.
import { promisify } from "node:util";
import { Keyed } from "./keyed.mjs";
import { built, memoryWithoutGarbage, nowUs, rateOf, watchHolds } from "./measure.mjs";

const { defineLocks, defineMap, Network } = await built("index.js");

const Texts = defineMap("texts");
const Sessions = defineMap("sessions");
const Counts = defineMap("counts");
const Accounts = defineMap("accounts");
/** The keys of all maps together, if there are many maps. */
const KEYS = 1_000;

/** The part of express-session's base class that the adapter uses. */
class Store {
  generate() {}

  createSession(_request, data) {
    return { ...data };
  }
}

export class CollectionsNode extends Keyed {
  #options;
  #joining;
  #network;
  #group;
  #texts;
  #sessions;
  #counts;
  #accounts;
  #locks;
  #sessionStore;
  #increments = 0;
  #stopWatch;

  constructor({ secret, dataDir, listen = "127.0.0.1:0", advertise, ...joining }) {
    super();
    this.#joining = { timeoutMs: 60_000, ...joining };
    this.#options = { secret, listen, logger: false, ...(advertise && { advertise }), ...(dataDir && { dataDir }) };
  }

  /** Makes the network. @returns the address at which others reach it */
  async create(bootstrap) {
    const options = bootstrap === undefined ? this.#options : { ...this.#options, bootstrap };
    this.#network = await Network.create("bench", options);
    return this.address();
  }

  address() {
    return this.#network.status().addresses[0];
  }

  /** Resolves once the member is online. @returns that time, in microseconds of the machine's clock */
  async join(expect, options = {}) {
    this.#joining = { expect, ...this.#joining };
    this.#group = this.#network.collections.join("bench", { ...this.#joining, ...options });
    this.#texts = this.#group.collection(Texts);
    this.#sessions = this.#group.collection(Sessions);
    this.#counts = this.#group.collection(Counts);
    this.#accounts = this.#group.collection(Accounts);
    this.#locks = this.#group.collection(defineLocks("locks"));
    await this.#group.when.online();
    return nowUs();
  }

  /** @returns the URL of a new gateway */
  async serve(token) {
    // Loaded only here, so that it is not part of the other benchmarks' processes.
    const { serveGateway } = await import("./http.mjs");
    return serveGateway({ group: this.#group, collections: [Texts], token });
  }

  isLeader() {
    return this.#group.isLeader;
  }

  position() {
    return this.#group.position;
  }

  // ── Operations ──

  get(key) {
    return this.#texts.get(key);
  }

  set(key, value) {
    return this.#texts.set(key, value);
  }

  setObject(key, object, ttlMs) {
    return this.#sessions.set(key, object, { ttlMs });
  }

  /** Counts the call up front, because the peers have no extra `await` either. A call that fails ends the benchmark. */
  increment(key) {
    this.#increments++;
    return this.#counts.increment(key);
  }

  transfer(from, to) {
    const accounts = this.#accounts;
    return this.#group.transaction((on) => {
      const [taken, given] = [accounts.get(from) ?? 0, accounts.get(to) ?? 0];
      on(accounts).set(from, taken - 1);
      on(accounts).set(to, given + 1);
    });
  }

  async lock(key) {
    const lease = await this.#locks.acquire(key);
    await lease.release();
  }

  /** Makes the calls that express-session makes for a request. The adapters load only here, because older builds lack them. */
  async updateSession(id, change) {
    this.#sessionStore ??= await this.#openSessionStore();
    const { store, get, set } = this.#sessionStore;
    const data = await get(id);
    await set(id, change(data && store.createSession({ sessionID: id }, data)));
  }

  async #openSessionStore() {
    const { sessionStore } = await built("adapters.js");
    const store = sessionStore(Store, this.#group, { name: "express-sessions" });
    return { store, get: promisify(store.get.bind(store)), set: promisify(store.set.bind(store)) };
  }

  publish(text) {
    return this.#texts.set("published", text);
  }

  watch() {
    const changes = this.#texts.watch({ where: (key) => key === "published" });
    void (async () => {
      for await (const { value } of changes) this.arrived(value);
    })();
  }

  /** Writes per second, with the same keys in so many maps. */
  async setsIn(maps, inFlight, durationMs) {
    const views = Array.from({ length: maps }, (_, i) => this.#group.collection(defineMap(`map-${i}-of-${maps}`)));
    const value = "v".repeat(100);
    let next = 0;
    const set = () => {
      const number = next++ % KEYS;
      return views[number % maps].set(`key-${number}`, value);
    };
    return (await rateOf(set, { inFlight, durationMs })).perSecond;
  }

  // ── Content ──

  setAll(pairs) {
    return this.#texts.setMany(pairs);
  }

  async fill(entries) {
    await this.#texts.setMany(entriesOf(entries));
  }

  async clear() {
    await this.#texts.clear();
  }

  /**
   * The V8 heap and the buffers of this process in bytes, without garbage and without the part of the log that the next snapshot replaces. A member
   * without a data directory keeps its snapshot in memory, so that counts too.
   */
  async memoryBytes() {
    const filledTo = this.#inside().applied;
    while (this.#inside().raft.base.index < filledTo) await this.#counts.set("latest", 0);
    const { heapUsed, external } = memoryWithoutGarbage();
    return heapUsed + external;
  }

  /** What the acknowledged operations have left, for a comparison. */
  async holds() {
    await this.#group.sync();
    const sumOf = (numbers) => [...numbers.values()].reduce((sum, number) => sum + number, 0);
    return { increments: sumOf(this.#counts), balance: sumOf(this.#accounts) };
  }

  incremented() {
    return this.#increments;
  }

  /** The last applied log index, and that of the latest snapshot. */
  log() {
    const { applied, raft } = this.#inside();
    return { applied, snapshotIndex: raft.snapshotIndex };
  }

  watchHolds() {
    this.#stopWatch = watchHolds();
  }

  /** Stops the watch. @returns the longest hold of the event loop, in milliseconds of CPU time */
  longestHoldMs() {
    return this.#stopWatch();
  }

  // ── Coming and going ──

  /**
   * Makes a new peer that follows the group until it has `position`, and then leaves.
   *
   * @returns the milliseconds since its creation, and the number of its entries
   */
  async observe(bootstrap, position) {
    const began = performance.now();
    await this.create(bootstrap);
    await this.join(undefined, { leadership: "observer" });
    await this.#group.when.reaches(position);
    const ms = performance.now() - began;
    const entries = this.#texts.size;
    await this.close();
    return { ms, entries };
  }

  /** Closes this node, and starts it again from its data directory. @returns the milliseconds of the start, and the number of its entries */
  async restart(bootstrap) {
    const position = this.#group.position;
    await this.close();
    const began = performance.now();
    await this.create(bootstrap);
    await this.join();
    await this.#group.when.reaches(position);
    return { ms: performance.now() - began, entries: this.#texts.size };
  }

  async close() {
    await this.#network?.close();
  }

  #inside() {
    return this.#network.inspect().groups[0];
  }
}

function* entriesOf(count) {
  const value = "v".repeat(100);
  for (let number = 0; number < count; number++) yield [`key-${number}`, value];
}
