import { equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { type Logger, Rejection, SimulationError, silentLogger, type VirtualWorld } from "../../../src/env/index.ts";
import {
  type AnyMachine,
  defineMachine,
  type Group,
  type GroupCode,
  type NoMachine,
  type OpenOptions,
  type PendingRestores,
  type RoleOptions,
} from "../../../src/groups/index.ts";
import { hashBytes, Identity } from "../../../src/identity/index.ts";
import { asNetwork, type Network } from "../../../src/network/network.ts";
import { createNode } from "../../../src/network/node.ts";
import type { NetworkOptions } from "../../../src/network/options.ts";
import type { GroupInvariants } from "../../../src/sim/group-invariants.ts";
import { Simulation, type SimulationOptions } from "../../../src/sim/simulation.ts";
import { memoryStorageFactory, type NodeDisk, type StorageFactory } from "../../../src/storage/index.ts";
import type { MemoryNetwork } from "../../../src/transport/index.ts";
import { seedsToRun } from "../seeds.ts";

/** The machine of most scenarios. */
export const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: {
    add: (state, by: number) => {
      if (by === 666) throw new Rejection("unlucky", { by });
      state.value += by;
      return state.value;
    },
    note: (state, _text: string) => state.value,
  },
  queries: { value: (state) => state.value },
});
export type Counters = Group<typeof Counter>;

/** A line in the log of a node, so that a scenario can look for it. */
export interface LogLine {
  readonly node: string;
  readonly level: keyof Logger;
  readonly fields: Record<string, unknown>;
  readonly message: string;
}

export interface NodeOptions extends Omit<NetworkOptions, "storage"> {
  /** The name of the node's network. Default: `test`. */
  readonly network?: string;
  /** Default: a separate in-memory storage. */
  readonly storage?: StorageFactory;
  /** Default: a new identity. */
  readonly identitySeed?: Uint8Array;
  /** The node's groups behave like older or newer code. */
  readonly code?: GroupCode;
  /** Creates the node with the real code of a release. */
  readonly create?: typeof createNode;
  /** Replaces both `storage` and `identitySeed`. Keeps the groups and the identity of a node from one process to the next. */
  readonly disk?: NodeDisk | undefined;
  /** Backups that groups begin with. */
  readonly backups?: PendingRestores;
  /** The disk holds a history that the invariants have not seen, such as a recording, so they cannot check this node. */
  readonly hasUnseenHistory?: boolean;
}

const SCENARIO_LIMITS = { eventsMax: 3_000_000, virtualMsMax: 600_000 };

/**
 * A `Simulation` in which the test controls what `SimulatedNode` manages: each start has its own options, identity and disk, delays can be exact,
 * and the log is kept for assertions. The invariants watch every group, so a scenario also fails if it breaks the safety of Raft.
 */
export class Nodes {
  readonly world: VirtualWorld;
  readonly wire: MemoryNetwork;
  readonly invariants: GroupInvariants;
  readonly log: LogLine[] = [];
  /** The additional delay of each message. */
  slownessUs = 0;
  /** The exact delay of each message, in place of a random one. */
  hopUs: number | undefined;
  /** Limits the rate at which each connection delivers to these nodes, in bytes per second. */
  readonly rates = new Map<string, number>();
  /** New connections to these nodes get no answer, while open ones and their own dials work. */
  readonly backlogged = new Set<string>();
  readonly #simulation: Simulation;
  readonly #addresses = new Map<string, string>();
  readonly #networks = new Map<string, Network>();
  /** The current process of each name. */
  readonly #lives = new Map<string, { isOver: boolean }>();
  readonly #blocked = new Set<string>();
  readonly #closers: (() => Promise<void>)[] = [];

  constructor(seed: number, limits: Pick<SimulationOptions, "eventsMax" | "virtualMsMax"> = SCENARIO_LIMITS) {
    this.#simulation = new Simulation({
      seed,
      ...limits,
      tracesEvents: false,
      conditions: {
        delayUs: () => this.hopUs ?? this.slownessUs + 100 + random.below(400),
        bytesPerSecond: (_, to) => [...this.rates].find(([name]) => this.#addresses.get(name) === to)?.[1],
        dropsDial: (_, to) => [...this.backlogged].some((name) => this.#addresses.get(name) === to),
        isBlocked: (from, to) => this.#blocked.has(`${from}>${to}`),
      },
    });
    ({ world: this.world, wire: this.wire, invariants: this.invariants } = this.#simulation);
    const random = this.world.random.fork("wire");
  }

  /** Starts a node that knows the addresses of all earlier ones. After a close, the same name is another peer at the same address. */
  async start(name: string, options: NodeOptions = {}): Promise<Network> {
    const address = this.#addresses.get(name) ?? this.#simulation.addressOf(this.#addresses.size);
    const bootstrap = [...this.#addresses.values()].filter((other) => other !== address);
    this.#addresses.set(name, address);
    const env = this.world.env(name);
    const {
      network = "test",
      disk,
      identitySeed = disk?.identitySeed,
      code,
      create = createNode,
      backups,
      hasUnseenHistory,
      ...given
    } = options;
    const { storage = disk?.storage(env) ?? memoryStorageFactory(env), ...rest } = given;
    const identity = identityOf(identitySeed ?? hashBytes(`${name}/${env.random.uint32()}`));
    const life = { isOver: false };
    this.#lives.set(name, life);
    const node = await this.#simulation.startProcess(name, {
      create,
      network,
      options: { listen: address, ...(rest.bootstrap === undefined && { bootstrap, formation: "allowed" }), ...rest },
      identity,
      storage,
      hasLastingIdentity: identitySeed !== undefined,
      probe: hasUnseenHistory ? undefined : this.invariants,
      groupCode: code,
      backups,
      logger: this.#logger(name, life),
    });
    const started = asNetwork(node);
    this.#networks.set(name, started);
    return started;
  }

  /** Starts nodes one after the other, and joins each to the group with `Counter`. Does not wait until they are online. */
  async join(
    names: readonly string[],
    options: RoleOptions & OpenOptions = { expect: names.length },
    node: NodeOptions = {},
  ): Promise<Counters[]> {
    const groups: Counters[] = [];
    for (const name of names) {
      const network = await this.start(name, node);
      groups.push(network.groups.join("counter", { ...options, machine: Counter }));
    }
    return groups;
  }

  /** Does the same as `join`, and waits until all nodes are online. */
  async online(names: readonly string[], options?: RoleOptions & OpenOptions): Promise<Counters[]> {
    const groups = await this.join(names, options);
    await Promise.all(groups.map((group) => group.when.online()));
    return groups;
  }

  has(name: string): boolean {
    return this.#networks.has(name);
  }

  network(name: string): Network {
    const network = this.#networks.get(name);
    if (network === undefined) throw new Error(`no node ${name}`);
    return network;
  }

  /** Blocks all messages between these nodes, in both directions, until `heal`. Their connections stay open. */
  cut(some: readonly string[], others: readonly string[]): void {
    this.deafen(some, others);
    this.deafen(others, some);
  }

  /** Blocks all messages from `others` to `some`, until `heal`. */
  deafen(some: readonly string[], others: readonly string[]): void {
    for (const a of some)
      for (const b of others) this.#blocked.add(`${this.#addresses.get(b)}>${this.#addresses.get(a)}`);
  }

  /** Resets the connections between two nodes, and returns their number. */
  reset(one: string, other: string): number {
    return this.wire.reset(this.#addresses.get(one) as string, this.#addresses.get(other) as string);
  }

  heal(): void {
    this.#blocked.clear();
    this.wire.wake();
  }

  /** Kills the process of a node. Its peers get resets. @param options - `silent`: the machine lost its power, so its peers hear nothing */
  kill(name: string, options: { readonly silent?: boolean } = {}): void {
    this.#simulation.endProcess(name, this.#addresses.get(name) as string, options.silent === true);
    const life = this.#lives.get(name);
    if (life !== undefined) life.isOver = true;
    this.#networks.delete(name);
  }

  sleep(ms: number): Promise<void> {
    return this.#simulation.sleep(ms);
  }

  /** Checks the condition every ten milliseconds. Call it inside `within`, because it has no timeout. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.sleep(10);
  }

  nowMs(): number {
    return this.world.nowUs / 1000;
  }

  /** Waits for a promise, at most so long. */
  async within<T>(ms: number, wait: Promise<T>, what = "it"): Promise<T> {
    let cancel: () => void = () => {};
    const timeout = new Promise<never>((_, reject) => {
      const timer = this.world.env("sim").after(ms, () => reject(new Error(`${what} took more than ${ms} ms`)));
      cancel = () => timer.cancel();
    });
    return Promise.race([wait, timeout]).finally(cancel);
  }

  /** Adds a function that closes something else at the end. */
  onClose(close: () => Promise<void>): void {
    this.#closers.push(close);
  }

  async closeAll(): Promise<void> {
    this.heal();
    await Promise.all(this.#closers.map((close) => close()));
    await Promise.all([...this.#networks.values()].map((network) => network.close()));
  }

  /** The logger of one process. A dead process logs nothing, although its code may still notice that its disk is gone. */
  #logger(node: string, life: { readonly isOver: boolean }): Logger {
    const at =
      (level: keyof Logger) =>
      (fields: object, message: string): void => {
        if (!life.isOver) this.log.push({ node, level, fields: fields as Record<string, unknown>, message });
      };
    return { ...silentLogger, info: at("info"), warn: at("warn"), error: at("error") };
  }
}

const identities = new Map<string, Identity>();

/** Importing a key is slow, and scenarios with the same seed draw the same keys. */
function identityOf(seed: Uint8Array): Identity {
  const key = Buffer.from(seed).toString("hex");
  const identity = identities.get(key) ?? Identity.fromSeed(seed);
  identities.set(key, identity);
  return identity;
}

/** The time after which a closed network must be quiet. Links may still close, and some timers are not worth cancelling. */
const QUIET_WITHIN_MS = 30_000;

/**
 * A scenario of whole nodes. All that it started is closed at the end. Then no timer and no connection may be left, so that a real process could
 * exit.
 *
 * @param seeds - see `seedsToRun`
 */
export function scenario(title: string, play: (nodes: Nodes) => Promise<void>, seeds?: readonly number[]): void {
  for (const seed of seedsToRun(seeds)) {
    test(`${title} (seed ${seed})`, async () => {
      const nodes = new Nodes(seed);
      let endedMs = 0;
      await nodes.world.run(async () => {
        await play(nodes);
        await nodes.closeAll();
        endedMs = nodes.nowMs();
      });
      const end = await nodes.world.run(() => new Promise<never>(() => {})).catch((error: unknown) => error);
      ok(end instanceof SimulationError, String(end));
      match(end.message, /nothing is left to happen/);
      ok(nodes.nowMs() - endedMs < QUIET_WITHIN_MS, `still busy ${nodes.nowMs() - endedMs} ms after the close`);
      equal(nodes.wire.connectionCount, 0);
      equal(
        nodes.log
          .filter(({ level }) => level === "error")
          .map(({ message }) => message)
          .join(),
        expectedErrors.get(nodes) ?? "",
      );
    });
  }
}

const expectedErrors = new Map<Nodes, string>();

/** Allows these errors in the log, for scenarios in which a node has to log them. */
export function expectErrors(nodes: Nodes, ...messages: readonly string[]): void {
  expectedErrors.set(nodes, messages.join());
}

export const counted = async (group: Counters, consistency: "strong" | "weak" = "weak"): Promise<number> =>
  (await group.query("value", { consistency })).result;

export type { AnyMachine, Group, NoMachine };
