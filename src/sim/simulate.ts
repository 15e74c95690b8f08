import { badOption, checkFields, kindOf, LIMITS, type OneOrMore, type Options, replaySeed } from "../env/index.ts";
import type { AnyMachine, Group, LeadershipPreference, OpenOptions } from "../groups/index.ts";
import type { Network, NetworkOptions } from "../network/index.ts";
import { beginFaults, checkFaults, type Faults } from "./background-faults.ts";
import { HistoryChecker } from "./history-checker.ts";
import type { NetworkFault } from "./network-faults.ts";
import { type RunReport, verdictOf } from "./report.ts";
import { AppNode } from "./sim-app.ts";
import type { LinkSpeed } from "./simulated-links.ts";
import { type SimulatedNode, Simulation } from "./simulation.ts";
import { writeTraceEvents } from "./trace-events.ts";

/**
 * A node on virtual time. Each restart gives it a new `network`. `restart` keeps the disk, unless `keepDisk` is false.
 */
export interface SimNode {
  readonly name: string;
  readonly network: Network;
  /** Kills the process. Calls in flight never settle. */
  crash(): void;
  /**
   * Restarts the node, and crashes it first if it is running. The node gets a new `network`, so earlier handles are
   * dead. It keeps its disk, unless `keepDisk` is false.
   */
  restart(options?: Options<{ keepDisk: boolean }>): Promise<void>;
  /** Freezes the process like `SIGSTOP`: its clocks keep running, but its timers and input wait until `resume`. */
  pause(): void;
  /**
   * Continues a paused node, which then gets the timers and input that it missed. Does nothing if the node is not
   * paused.
   */
  resume(): void;
}

/** A node in a group that `sim.group` created. */
export interface SimMember<Definition extends AnyMachine> extends SimNode {
  /** The member's group. Each restart gives it a new one. */
  readonly group: Group<Definition>;
}

/** A node that runs your application, and starts it again after each restart. */
export interface SimApp<App> extends SimNode {
  /**
   * Calls the application, as a request would. It first waits until the application has started. If the node crashes
   * during the call, it rejects with the code `closed` and the outcome `unknown`, whereas calling the application
   * directly would never settle.
   */
  run<Result>(work: (app: App) => Result | Promise<Result>): Promise<Result>;
}

/** The options of `sim.link`. */
export type SimLinkOptions = {
  /** The delay in each direction, which is half of a round trip. It is added to `faults.delayMs`. Default 0. */
  readonly delayMs?: number | undefined;
  /** The bandwidth in each direction, in megabits per second. Default: no limit. */
  readonly mbitPerSecond?: number | undefined;
  /** Sets only the direction from the first side to the second. Default false. */
  readonly oneWay?: boolean | undefined;
};

/** The simulated environment of one run. Use it to start nodes and inject faults. */
export interface Sim {
  /** Starts a node that knows the addresses of all nodes started before it. */
  node(name: string, options?: NetworkOptions): Promise<SimNode>;
  /**
   * Starts nodes with these names, in one group. Resolves when all are online. A node that `node` has already started
   * keeps its options.
   *
   * @param options.leadership - each member's preference, by name. Default: `"normal"`
   * @param options.tuning - applies to all members
   */
  group<Definition extends AnyMachine, const Name extends string>(
    machine: Definition,
    names: readonly Name[],
    options?: Options<{
      leadership: Partial<Record<NoInfer<Name>, LeadershipPreference>>;
      tuning: OpenOptions["tuning"];
    }>,
  ): Promise<Record<Name, SimMember<Definition>>>;
  /**
   * Starts nodes with these names, and calls `start` on each, now and after every restart. Resolves once `start` has
   * resolved on all of them. A `join` without `expect` waits for all of these nodes, or for five. A node that `node`
   * has already started keeps its options.
   */
  app<App, const Name extends string>(
    names: readonly Name[],
    start: (network: Network, name: Name) => App | Promise<App>,
  ): Promise<Record<Name, SimApp<App>>>;
  /**
   * Makes this member the leader, by an election or a leadership transfer. Rejects if that takes more than 20 virtual
   * seconds.
   */
  // biome-ignore lint/suspicious/noExplicitAny: a member of any state machine
  elect(member: SimMember<any>): Promise<void>;
  /**
   * Partitions the network: holds all data between two sides until `heal`. With `oneWay`, only data from the first to
   * the second is held.
   */
  cut(from: OneOrMore<SimNode>, to: OneOrMore<SimNode>, options?: Options<{ oneWay: boolean }>): void;
  /** Heals all partitions. */
  heal(): void;
  /**
   * Sets the delay and bandwidth between each node of one side and each node of the other, until you set them again.
   * All connections between two nodes share the bandwidth of each direction. Restarts and `heal` do not change a link.
   *
   * @example
   * sim.link(branch, [ada, bob], { delayMs: 75, mbitPerSecond: 20 }); // a round trip takes 150 ms
   */
  link(from: OneOrMore<SimNode>, to: OneOrMore<SimNode>, options: SimLinkOptions): void;
  /**
   * Waits in virtual time, while all nodes run. The wait belongs to no node, so it continues after a crash: in a node's
   * own code, use `network.clock.sleep`.
   */
  sleep(ms: number): Promise<void>;
  /** A random number in [0, 1). The same seed produces the same numbers. */
  random(): number;
  /**
   * Waits until the condition is true. A condition that fails with `group-offline` counts as false. Rejects if it is
   * not true within `withinMs` of virtual time.
   */
  until(condition: () => boolean | Promise<boolean>, options: { readonly withinMs: number }): Promise<void>;
}

/** The part of a test that runs once for each seed. */
export type Scenario = (sim: Sim) => Promise<void>;

/** The options of `simulate`. Set the environment variable `MOSAIK_SEED` to run only that seed. */
export type SimulateOptions = {
  /** The number of runs. Default 10. */
  readonly seeds?: number | undefined;
  /** The seed of the first run. Each later run adds one. Default 1. */
  readonly seed?: number | undefined;
  /** Faults to inject automatically. */
  readonly faults?: Faults | undefined;
  /**
   * A file for the timeline of the run that failed, or else of the last run. It has the Trace Event format, which
   * Perfetto and Chrome open.
   */
  readonly traceEvents?: string | undefined;
};

const SEEDS = 10;
const ELECT_MS = 20_000;
const ONLINE_MS = 60_000;
const BYTES_PER_MBIT = 125_000;

/**
 * Runs a scenario once for each seed, on virtual time, in any test runner. Raft's invariants are checked after every
 * event, and linearizability at the end. The same seed always produces the same history.
 *
 * @example
 * await simulate(async (sim) => {
 *   const { ada, bob, cyd } = await sim.group(machine, ["ada", "bob", "cyd"]);
 *   await sim.elect(ada);
 *   sim.cut(ada, [bob, cyd]); // isolates the leader
 *   await bob.group.execute({ add: 1 }, { timeoutMs: 20_000 });
 *   sim.heal();
 * });
 *
 * @throws an error that names the seed of the first run that failed. Its `cause` is the error of the scenario, or the
 * violated invariant
 */
export async function simulate(scenario: Scenario, options: SimulateOptions = {}): Promise<void> {
  checkFields(options, "options", ["seeds", "seed", "faults", "traceEvents"]);
  const { seeds = SEEDS, seed = 1, faults = {}, traceEvents } = options;
  if (!Number.isSafeInteger(seeds) || seeds < 1)
    throw badOption("seeds", `must be a positive integer, got ${String(seeds)}`);
  if (!Number.isSafeInteger(seed)) throw badOption("seed", `must be an integer, got ${String(seed)}`);
  checkFaults(faults);
  if (traceEvents !== undefined && (typeof traceEvents !== "string" || traceEvents === ""))
    throw badOption("traceEvents", `must be the path of a file, got ${kindOf(traceEvents)}`);
  const only = replaySeed();
  const all = only === undefined ? Array.from({ length: seeds }, (_, i) => seed + i) : [only];
  for (const one of all) {
    const { report, cause } = await runScenario(scenario, one, faults, { keepTimeline: traceEvents !== undefined });
    if (report.verdict === "ok") {
      if (traceEvents !== undefined && one === all.at(-1)) writeTraceEvents(traceEvents, report.timeline ?? []);
      continue;
    }
    const timeline = traceEvents === undefined ? "" : `\ntimeline: ${saveTimeline(traceEvents, report)}`;
    const message = cause instanceof Error ? cause.message : String(cause);
    throw new Error(
      `seed ${one}: ${message}\nreplay: MOSAIK_SEED=${one}, with the command that ran this test${timeline}`,
      {
        cause,
      },
    );
  }
}

/** Returns the path, or why the file is missing, because that error must not hide the failure of the run. */
function saveTimeline(path: string, { timeline = [] }: RunReport): string {
  try {
    writeTraceEvents(path, timeline);
    return path;
  } catch (error) {
    return `not written (${String(error)})`;
  }
}

/** Runs a scenario under one seed. `cause` is the exception that ended the run, if it failed. */
export async function runScenario(
  scenario: Scenario,
  seed: number,
  faults: Faults = {},
  { keepTrace, keepTimeline }: Options<{ keepTrace: boolean; keepTimeline: boolean }> = {},
): Promise<{ readonly report: RunReport; readonly cause: unknown }> {
  const [fromMs, toMs] = faults.delayMs ?? [];
  const usualDelay =
    fromMs === undefined || toMs === undefined ? undefined : { fromUs: fromMs * 1000, toUs: toMs * 1000 };
  const simulation = new Simulation({ seed, keepTrace, keepTimeline, usualDelay });
  const director = new Director(simulation);
  let cause: unknown;
  let hasFailed = false;
  try {
    await simulation.world.run(async () => {
      beginFaults(simulation, faults);
      await scenario(director);
    });
    director.verify();
  } catch (failure) {
    cause = failure;
    hasFailed = true;
  }
  return { report: simulation.report(verdictOf(hasFailed, cause), director.operations), cause };
}

/** Implements the methods that a scenario calls. `test/sim/stories` adds more. */
export class Director implements Sim {
  readonly simulation: Simulation;
  readonly #cuts = new Set<NetworkFault>();
  readonly #members = new Map<SimNode, SimulatedNode>();
  readonly #witnesses: HistoryChecker[] = [];

  constructor(simulation: Simulation) {
    this.simulation = simulation;
  }

  get operations(): RunReport["operations"] {
    const sum = { ok: 0, notApplied: 0, unknown: 0 };
    for (const { operations } of this.#witnesses) {
      sum.ok += operations.ok;
      sum.notApplied += operations.notApplied;
      sum.unknown += operations.unknown;
    }
    return sum;
  }

  /** @throws RunViolation */
  verify(): void {
    for (const witness of this.#witnesses) witness.verify();
  }

  node(name: string, options: NetworkOptions = {}): Promise<SimNode> {
    return this.simulation.addNode(name, options);
  }

  async group<M extends AnyMachine, const Name extends string>(
    machine: M,
    names: readonly Name[],
    options: Options<{ leadership: Partial<Record<Name, LeadershipPreference>>; tuning: OpenOptions["tuning"] }> = {},
  ): Promise<Record<Name, SimMember<M>>> {
    checkFields(options, "options", ["leadership", "tuning"]);
    checkFields(options.leadership ?? {}, "leadership", names);
    const { leadership, tuning } = options;
    const expect = Math.min(names.filter((name) => leadership?.[name] !== "observer").length, LIMITS.expectMax);
    const witness = new HistoryChecker(this.simulation, machine);
    this.#witnesses.push(witness);
    const members = {} as Record<Name, SimMember<M>>;
    for (const name of names) {
      const node = await this.simulation.addNode(name);
      node.join(machine.name, { machine, expect, leadership: leadership?.[name], tuning });
      const member = new Member<M>(node, machine.name, witness);
      this.#members.set(member, node);
      members[name] = member;
    }
    const areOnline = (): boolean => names.every((name) => members[name].group.state === "online");
    await this.simulation.until(areOnline, ONLINE_MS, `${names.join(", ")} to be online`);
    return members;
  }

  async app<App, const Name extends string>(
    names: readonly Name[],
    start: (network: Network, name: Name) => App | Promise<App>,
  ): Promise<Record<Name, SimApp<App>>> {
    if (!Array.isArray(names)) throw badOption("names", `must be an array, got ${kindOf(names)}`);
    if (typeof start !== "function") throw badOption("start", `must be a function, got ${kindOf(start)}`);
    const apps = {} as Record<Name, AppNode<App>>;
    for (const name of names as readonly Name[]) {
      const node = await this.simulation.addNode(name);
      node.expect = Math.min(names.length, LIMITS.expectMax);
      apps[name] = new AppNode(this.simulation, node, (network) => start(network, name));
    }
    const haveStarted = (): boolean => Object.values<AppNode<App>>(apps).every(({ isRunning }) => isRunning);
    await this.simulation.until(haveStarted, ONLINE_MS, `\`start\` to resolve on ${names.join(", ")}`);
    return apps;
  }

  // biome-ignore lint/suspicious/noExplicitAny: a member of any state machine
  async elect(member: SimMember<any>): Promise<void> {
    const { invariants, networkFaults, nodes } = this.simulation;
    const wanted = this.nodeOf(member);
    const { id, name } = member.group;
    let nextTryUs = 0;
    const tryNow = (): void => {
      const voter = invariants.voterOf(member.network.peerId, id);
      if (voter === undefined) return;
      const connected = nodes.filter(
        ({ isUp, address }) =>
          isUp && !networkFaults.holds(address, wanted.address) && !networkFaults.holds(wanted.address, address),
      );
      const leader = connected.find((node) => node !== wanted && node.hasGroup(name) && node.group(name).isLeader);
      if (leader === undefined) voter.steering.campaign();
      else invariants.voterOf(leader.network.peerId, id)?.steering.transfer(voter.member);
    };
    const leads = (): boolean => {
      if (member.group.isLeader) return true;
      if (this.simulation.world.nowUs >= nextTryUs) {
        nextTryUs = this.simulation.world.nowUs + 500_000;
        tryNow();
      }
      return false;
    };
    await this.simulation.until(leads, ELECT_MS, `${wanted.name} to become the leader`);
  }

  cut(from: OneOrMore<SimNode>, to: OneOrMore<SimNode>, options: Options<{ oneWay: boolean }> = {}): void {
    checkFields(options, "options", ["oneWay"]);
    const [senders, receivers] = [from, to].map(
      (side) => new Set(this.#nodesOf(side).map(({ address }) => address)),
    ) as [Set<string>, Set<string>];
    const isOneWay = options.oneWay === true;
    const disturbance: NetworkFault = {
      kind: isOneWay ? "cut-one-way" : "cut",
      isBlocking: true,
      concerns: (a, b) => (senders.has(a) && receivers.has(b)) || (!isOneWay && senders.has(b) && receivers.has(a)),
    };
    this.simulation.trace.add("sim", `cuts ${[...senders]} from ${[...receivers]}`);
    this.disturb(disturbance);
  }

  /** Starts a fault of the network that lasts until `heal`. */
  disturb(fault: NetworkFault): void {
    this.#cuts.add(fault);
    this.simulation.networkFaults.begin(fault);
  }

  heal(): void {
    this.simulation.trace.add("sim", "heals");
    for (const cut of this.#cuts) this.simulation.networkFaults.end(cut);
    this.#cuts.clear();
  }

  link(from: OneOrMore<SimNode>, to: OneOrMore<SimNode>, options: SimLinkOptions): void {
    const speed = linkSpeedOf(options);
    const [senders, receivers] = [this.#nodesOf(from), this.#nodesOf(to)];
    const { links, trace } = this.simulation;
    trace.add("sim", `links ${senders.map(({ name }) => name)} to ${receivers.map(({ name }) => name)}`);
    for (const sender of senders) {
      for (const receiver of receivers) {
        links.set(sender.name, receiver.name, speed);
        if (options.oneWay !== true) links.set(receiver.name, sender.name, speed);
      }
    }
  }

  sleep(ms: number): Promise<void> {
    return this.simulation.sleep(ms);
  }

  random(): number {
    return this.simulation.random.uint32() / 0x1_0000_0000;
  }

  until(condition: () => boolean | Promise<boolean>, options: { readonly withinMs: number }): Promise<void> {
    checkFields(options, "options", ["withinMs"]);
    return this.simulation.until(condition, options.withinMs);
  }

  nodeOf(node: SimNode): SimulatedNode {
    return this.#members.get(node) ?? this.simulation.node(node.name);
  }

  #nodesOf(side: OneOrMore<SimNode>): SimulatedNode[] {
    const nodes: readonly SimNode[] = Array.isArray(side) ? side : [side as SimNode];
    return nodes.map((node) => this.nodeOf(node));
  }
}

/** @throws `bad-option` that names the field */
function linkSpeedOf(options: SimLinkOptions): LinkSpeed {
  checkFields(options, "options", ["delayMs", "mbitPerSecond", "oneWay"]);
  const { delayMs = 0, mbitPerSecond = Number.POSITIVE_INFINITY, oneWay = false } = options;
  const shown = (value: unknown): string => (typeof value === "number" ? String(value) : kindOf(value));
  if (!Number.isFinite(delayMs) || delayMs < 0)
    throw badOption("delayMs", `must be a non-negative number, got ${shown(delayMs)}`);
  if (typeof mbitPerSecond !== "number" || !(mbitPerSecond > 0))
    throw badOption("mbitPerSecond", `must be a positive number, got ${shown(mbitPerSecond)}`);
  if (typeof oneWay !== "boolean") throw badOption("oneWay", `must be a boolean, got ${kindOf(oneWay)}`);
  return { delayUs: Math.round(delayMs * 1000), bytesPerSecond: mbitPerSecond * BYTES_PER_MBIT };
}

class Member<M extends AnyMachine> implements SimMember<M> {
  readonly name: string;
  readonly #node: SimulatedNode;
  readonly #groupName: string;
  readonly #historyChecker: HistoryChecker;

  constructor(node: SimulatedNode, groupName: string, witness: HistoryChecker) {
    this.name = node.name;
    this.#node = node;
    this.#groupName = groupName;
    this.#historyChecker = witness;
  }

  get network(): Network {
    return this.#node.network;
  }
  get group(): Group<M> {
    return this.#historyChecker.watch(this.#node.group(this.#groupName), this.network.id) as Group<M>;
  }
  crash(): void {
    this.#node.crash();
  }
  restart(options: Options<{ keepDisk: boolean }> = {}): Promise<void> {
    return this.#node.restart(options);
  }
  pause(): void {
    this.#node.pause();
  }
  resume(): void {
    this.#node.resume();
  }
}
