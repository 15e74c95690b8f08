import type { SeededRandom } from "../../../../src/env/index.ts";
import type { NetworkOptions } from "../../../../src/network/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { type Address, parseAddress } from "../../../../src/transport/index.ts";
import type { NatPlan } from "./nat.ts";
import type { Episode, NodeEpisodeContext } from "./scene.ts";

/**
 * The content of `bootstrap`.
 *
 * - `addresses`: the addresses of all others
 * - `name`: one DNS name for all members, the same on each of them
 * - `balancer`: the address of a load balancer in front of all members
 */
export type Bootstrap = "addresses" | "name" | "balancer";

/** How the members of a run find each other, and how the addresses of their machines change. */
export interface ReachPlan {
  readonly bootstrap: Bootstrap;
  /** Machines have only IPv6 addresses. */
  readonly hasIpv6Alone: boolean;
  /** The DNS server is unresponsive for this long after the start. */
  readonly silentMs: number;
  /** The time from a member's first start until the DNS name leads to it. Default: 0. */
  readonly lateMsOf: ReadonlyMap<string, number>;
  /** The DNS name also leads to the address of a machine that is gone. */
  readonly isStale: boolean;
  /** A machine has another address after each restart, as a container has. Mostly it is a new one, otherwise one that another machine had before. */
  readonly areContainers: boolean;
  /** The load balancer first leads so many connections of a member back to that member, and then to another one. */
  readonly selfDials: number;
  /** Names of nodes that announce two addresses. The first one leads nowhere. */
  readonly withDeadAddress: ReadonlySet<string>;
  /** Each of these faults must have an effect in this run. */
  readonly faults: readonly FaultKind[];
}

const PORT = 7000;
const NAME = `members:${PORT}`;
const BALANCER = `10.1.0.1:${PORT}`;
const GONE = "192.168.1.1";
const LATE_MS_MAX = 6_000;
const SILENT_MS_MAX = 5_000;
/** A machine that moved announces its new address within five seconds. */
const MOVED_MS = 20_000;

/**
 * @param names - the names of all nodes
 * @param isWhole - no two sides are apart from the start. Otherwise the members of one side may not find each other behind one load balancer
 */
export function drawReach(random: SeededRandom, names: readonly string[], isWhole: boolean): ReachPlan {
  const drawn = random.pick<Bootstrap>(["addresses", "addresses", "name", "name", "balancer"]);
  const bootstrap = isWhole || drawn !== "balancer" ? drawn : "name";
  const isNamed = bootstrap === "name";
  const late = random.chance(1, 2) ? names.filter(() => random.chance(1, 2)) : [];
  const silentMs = random.chance(1, 4) ? random.between(200, SILENT_MS_MAX) : 0;
  const dead = random.chance(1, 4) ? [random.pick(names)] : [];
  const areContainers = bootstrap !== "addresses" && random.chance(1, 2);
  const faults: FaultKind[] = random.chance(1, 4) ? ["move"] : [];
  if (areContainers) faults.push("new-address");
  if (isNamed && silentMs > 0) faults.push("silent-name");
  if (bootstrap === "balancer") faults.push("self-dial");
  return {
    bootstrap,
    hasIpv6Alone: random.fork("ipv6").chance(1, 6),
    silentMs: isNamed ? silentMs : 0,
    lateMsOf: new Map(late.map((name) => [name, random.between(100, LATE_MS_MAX)])),
    areContainers,
    isStale: random.chance(1, 4),
    selfDials: random.between(1, 3),
    withDeadAddress: new Set(dead),
    faults,
  };
}

/**
 * Adapts a plan to NAT. A load balancer would lead to nodes that cannot be dialed, and a private address takes the place of the addresses that
 * others would watch change. A relay with a fixed address cannot move, because it cannot dial the others to announce its new one.
 */
export function behindNat(plan: ReachPlan, { hasSameAddress }: NatPlan): ReachPlan {
  const mayMove = plan.bootstrap !== "addresses" && !hasSameAddress;
  return {
    ...plan,
    bootstrap: plan.bootstrap === "balancer" ? "name" : plan.bootstrap,
    faults: plan.faults.filter((kind) => kind !== "self-dial" && (kind !== "move" || mayMove)),
  };
}

/** The DNS server, the load balancer and the addresses of one run. */
export class BootstrapPlan {
  readonly #simulation: Simulation;
  readonly #plan: ReachPlan;
  readonly #latecomers: ReadonlySet<string>;
  readonly #appearsAtUs = new Map<string, number>();
  readonly #selfDials = new Map<string, number>();
  readonly #moved = new Set<SimulatedNode>();
  readonly #random: SeededRandom;
  /** Former addresses of machines. */
  readonly #left: Address[] = [];
  #addresses = 0;
  #isListed: (node: SimulatedNode) => boolean = () => true;
  #silentUntilUs: number;
  #staleUntilUs = Number.POSITIVE_INFINITY;

  /** @param latecomers - names of the nodes that were added to the running group, and have not been online yet */
  constructor(simulation: Simulation, plan: ReachPlan, latecomers: ReadonlySet<string>) {
    this.#simulation = simulation;
    this.#plan = plan;
    this.#latecomers = latecomers;
    this.#random = simulation.random.fork("reach");
    this.#silentUntilUs = plan.silentMs * 1_000;
    simulation.hasIpv6Alone = plan.hasIpv6Alone;
    const { dns, wire } = simulation;
    simulation.trace.add("sim", `members find each other by ${plan.bootstrap}`);
    dns.name("members", () => this.#lookUp());
    dns.balance(BALANCER, (from) => this.#balance(from));
    wire.silence(`${GONE}:${PORT}`);
    if (plan.areContainers) simulation.addressAfterRestart = (node) => this.#addressAfterRestart(node);
  }

  /** The options of this node's network, at each start. */
  optionsOf(name: string, address: Address): NetworkOptions {
    const { bootstrap, withDeadAddress, lateMsOf } = this.#plan;
    this.#appearsAtUs.set(name, this.#simulation.world.nowUs + (lateMsOf.get(name) ?? 0) * 1_000);
    const options: NetworkOptions =
      bootstrap === "addresses" ? {} : { bootstrap: bootstrap === "name" ? NAME : BALANCER };
    return withDeadAddress.has(name) ? { ...options, advertise: [this.#deadAddress(name), address] } : options;
  }

  /** Sets the `bootstrap` of a running node to the addresses of `side`, or back to what it started with. */
  list(node: SimulatedNode, side?: readonly SimulatedNode[]): Promise<void> {
    if (side === undefined && this.#plan.bootstrap === "name") return node.network.update({ bootstrap: NAME });
    const others = (side ?? this.#simulation.nodes).filter((other) => other !== node);
    return node.network.update({ bootstrap: others.map(({ address }) => address) });
  }

  /** Removes all other nodes from the DNS name, or from the `bootstrap` with which nodes start. */
  listOnly(nodes: readonly SimulatedNode[]): void {
    if (this.#plan.bootstrap === "name") this.#isListed = (node) => nodes.includes(node);
    else this.#simulation.optionsAtStart = () => ({ bootstrap: nodes.map(({ address }) => address) });
  }

  /** An address that leads nowhere. A node that dials it has to try the next one. */
  #deadAddress(name: string): Address {
    const address = `192.168.0.${1 + [...this.#plan.withDeadAddress].indexOf(name)}:${PORT}`;
    this.#simulation.wire.silence(address);
    this.#simulation.dns.balance(address, () => {
      this.#simulation.faults.count("dead-address");
      return address;
    });
    return address;
  }

  /**
   * True if the node's machine may get another address. A machine with configured addresses would go on announcing the former one. If members know
   * each other by fixed addresses, only one machine moves: two that moved cannot find each other again after a long partition.
   */
  mayMove(node: SimulatedNode): boolean {
    if (this.#plan.withDeadAddress.has(node.name)) return false;
    return this.#plan.bootstrap !== "addresses" || this.#moved.size === 0 || this.#moved.has(node);
  }

  /** Gives the node's machine another address. */
  move(node: SimulatedNode): void {
    this.#moved.add(node);
    this.#left.push(node.address);
    node.move(this.#newAddress());
  }

  #addressAfterRestart(node: SimulatedNode): Address {
    if (this.#plan.withDeadAddress.has(node.name)) return node.address;
    const address = this.#random.chance(1, 4) ? this.#left.shift() : undefined;
    this.#left.push(node.address);
    this.#simulation.faults.count("new-address");
    return address ?? this.#newAddress();
  }

  #newAddress(): Address {
    this.#addresses++;
    if (this.#plan.hasIpv6Alone) return `[fd00::1:${this.#addresses.toString(16)}]:${PORT}`;
    return `10.0.${1 + (this.#addresses >> 8)}.${this.#addresses & 255}:${PORT}`;
  }

  /** The DNS name no longer leads to the machine that is gone, from this long from now on. */
  removeStaleRecord(afterMs: number): void {
    this.#staleUntilUs = this.#simulation.world.nowUs + afterMs * 1_000;
  }

  /** The DNS server is unresponsive for this long from now on. */
  silenceNames(forMs: number): void {
    this.#silentUntilUs = this.#simulation.world.nowUs + forMs * 1_000;
  }

  #lookUp(): readonly string[] | "silent" {
    const { world, faults, nodes } = this.#simulation;
    if (world.nowUs < this.#silentUntilUs) {
      faults.count("silent-name");
      return "silent";
    }
    const listed = nodes.filter(({ name }) => world.nowUs >= (this.#appearsAtUs.get(name) ?? 0));
    faults.count("late-name", nodes.length - listed.length);
    const hosts = listed.filter(this.#isListed).flatMap(({ address }) => parseAddress(address)?.host ?? []);
    return this.#plan.isStale && this.#simulation.world.nowUs < this.#staleUntilUs ? [...hosts, GONE] : hosts;
  }

  /**
   * Leads each member back to itself at first, and then to the next member that is up. So all get connected. If the load balancer led them anywhere,
   * members could form islands that meet only after minutes. A story tests that.
   *
   * It skips latecomers, because `expect` new nodes that reach only each other form a second group unless they have `formation`.
   */
  #balance(from: Address): Address {
    const { nodes, faults } = this.#simulation;
    const place = nodes.findIndex(({ address }) => address === from);
    const own = nodes[place];
    if (own === undefined) return from;
    const before = this.#selfDials.get(own.name) ?? 0;
    const others = [...nodes.slice(place + 1), ...nodes.slice(0, place)];
    const next = others.find(({ isUp, name }) => isUp && !this.#latecomers.has(name));
    if (before >= this.#plan.selfDials && next !== undefined) return next.address;
    this.#selfDials.set(own.name, before + 1);
    faults.count("self-dial");
    return from;
  }
}

/** The DNS server is unresponsive for a while, both to starting members and to members that look for others. */
export const silenceNames: Episode<NodeEpisodeContext> = async ({ simulation, random, reach }) => {
  const forMs = random.between(500, SILENT_MS_MAX);
  reach.silenceNames(forMs);
  await simulation.sleep(forMs);
};

/** A machine gets another address while its member runs. */
export const move: Episode<NodeEpisodeContext> = async (scene) => {
  const { simulation, reach } = scene;
  const node = scene.victim();
  if (node === undefined) return;
  if (reach.mayMove(node)) {
    reach.move(node);
    const isKnown = (): boolean =>
      simulation.nodes.some(
        (other) =>
          other !== node && other.isUp && other.network.discovery.get(node.peerId)?.addresses[0] === node.address,
      );
    const untilUs = simulation.world.nowUs + MOVED_MS * 1_000;
    while (!isKnown() && simulation.world.nowUs < untilUs) await simulation.sleep(50);
    if (isKnown()) simulation.faults.count("move");
  }
  scene.release(node);
};
