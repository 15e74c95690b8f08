import type { SeededRandom } from "../../../../src/env/index.ts";
import type { NetworkOptions } from "../../../../src/network/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { HostOptions, SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { Transport } from "../../../../src/transport/index.ts";
import { dieAndReturn, withMortal } from "./episodes.ts";
import { reportsWaiting, seize } from "./operators.ts";
import type { Bootstrap } from "./reach.ts";
import type { Episode, NodeEpisodeContext } from "./scene.ts";

/** Which nodes of a run relay. All others are behind NAT. */
export interface NatPlan {
  /** Empty in a run without NAT. */
  readonly relays: readonly string[];
  /** True if nodes that join late are behind the NAT of the first member that has one. Otherwise each node has a dedicated NAT. */
  readonly isNatShared: boolean;
  /** True if initial members behind NAT all advertise the same private address. */
  readonly hasSameAddress: boolean;
  /** True if the relays help the others to punch holes. */
  readonly punches: boolean;
  /** Each of these faults must have an effect in this run. */
  readonly faults: readonly FaultKind[];
}

export const NO_NAT: NatPlan = { relays: [], isNatShared: false, hasSameAddress: false, punches: false, faults: [] };

const PRIVATE_ADDRESS = "192.168.7.2:7000";
/** Relayed peers are dialed directly once a minute. */
const DIRECT_WITHIN_MS = 90_000;
/** By then a node has logged what its new group waits for. */
const LOGGED_MS = 15_000;

/** Leaves at least two initial members behind NAT, so that they need a relay between them. */
export function drawNat(random: SeededRandom, initialMembers: readonly string[]): NatPlan {
  const first = random.pick(initialMembers);
  const hasTwo = initialMembers.length > 3 && random.chance(1, 2);
  const relays = hasTwo ? [first, random.pick(initialMembers.filter((name) => name !== first))] : [first];
  const [isNatShared, hasSameAddress] = [random.chance(1, 2), random.chance(1, 2)];
  const faults: FaultKind[] = ["nat", "relayed", "relay-loss"];
  const punches = random.fork("punching").chance(1, 3);
  // Even without a NAT, others cannot dial a node at an address that is also their own.
  if (!hasSameAddress && !punches && random.chance(1, 2)) faults.push("nat-gone");
  return { relays, isNatShared, hasSameAddress, punches, faults };
}

/** The NATs and relays of one run. */
export class Nats {
  readonly #simulation: Simulation;
  readonly #plan: NatPlan;
  readonly #initialMembers: readonly string[];
  /** The number of open circuits of each relay's current process. */
  readonly #circuits = new Map<SimulatedNode, { count: number }>();
  #isOneGone = false;

  constructor(simulation: Simulation, plan: NatPlan, initialMembers: readonly string[]) {
    this.#simulation = simulation;
    this.#plan = plan;
    this.#initialMembers = initialMembers;
    if (plan.relays.length === 0) return;
    simulation.trace.add("sim", `all nodes but ${plan.relays.join(" and ")} are behind NAT`);
    simulation.onTransport = (node, transport) => this.#observe(node, transport);
  }

  isRelay({ name }: SimulatedNode): boolean {
    return this.#plan.relays.includes(name);
  }

  /** With fixed addresses, a node behind NAT must list the relays, because a relay that starts later cannot dial it. */
  optionsOf(name: string, bootstrap: Bootstrap): NetworkOptions {
    const { relays, punches } = this.#plan;
    if (relays.includes(name)) return punches ? { relay: true, punch: true } : { relay: true };
    if (relays.length === 0 || bootstrap !== "addresses") return {};
    return { bootstrap: relays.map((relay) => this.#simulation.addressOf(this.#initialMembers.indexOf(relay))) };
  }

  hostOf(name: string): HostOptions {
    const { relays, isNatShared, hasSameAddress } = this.#plan;
    if (relays.length === 0 || relays.includes(name)) return {};
    if (this.#initialMembers.includes(name))
      return { nat: name, privateAddress: hasSameAddress ? PRIVATE_ADDRESS : undefined };
    return { nat: isNatShared ? this.#initialMembers.find((initialMember) => !relays.includes(initialMember)) : name };
  }

  /** False if the other nodes need one of these to reach each other. */
  canSpare(nodes: readonly SimulatedNode[]): boolean {
    const { relays } = this.#plan;
    return relays.length === 0 || nodes.filter((node) => this.isRelay(node)).length < relays.length;
  }

  /** True if the relay carries a circuit, or if punched connections have to outlive it. */
  isInUse(relay: SimulatedNode): boolean {
    return this.#plan.punches || (this.#circuits.get(relay)?.count ?? 0) > 0;
  }

  /** Removes a node's NAT until a node behind another NAT has a direct link to it. Half of the NATs then return. */
  async removeOne(random: SeededRandom): Promise<void> {
    const { world, trace, faults, nodes } = this.#simulation;
    if (this.#isOneGone) return;
    this.#isOneGone = true;
    const node = random.pick(nodes.filter(({ nat }) => nat !== undefined));
    const { nat } = node;
    const isDirect = (other: SimulatedNode): boolean =>
      other.isUp && other.nat !== undefined && other.nat !== nat && hasDirectLink(other, node);
    const before = nodes.filter(isDirect);
    trace.add(node.name, "loses its NAT");
    node.nat = undefined;
    const hasEffect = (): boolean => nodes.some((other) => !before.includes(other) && isDirect(other));
    const untilUs = world.nowUs + DIRECT_WITHIN_MS * 1_000;
    while (!hasEffect() && world.nowUs < untilUs) await this.#simulation.sleep(500);
    if (hasEffect()) faults.count("nat-gone");
    if (faults.get("nat-gone") > 0 && faults.get("relay-loss") > 0 && random.chance(1, 2)) return;
    trace.add(node.name, "is behind its NAT again");
    node.nat = nat;
    this.#isOneGone = faults.get("nat-gone") > 0;
  }

  #observe(node: SimulatedNode, transport: Transport): void {
    const circuits = { count: 0 };
    this.#circuits.set(node, circuits);
    const [splice, dialCircuit] = [transport.splice.bind(transport), transport.dialCircuit.bind(transport)];
    transport.splice = (isPunch) => {
      const opened = splice(isPunch);
      circuits.count++;
      void opened.closed.then(() => circuits.count--);
      return opened;
    };
    transport.dialCircuit = async (...args) => {
      const connection = await dialCircuit(...args);
      if (connection.relay !== undefined) this.#simulation.faults.count("relayed");
      return connection;
    };
  }
}

function hasDirectLink(from: SimulatedNode, to: SimulatedNode): boolean {
  const links = from.network.inspect().links as readonly { readonly peer: string; readonly relay?: unknown }[];
  return links.some(({ peer, relay }) => peer === to.peerId && relay === undefined);
}

/**
 * Follows the advice of `waiting` until the group has formed: removes the addresses behind NAT from `bootstrap`, and restarts the nodes that
 * wait for them. Such an address never answers, unless its node advertises it.
 */
export async function unlistNodesBehindNat(scene: NodeEpisodeContext): Promise<void> {
  const { simulation, cast, nats, reach, waits } = scene;
  for (;;) {
    await simulation.sleep(LOGGED_MS);
    if (cast.incarnations.length > 0) return;
    const waiting = simulation.nodes.filter((node) => reportsWaiting(node, /behind NAT.*remove it from `bootstrap`/));
    if (waiting.length > 0) reach.listOnly(simulation.nodes.filter((node) => nats.isRelay(node)));
    for (const node of waiting) {
      await seize(scene, [node]);
      await waits.ends(node, "network.close", node.close());
      node.exit();
      await node.restart();
      scene.onRestarted(node);
      scene.release(node);
    }
  }
}

export const NAT_EPISODES: Readonly<Partial<Record<FaultKind, Episode<NodeEpisodeContext>>>> = {
  "relay-loss": async (scene) => {
    const { simulation, random, nats } = scene;
    const relay = random.pick(simulation.nodes.filter((node) => nats.isRelay(node)));
    const die = (): Promise<void> => {
      if (nats.isInUse(relay)) simulation.faults.count("relay-loss");
      return dieAndReturn(scene, relay, random.chance(1, 2));
    };
    await withMortal(scene, die, relay);
  },
  "nat-gone": ({ nats, random }) => nats.removeOne(random),
};
