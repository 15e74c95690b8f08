import type { Ticket } from "../discovery/index.ts";
import {
  checkFields,
  type Env,
  type Logger,
  MosaikError,
  type ProblemCode,
  type SeededRandom,
  silentLogger,
  VirtualWorld,
} from "../env/index.ts";
import {
  type AnyMachine,
  type Group,
  type GroupCode,
  type OpenOptions,
  type PendingRestores,
  type RoleOptions,
  THIS_CODE,
} from "../groups/index.ts";
import { Identity, type PeerId, type UniqueId } from "../identity/index.ts";
import type { NetworkOptions } from "../network/index.ts";
import { asNetwork, createNode, type Network, type World } from "../network/index.ts";
import { memoryStorageFactory, type NodeDisk, SimDisk } from "../storage/index.ts";
import { type Address, MemoryNetwork, type NetworkConditions, type Transport } from "../transport/index.ts";
import { FaultCounter, type FaultKind } from "./fault-counter.ts";
import { GroupInvariants, type RunInvariantName, RunViolation } from "./group-invariants.ts";
import { type DelayRange, NetworkFaults } from "./network-faults.ts";
import type { RunReport } from "./report.ts";
import { SimulatedDns } from "./simulated-dns.ts";
import { SimulatedLinks } from "./simulated-links.ts";
import { SimulatedNat } from "./simulated-nat.ts";
import { SimulatedUdp } from "./simulated-udp.ts";
import { Timeline } from "./timeline.ts";
import { Trace } from "./trace.ts";

export interface SimulationOptions {
  readonly seed: number;
  /** Keeps the lines of the trace, not only their hash. */
  readonly keepTrace?: boolean | undefined;
  /** Records a timeline. Default: `keepTrace`. */
  readonly keepTimeline?: boolean | undefined;
  /** Called with all text that the trace hashes, in order. */
  readonly onTrace?: ((text: string) => void) | undefined;
  readonly usualDelay?: DelayRange | undefined;
  /** Replaces `networkFaults`, `dns` and NATs as the model of the network, for tests that need exact delays. */
  readonly conditions?: NetworkConditions | undefined;
  /** False: events and applied entries are left out of the trace, which saves time if no report is needed. */
  readonly tracesEvents?: boolean | undefined;
  readonly eventsMax?: number | undefined;
  readonly virtualMsMax?: number | undefined;
  /** Makes the disk of a node, which calls `onStep` with each of its steps. Default: a `SimDisk`. */
  readonly makeDisk?: ((random: SeededRandom, onStep: (step: string) => void) => NodeDisk) | undefined;
}

export interface HostOptions {
  /** False: the node's groups are stored in memory, and its disk holds only its key. */
  readonly isDurable?: boolean | undefined;
  /** The first value of `SimulatedNode.nat`. */
  readonly nat?: string | undefined;
  /** The address that the node advertises. Nodes behind different NATs may have the same one. */
  readonly privateAddress?: Address | undefined;
}

/**
 * What differs between the processes of a simulation. The simulation adds the clock, the network and the invariants.
 */
interface ProcessOptions extends Omit<World, "env" | "transport"> {
  readonly create: typeof createNode;
  readonly network: string;
  readonly options: NetworkOptions;
  readonly onTransport?: (transport: Transport) => void;
}

const NETWORK_NAME = "simulated";
/** The start of a member's warning that it lost its store to a decayed disk. */
const DAMAGED = "the group's store was damaged";
/** A leader's message about replicas that differ, if most of them agree. */
const REPAIRED = "replicas differ, so the minority will copy the majority's state";
/** A leader's message if a voter got a snapshot instead of the command that differed. */
const OPEN = "replicas differ, and too few voters have reported";
/** A leader's message if two voters are left, because the others have closed meanwhile. */
const UNDECIDED = "replicas differ, and no majority agrees";
/** The end of a member's message that its state machine is halted. */
const HALTED = "This member still stores the log and votes, but cannot serve requests";
/** The start of a server's message about an application error, which its caller sees as `call-failed`. */
const CALL_FAILED = "a service's ";

/** The invariant that a node breaks when it logs this error. */
function brokenBy(message: string): RunInvariantName {
  if (message.startsWith("replicas differ")) return "replicas-differ";
  return message.endsWith(HALTED) ? "machine-runs" : "no-bug";
}

/**
 * Runs whole nodes in one virtual world, with their network, disks, invariant checks and trace. The caller, a
 * scenario or a random run, injects the faults.
 */
export class Simulation {
  readonly world: VirtualWorld;
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly timeline: Timeline | undefined;
  readonly faults = new FaultCounter();
  readonly networkFaults: NetworkFaults;
  readonly links = new SimulatedLinks(
    () => this.world.nowUs,
    (address) => this.nodes.find((node) => node.address === address)?.name,
  );
  readonly dns = new SimulatedDns();
  readonly wire: MemoryNetwork;
  readonly udp: SimulatedUdp;
  readonly invariants: GroupInvariants;
  readonly makeDisk: SimulationOptions["makeDisk"];
  /** Called before each event, once the previous event is over. An exception ends the run. */
  onEvent: () => void = () => {};
  /** The group code of nodes that start from now on. */
  groupCode: GroupCode = THIS_CODE;
  /** Creates a node at each of its starts. A test may use the code of a release instead. */
  creatorOf: (node: SimulatedNode) => typeof createNode = () => createNode;
  /** Returns the address of a host after a restart. Default: the same address. */
  addressAfterRestart: (node: SimulatedNode) => Address = ({ address }) => address;
  /**
   * Returns options that may differ at each start of a node, as those of a configuration file do. They override those
   * of `addNode`.
   */
  optionsAtStart: (node: SimulatedNode) => NetworkOptions = () => ({});
  /** Called with the transport of each process before it is used. */
  onTransport: (node: SimulatedNode, transport: Transport) => void = () => {};
  /**
   * Called with each warning and informational message of a node.
   *
   * @param problem - set if the message reports a problem, or its end
   */
  onLog: (node: SimulatedNode, text: string, problem: ProblemCode | undefined) => void = () => {};
  /** New nodes have IPv6 addresses. Default: IPv4 addresses. */
  hasIpv6Alone = false;
  /** Nodes may log that replicas differ. Otherwise such a message is a violation. */
  mayDiffer = false;
  /**
   * The state machine is deterministic and keeps its behavior, so `history-changed` is a violation, unless replicas may
   * differ.
   */
  keepsHistory = false;
  /** Logged errors that match do not end the run. */
  expectedErrors: RegExp | undefined;
  readonly #nodes = new Map<string, SimulatedNode>();
  readonly #names = new Map<string, string>();

  constructor(options: SimulationOptions) {
    const { tracesEvents = true } = options;
    this.world = new VirtualWorld({
      seed: options.seed,
      eventsMax: options.eventsMax,
      virtualMsMax: options.virtualMsMax,
      onEvent: (_timeUs, node, label) => {
        this.timeline?.sample();
        this.onEvent();
        if (tracesEvents) this.trace.addStep(node, label);
      },
    });
    this.makeDisk = options.makeDisk;
    this.trace = new Trace(() => this.world.nowUs, {
      keepLines: options.keepTrace === true,
      onText: options.onTrace,
    });
    this.random = this.world.random.fork("simulation");
    this.networkFaults = new NetworkFaults(this.random.fork("weather"), this.faults, options.usualDelay);
    this.networkFaults.onArrival = (from, to, length) => this.trace.addStep(to, `takes ${length} bytes from ${from}`);
    const nat = new SimulatedNat(() => this.#nodes.values(), this.faults);
    this.wire = new MemoryNetwork({
      conditions: options.conditions ?? {
        delayUs: (from, to) => this.networkFaults.delayUs(from, to),
        cutAt: (from, to, length) => this.networkFaults.cutAt(from, to, length),
        isBlocked: (from, to) => this.networkFaults.isBlocked(from, to),
        bytesPerSecond: (from, to) => this.networkFaults.bytesPerSecond(from, to),
        linkOf: (from, to) => this.links.between(from, to),
        hostsOf: (host, asker) => this.dns.hostsOf(host, asker),
        leadsTo: (from, to, protocol) => nat.leadsTo(from, this.dns.leadsTo(from, to, protocol)),
        dropsDial: (from, to) => nat.dropsDial(from, to),
      },
    });
    this.udp = new SimulatedUdp(this.networkFaults, this.links);
    this.networkFaults.onCleared = () => this.wire.wake();
    this.invariants = new GroupInvariants({
      nowUs: () => this.world.nowUs,
      onChange: (kind) => this.faults.count(kind),
      onViolation: (violation) => this.world.fail(violation),
      nameOf: ({ peer, member }) => `${this.#names.get(peer) ?? peer}/${member.slice(-6)}`,
      onApply: ({ peer }, { index, term, digest }) => {
        if (tracesEvents)
          this.trace.addStep(this.#names.get(peer) ?? peer, `applies ${index} of term ${term} ${digest}`);
      },
    });
    this.timeline = (options.keepTimeline ?? options.keepTrace) === true ? this.#startTimeline() : undefined;
  }

  #startTimeline(): Timeline {
    const timeline = new Timeline(() => this.world.nowUs);
    this.trace.onAdd = (who, what) => timeline.mark(who, what);
    this.invariants.onMember = (peer, group, roleOf) => {
      const node = this.#names.get(peer) ?? peer;
      const host = this.#nodes.get(node)?.machine;
      const life = host?.life;
      timeline.follow(node, `role in ${group}`, () => (host?.life === life ? roleOf() : undefined));
      return (name) => timeline.startCall(node, name);
    };
    this.networkFaults.onBegin = ({ kind, concerns }) => {
      const ends = [timeline.start("sim", "faults", kind)];
      for (const from of this.nodes) {
        const names = this.nodes
          .filter((to) => to !== from && concerns(from.address, to.address))
          .map(({ name }) => name);
        if (names.length > 0) ends.push(timeline.start(from.name, "faults", `${kind} to ${names.join(", ")}`));
      }
      return () => {
        for (const end of ends) end();
      };
    };
    return timeline;
  }

  get nodes(): readonly SimulatedNode[] {
    return [...this.#nodes.values()];
  }

  /**
   * Starts another node, which knows the addresses of all others.
   *
   * @param options - the options of its network, at each start
   */
  async addNode(name: string, options: NetworkOptions = {}, host: HostOptions = {}): Promise<SimulatedNode> {
    const known = this.#nodes.get(name);
    if (known !== undefined) return known;
    const node = new SimulatedNode(this, name, this.addressOf(this.#nodes.size), { ...host, options });
    this.#nodes.set(name, node);
    await node.start();
    this.timeline?.follow(name, "faults", () => (node.isUp ? undefined : "down"));
    this.timeline?.follow(name, "faults", () => (node.isPaused ? "paused" : undefined));
    return node;
  }

  /**
   * The address of a node.
   *
   * @param place - the number of nodes that are added before it
   */
  addressOf(place: number): string {
    return this.hasIpv6Alone ? `[fd00::${(place + 1).toString(16)}]:7000` : `10.0.0.${place + 1}:7000`;
  }

  node(name: string): SimulatedNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`there is no node ${name}`);
    return node;
  }

  /**
   * @internal Starts a process on the host of this name. The invariants watch its groups, unless it has another
   * `probe`.
   */
  startProcess(
    name: string,
    { create, network, options, onTransport, ...parts }: ProcessOptions,
  ): ReturnType<typeof createNode> {
    this.#names.set(parts.identity.peerId, name);
    const transportOf: World["transport"] = (init) => {
      const transport = this.wire.transport({ ...init, address: init.listen });
      onTransport?.(transport);
      return transport;
    };
    const world = { env: this.world.env(name), transport: transportOf, probe: this.invariants, ...parts };
    return create(network, { insecure: true, ...options }, world);
  }

  /**
   * @internal Ends the process on a host.
   * @param silent - its peers get no resets
   */
  endProcess(name: string, address: Address, silent: boolean): void {
    this.world.node(name).crash();
    this.timeline?.abandonCalls(name);
    this.wire.crash(address, { silent });
  }

  /**
   * Breaks all connections between two nodes. After a `reset` both ends know. A `half-open` connection only carries no
   * more data.
   */
  breakConnections(kind: "reset" | "half-open", one: SimulatedNode, two: SimulatedNode): void {
    const { wire } = this;
    const broken = kind === "reset" ? wire.reset(one.address, two.address) : wire.halfOpen(one.address, two.address);
    this.trace.add("sim", `${kind} of ${broken} connections between ${one.name} and ${two.name}`);
    this.faults.count(kind, broken);
  }

  report(
    verdict: Pick<RunReport, "verdict" | "invariant" | "reason">,
    operations: RunReport["operations"],
    wanted?: readonly FaultKind[],
  ): RunReport {
    const { world, trace, faults } = this;
    if (verdict.verdict !== "ok") this.timeline?.mark("sim", `${verdict.verdict}: ${verdict.reason?.split("\n")[0]}`);
    return {
      ...verdict,
      traceHash: trace.digest(),
      events: world.events,
      virtualMs: Math.floor(world.nowUs / 1000),
      faults: faults.toRecord(wanted),
      operations,
      trace: trace.lines,
      timeline: this.timeline?.items(),
    };
  }

  /** Waits on the simulator's own clock, which never stops or drifts. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.env("sim").after(ms, resolve));
  }

  /**
   * Waits until the condition is true, and checks it every ten milliseconds. A condition that fails with
   * `group-offline` counts as false, because the member has no answer yet.
   */
  async until(
    condition: () => boolean | Promise<boolean>,
    withinMs: number,
    what = "the condition to be true",
  ): Promise<void> {
    const untilUs = this.world.nowUs + withinMs * 1000;
    let refusal: unknown;
    const holds = async (): Promise<boolean> => {
      refusal = undefined;
      try {
        return await condition();
      } catch (error) {
        if (!MosaikError.is(error, "group-offline")) throw error;
        refusal = error;
        return false;
      }
    };
    while (!(await holds())) {
      if (this.world.nowUs >= untilUs) {
        throw new Error(
          `timed out after ${withinMs} ms: expected ${what}`,
          refusal === undefined ? undefined : { cause: refusal },
        );
      }
      await this.sleep(10);
    }
  }
}

export interface RestartOptions {
  readonly keepDisk?: boolean | undefined;
  /** Keeps the key even without the disk. The node is then the same peer, and its stores are lost. */
  readonly keepKey?: boolean | undefined;
  /** By group name, the incarnation whose store the operator discards. */
  readonly discard?: ReadonlyMap<string, UniqueId> | undefined;
}

interface JoinedGroup {
  /** A function creates the state machine on each start, because a deploy may have changed it. */
  readonly options: RoleOptions & OpenOptions & { readonly machine: AnyMachine | (() => AnyMachine) };
}

function machineOf({ machine }: JoinedGroup["options"]): AnyMachine {
  return typeof machine === "function" ? machine() : machine;
}

/**
 * Joins a group in one process of a node.
 *
 * @param discard - the incarnation whose store is set aside
 */
type Joiner = (network: Network, discard: UniqueId | undefined) => Group<AnyMachine>;

/** The backups that an operator has put next to a node's stores. */
export interface BackupDisk {
  /** Returns them as one process of the node sees them. */
  backupsOf(env: Env): PendingRestores;
  crash(): void;
}

/** One node over all its restarts. Its disk stays, and its network is new each time. */
export class SimulatedNode {
  readonly name: string;
  /** The name of the NAT that the host is behind, if any. A change affects only new connections. */
  nat: string | undefined;
  readonly privateAddress: Address | undefined;
  readonly #simulation: Simulation;
  #address: string;
  readonly #options: NetworkOptions;
  readonly #isDurable: boolean;
  readonly #joined = new Map<string, Joiner>();
  readonly #groups = new Map<string, Group<AnyMachine>>();
  #disk: NodeDisk;
  #disks = 1;
  /** The files next to the stores. Undefined while there are none. */
  backups: BackupDisk | undefined;
  /** The number of stores on this disk that were found damaged. */
  #damages = 0;
  #identity: Identity;
  #network: Network | undefined;
  #changeTickets: (tickets: readonly Ticket[]) => void = () => {};
  /** The `expect` of a `join` that passes none. */
  expect: number | undefined;
  /** Called when a process has started and has joined its groups. */
  onStart: () => void = () => {};
  onExit: () => void = () => {};

  /** @internal Use `Simulation.addNode`. */
  constructor(
    simulation: Simulation,
    name: string,
    address: string,
    { options, isDurable = true, nat, privateAddress }: HostOptions & { readonly options: NetworkOptions },
  ) {
    this.#simulation = simulation;
    this.name = name;
    this.#address = address;
    this.#options = privateAddress === undefined ? options : { advertise: [privateAddress], ...options };
    this.nat = nat;
    this.privateAddress = privateAddress;
    this.#isDurable = isDurable;
    this.#disk = this.#makeDisk();
    this.#identity = this.#loadIdentity();
  }

  /** The address on which the node listens. */
  get address(): string {
    return this.#address;
  }

  /** Changes the address of the node's host, without notifying the process. */
  move(address: string): void {
    this.#addToTrace(`moves to ${address}`);
    this.#simulation.wire.move(this.#address, address);
    this.#address = address;
  }

  /** The id of the running peer, or of the next one if the node is down. */
  get peerId(): PeerId {
    return this.#identity.peerId;
  }

  get isUp(): boolean {
    return this.#network !== undefined;
  }
  get isPaused(): boolean {
    return this.machine.isPaused;
  }
  get disk(): NodeDisk {
    return this.#disk;
  }
  /** The network since the last start. */
  get network(): Network {
    if (this.#network === undefined) throw new Error(`${this.name} is down`);
    return this.#network;
  }
  /** The node's host in the virtual world, with its clocks and pauses. */
  get machine() {
    return this.#simulation.world.node(this.name);
  }

  /** The group since the last start. Each start joins all groups again. */
  group<M extends AnyMachine = AnyMachine>(name: string): Group<M> {
    const group = this.#groups.get(name);
    if (group === undefined) throw new Error(`${this.name} has not joined group ${name} since its last start`);
    return group as Group<M>;
  }

  hasGroup(name: string): boolean {
    return this.#groups.has(name);
  }

  join(name: string, options: JoinedGroup["options"]): Group<AnyMachine> {
    return this.joinBy(name, (network, discard) =>
      network.groups.join(name, { ...options, machine: machineOf(options), discard }),
    );
  }

  /** Like `join`, for a group that another API joins, such as that of a database. */
  joinBy(name: string, join: Joiner): Group<AnyMachine> {
    this.#joined.set(name, join);
    const group = join(this.network, undefined);
    this.#groups.set(name, group);
    return group;
  }

  /** Returns random numbers for one purpose, which are new for each disk that the node gets. */
  randomFor(purpose: string): SeededRandom {
    return this.#simulation.random.fork(`${purpose}/${this.name}/${this.#disks}`);
  }

  /**
   * Replaces the tickets that the running node shows.
   *
   * @throws `bad-option`, `too-large`
   */
  changeTickets(tickets: readonly Ticket[]): void {
    this.#changeTickets(tickets);
  }

  /** True if the node is in this group, or will be after its next start. */
  isJoined(name: string): boolean {
    return this.#joined.has(name);
  }

  /** The node left or closed this group. Later starts do not join it. */
  forget(name: string): void {
    this.#joined.delete(name);
    this.#groups.delete(name);
  }

  /**
   * @internal
   * @param discard - by group name, the incarnation whose store is set aside at this start
   */
  async start(discard: ReadonlyMap<string, UniqueId> = new Map()): Promise<void> {
    const { env, life } = this.machine;
    this.#addToTrace("starts");
    const others = this.#simulation.nodes.filter((node) => node !== this).map(({ address }) => address);
    const given = { ...this.#options, ...this.#simulation.optionsAtStart(this) };
    // The application has not listed these addresses, so they do not rule out `expect: 1`.
    const implied = given.bootstrap === undefined && ({ bootstrap: others, formation: "allowed" } as const);
    const node = await this.#simulation.startProcess(this.name, {
      create: this.#simulation.creatorOf(this),
      network: NETWORK_NAME,
      options: { listen: this.address, ...implied, ...given },
      identity: this.#identity,
      onTransport: (transport) => this.#simulation.onTransport(this, transport),
      loadSearch: this.#simulation.udp.searchesOf(env, () => this.address),
      storage: this.#isDurable ? this.#disk.storage(env) : memoryStorageFactory(env),
      hasLastingIdentity: true,
      defaultExpect: () => this.expect,
      backups: {
        find: async (group) => this.backups?.backupsOf(env).find(group),
        listExcept: async (groups) => this.backups?.backupsOf(env).listExcept(groups) ?? [],
      },
      logger: this.#makeLogger(),
      groupCode: this.#simulation.groupCode,
      onTickets: (change) => {
        this.#changeTickets = change;
      },
    });
    const network = asNetwork(node);
    if (this.machine.life !== life) return;
    this.#network = network;
    for (const [name, join] of this.#joined) this.#groups.set(name, join(network, discard.get(name)));
    this.onStart();
  }

  /**
   * Kills the process immediately.
   *
   * @param options.silent - the peers are not notified, as after a power loss
   */
  crash({ silent = false }: { readonly silent?: boolean } = {}): void {
    if (this.#network === undefined) return;
    this.#addToTrace(silent ? "loses power" : "crashes");
    this.exit({ silent });
    const { lost, torn } = this.#disk.takeEffects();
    this.#simulation.faults.count(silent ? "power-loss" : "crash");
    this.#simulation.faults.count("lost-writes", lost);
    this.#simulation.faults.count("torn-write", torn);
  }

  /** Closes the network gracefully. `exit` then ends the process. */
  async close(): Promise<void> {
    this.#addToTrace("closes");
    await this.network.close();
  }

  /** Ends the process. */
  exit({ silent = false }: { readonly silent?: boolean } = {}): void {
    this.#network = undefined;
    this.#groups.clear();
    this.#simulation.endProcess(this.name, this.address, silent);
    this.#disk.crash();
    this.backups?.crash();
    this.onExit();
  }

  /**
   * Starts the node again. With a new disk it is a different peer, unless it has its key from elsewhere (`keepKey`).
   */
  async restart(options: RestartOptions = {}): Promise<void> {
    checkFields(options, "options", ["keepDisk", "keepKey", "discard"]);
    const { keepDisk = true, keepKey = keepDisk, discard } = options;
    if (this.#network !== undefined) this.crash();
    if (!keepDisk) {
      this.#disks++;
      this.backups = undefined;
      this.#disk = this.#makeDisk();
      this.#damages = 0;
    }
    if (!keepKey) this.#identity = this.#loadIdentity();
    const address = this.#simulation.addressAfterRestart(this);
    if (address !== this.#address) this.move(address);
    await this.start(discard);
  }

  /** The identity that the application supplies, or else the one on the disk. */
  #loadIdentity(): Identity {
    return Identity.fromSeed(this.#options.identity ?? this.#disk.identitySeed);
  }

  pause(): void {
    this.#addToTrace("is paused");
    this.machine.pause();
  }

  resume(): void {
    if (!this.isPaused) return;
    this.#addToTrace("resumes");
    this.machine.resume();
  }

  #makeDisk(): NodeDisk {
    const random = this.randomFor("disk");
    const onStep = (step: string): void => this.#simulation.trace.addStep(this.name, `disk ${step}`);
    return this.#simulation.makeDisk?.(random, onStep) ?? new SimDisk(this.name, random, onStep);
  }

  #addToTrace(what: string): void {
    this.#simulation.trace.add(this.name, what);
  }

  /**
   * Only a flipped bit counts as corruption. A member that mistook the effects of a power loss or a failed call for
   * corruption would lose its vote needlessly, and all members could do so at the same time.
   */
  #onCorruption(): void {
    if (++this.#damages <= this.#disk.decays) return;
    const violation = new RunViolation("durability", `${this.name} reported corruption, but no bit had flipped`);
    this.#simulation.world.fail(violation);
  }

  /**
   * Ends the run if a node logs an error. That is a bug, because nodes log expected failures of peers and networks at
   * lower levels.
   */
  #makeLogger(): Logger {
    const { life } = this.machine;
    const note = (fields: object, message: string): void => {
      const { reason, problem } = fields as { readonly reason?: unknown; readonly problem?: ProblemCode };
      const text = `${message}${typeof reason === "string" ? `: ${reason}` : ""}`;
      this.#addToTrace(`logs: ${text}`);
      this.#simulation.onLog(this, text, problem);
      if (problem === "history-changed" && this.#simulation.keepsHistory && !this.#simulation.mayDiffer)
        this.#simulation.world.fail(new RunViolation("history-kept", `${this.name}: ${text}`));
    };
    return {
      ...silentLogger,
      info: note,
      warn: (fields, message) => {
        note(fields, message);
        if (message.startsWith(DAMAGED)) this.#onCorruption();
      },
      error: (fields, message) => {
        // An application that awaited the scenario's timer can still call into a process that has crashed, and finds
        // its disk gone.
        if (this.machine.life !== life) return;
        const { cause } = fields as { readonly cause?: unknown };
        if (message.startsWith("rival-incarnation") && this.#simulation.invariants.areRivalsAllowed) return;
        if (message.startsWith(CALL_FAILED) || this.#simulation.expectedErrors?.test(message))
          return this.#addToTrace(`logs: ${message}`);
        if (message === REPAIRED && this.#simulation.mayDiffer) return this.#simulation.faults.count("drift");
        const isUndecided = message.startsWith(OPEN) || message.startsWith(UNDECIDED);
        if (isUndecided && this.#simulation.mayDiffer) return this.#addToTrace(`logs: ${message}`);
        // A `SimDisk` fails permanently, which stops its member. A member with a `FileDisk` continues.
        if (this.#disk instanceof SimDisk && this.#disk.hasFailed && MosaikError.is(cause, "storage-failed")) return;
        const what = cause instanceof Error ? (cause.stack ?? cause.message) : JSON.stringify(fields);
        this.#simulation.world.fail(new RunViolation(brokenBy(message), `${this.name}: ${message}: ${what}`, cause));
      },
    };
  }
}
