import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import type { PeerId, Subscription, Topic, TopicMessage } from "../../../src/index.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { underSeeds } from "../streams/scenario-kit.ts";
import { collect, linksOf, metricOf, Numbers } from "./kit.ts";

// Nodes subscribe, unsubscribe and publish at random, while links break and nodes stall or restart.

const CHANNELS = ["a:1", "a:2", "b:1"];
const SELECTORS = [...CHANNELS, { prefix: "a:" }, { prefix: "" }];

/** Values count up across all publishers, so they are also a clock. */
type Published = Readonly<{ from: PeerId; channel: string; value: number }>;

interface Reader {
  readonly node: SimulatedNode;
  readonly selector: (typeof SELECTORS)[number];
  /** The first value that was published after `subscribe` resolved. */
  readonly since: number;
  readonly subscription: Subscription<TopicMessage<number>>;
  /** The same subscription with room for one message. It is read only at the end. */
  readonly slow: Subscription<TopicMessage<number>>;
  readonly got: readonly TopicMessage<number>[];
  /** For each value, the length of `got` when it was published. */
  readonly gotBefore: Map<number, number>;
  isOpen: boolean;
}

function matches({ selector }: Reader, channel: string): boolean {
  return typeof selector === "string" ? channel === selector : channel.startsWith(selector.prefix);
}

/** True if the reader has received a message, but not the one before it from the same publisher. */
function hasSkipped(reader: Reader, published: readonly Published[]): boolean {
  const received = new Set(reader.got.map(({ value }) => value));
  return reader.got.some(({ from, value }) => {
    const previous = published.findLast(
      (one) => one.value < value && one.from === from && matches(reader, one.channel),
    );
    return previous !== undefined && previous.value >= reader.since && !received.has(previous.value);
  });
}

/**
 * Each publisher's messages arrive in order. A loss is reported after it has happened, by a message of any publisher,
 * and at the latest by the next one of the same publisher. Returns the number of gaps.
 */
function checkReader(reader: Reader, published: readonly Published[], publishers: readonly PeerId[]): number {
  let gaps = 0;
  for (const from of publishers) {
    const wanted = published.filter((one) => one.from === from && matches(reader, one.channel));
    let next = 0;
    for (const [index, message] of reader.got.entries()) {
      if (message.from !== from) continue;
      const { channel, value } = message;
      const at = wanted.indexOf(published[value] as Published, next);
      equal(wanted[at]?.channel, channel, `${value} is out of order, or was not published for this reader`);
      const lastLost = at > next ? (wanted[at - 1] as Published).value : -1;
      if (lastLost >= reader.since) {
        const later = reader.got.slice(reader.gotBefore.get(lastLost), index + 1);
        ok(
          later.some(({ missed }) => missed > 0),
          `messages before ${value} were lost and not reported`,
        );
        gaps++;
      }
      next = at + 1;
    }
    if (reader.isOpen) equal(next, wanted.length, "the last message did not arrive after the faults had ended");
  }
  return gaps;
}

/** A subscription that was never read keeps the newest message, and accounts for all that its prompt twin got or missed. */
async function checkSlowTwin({ got, slow }: Reader): Promise<void> {
  const total = got.reduce((sum, { missed }) => sum + missed + 1, 0);
  const { value: kept } = await slow[Symbol.asyncIterator]().next();
  deepEqual(kept, { ...got.at(-1), missed: total - 1 });
}

class Scenario {
  readonly published: Published[] = [];
  readonly readers: Reader[] = [];
  readonly delayed: number[] = [];
  readonly #topics = new Map<SimulatedNode, Topic<number>>();
  readonly #hasPublished = new Set<Topic<number>>();
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#sim.random.below(items.length)] as T;
  }

  /** Nodes open the topic when they first need it. */
  topicOf(node: SimulatedNode): Topic<number> {
    const topic = this.#topics.get(node) ?? node.network.topics.open(Numbers);
    this.#topics.set(node, topic);
    return topic;
  }

  /** Only the first calls of a node may wait, whatever its subscribers do. */
  async publish(node: SimulatedNode, channel: string): Promise<void> {
    const value = this.published.length;
    this.published.push({ from: node.peerId, channel, value });
    for (const { got, gotBefore } of this.readers) gotBefore.set(value, got.length);
    const topic = this.topicOf(node);
    const [mayWait, startUs] = [!this.#hasPublished.has(topic), this.#sim.world.nowUs];
    await topic.publish(channel, value);
    this.#hasPublished.add(topic);
    if (!mayWait && this.#sim.world.nowUs > startUs) this.delayed.push(value);
  }

  async subscribe(node: SimulatedNode): Promise<void> {
    const selector = this.pick(SELECTORS);
    const { subscribe } = this.topicOf(node);
    const [subscription, slow] = await Promise.all([subscribe(selector), subscribe(selector, { maxQueued: 1 })]);
    const since = this.published.length;
    const got = collect(subscription);
    this.readers.push({ node, selector, since, subscription, slow, got, gotBefore: new Map(), isOpen: true });
  }

  unsubscribe(node: SimulatedNode): void {
    const reader = this.readers.find((one) => one.node === node && one.isOpen);
    if (reader === undefined) return;
    reader.isOpen = false;
    void reader.subscription.close();
    void reader.slow.close();
  }

  /** Starts a fault, and returns the function that ends it. */
  async disturb(): Promise<() => void> {
    const { nodes, networkFaults } = this.#sim;
    const one = this.pick(nodes);
    const other = this.pick(nodes.filter((node) => node !== one));
    const kind = this.pick(["reset", "half-open", "pause", "cut", "restart"] as const);
    if (kind === "pause") {
      one.pause();
      return () => one.resume();
    }
    if (kind === "cut") {
      const concerns = (from: string, to: string): boolean => from === one.address && to === other.address;
      const fault = { kind: "cut-one-way", isBlocking: true, concerns } as const;
      networkFaults.begin(fault);
      return () => networkFaults.end(fault);
    }
    if (kind === "restart") {
      for (const reader of this.readers) if (reader.node === one) reader.isOpen = false;
      this.#topics.delete(one);
      one.crash();
      await one.restart();
    } else this.#sim.breakConnections(kind, one, other);
    return () => {};
  }
}

it("delivers in order or reports a gap, under random faults", () =>
  underSeeds(async (sim) => {
    for (const name of ["a", "b", "c"]) await sim.addNode(name);
    const publisher = await sim.addNode("only-publishes");
    const scenario = new Scenario(sim);
    // Random faults may lose nothing, so they continue until a reader has missed a message.
    const hasGap = (): boolean => scenario.readers.some((reader) => hasSkipped(reader, scenario.published));
    for (let round = 0; round < 12 || (round < 60 && !hasGap()); round++) {
      const endFault = await scenario.disturb();
      for (let step = sim.random.between(10, 70); step > 0; step--) {
        const node = scenario.pick(sim.nodes.filter(({ isPaused }) => !isPaused));
        const action = sim.random.below(10);
        if (action < 2 && node !== publisher) void scenario.subscribe(node);
        else if (action < 3) scenario.unsubscribe(node);
        else void scenario.publish(node, scenario.pick(CHANNELS));
        await sim.sleep(scenario.pick([0, 1, 100]));
      }
      endFault();
    }
    for (const node of sim.nodes) scenario.topicOf(node);
    await sim.sleep(40_000);
    for (const node of sim.nodes) for (const channel of CHANNELS) await scenario.publish(node, channel);
    await sim.sleep(100);
    const publishers = sim.nodes.map(({ peerId }) => peerId);
    const gaps = scenario.readers.map((reader) => checkReader(reader, scenario.published, publishers));
    ok(
      gaps.some((count) => count > 0),
      "the faults lost no message",
    );
    deepEqual(sim.nodes.map(linksOf), [3, 3, 3, 3]);
    deepEqual([metricOf(publisher, "received"), scenario.delayed], [0, []]);
    for (const reader of scenario.readers) if (reader.isOpen) await checkSlowTwin(reader);
  }));
