import type { Collections } from "../collections/index.ts";
import type { Discovery } from "../discovery/index.ts";
import {
  type Conditions,
  type Handle,
  type Problem,
  realEnv,
  stderrLogger,
  type Wait,
  wrongCall,
} from "../env/index.ts";
import type { GroupStatus, Groups } from "../groups/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import type { Streams } from "../streams/index.ts";
import type { Node } from "./node.ts";
import { checkNetworkOptions, type NetworkOptions, type NetworkUpdate, warnOfOptions } from "./options.ts";

/** This process as a peer of a network. `close` hands leadership over, tells the others, and ends within 10 seconds. */
export interface Network extends Handle {
  /** The id of the network, made from its name. */
  readonly id: UniqueId;
  /** The id of this node: its public key. */
  readonly peerId: PeerId;
  readonly discovery: Discovery;
  readonly streams: Streams;
  readonly groups: Groups;
  readonly collections: Collections;
  /** The time of this node. Under `mosaik/sim` it is virtual. */
  readonly clock: { nowMs(): number; sleep(ms: number, options?: Wait): Promise<void> };
  /**
   * `ready` resolves once all groups and streams that this node has opened are online, and no group has a vote left
   * that this node could get. A service waits for it at its start, and a deploy between two nodes. Later the death of
   * another member does not make this node unready.
   */
  readonly when: Conditions<"ready">;
  /**
   * The state of this node as plain JSON, for health checks and logs. `ready` is false from the moment when `close`
   * begins, and `closing` is true.
   */
  status(): Readonly<{
    ready: boolean;
    closing: boolean;
    peers: number;
    addresses: readonly string[];
    groups: readonly GroupStatus[];
    /** Open problems of this node, the oldest first. */
    problems: readonly Problem[];
  }>;
  /**
   * The inner state of this node as plain JSON, for people who look for a cause. `version` grows when its shape
   * changes.
   */
  inspect(): Readonly<{
    version: number;
    /** `peersWithoutFirst` has the linked peers that would be cut if all secrets but the first were forgotten. */
    secrets: Readonly<{ count: number; peersWithoutFirst: readonly PeerId[] }>;
    discovery: object;
    links: readonly object[];
    streams: object;
    groups: readonly object[];
  }>;
  /** The metrics of this network, as Prometheus reads them. */
  metrics(): string;
  /**
   * Changes options while the node runs, one node at a time and in any order. What is not named stays. All rules of the
   * network, its groups and its streams then judge their peers again, and peers that no longer fit are cut. So
   * `update({})` is for a `where` or a validator that looks at a list.
   *
   * @throws `bad-option`, `insecure-listen`, `too-large`, `closed`. Nothing has changed then
   */
  update(change: NetworkUpdate): Promise<void>;
}

/** Each network of this process, for `instanceof Network`: the class of nodes is not loaded before the first one. */
const networks = new WeakSet<object>();

/** Shows a node to programs. */
export function asNetwork(node: Node): Network {
  networks.add(node);
  return node;
}

/** Makes this process a peer of a network. */
export const Network: {
  /**
   * Joins a network: with a `dataDir` or an `identity` as the peer that it was before, else as a new one. Resolves once
   * the node listens, before it has found any peer. Validators of `require` get up to 5 seconds for their keys first.
   *
   * @param name - the name of the network. Nodes with the same name and the same secret are in one network
   * @throws `bad-option`, `insecure-listen`, `address-in-use`
   * @throws `too-large`: tags, attributes and tickets together have more than 16 KiB
   * @throws `data-dir-locked`: another process, or another network of this process, uses the directory
   * @throws `storage-failed`: the directory cannot be used, or the identity in it is damaged
   */
  readonly create: (name: string, options?: NetworkOptions) => Promise<Network>;
} = class {
  constructor() {
    throw wrongCall("Network", 'a network is not made by `new`: write `await Network.create("shop", options)`');
  }

  static create(this: void, name: string, options: NetworkOptions = {}): Promise<Network> {
    return tellingOfAwait(create(name, options));
  }

  static [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === "object" && value !== null && networks.has(value);
  }
};

async function create(name: string, options: NetworkOptions): Promise<Network> {
  const checked = checkNetworkOptions(name, options, stderrLogger());
  warnOfOptions(options, checked);
  // Nearly all of the library is behind this import, so a program that makes no network starts faster. The environment is imported above: it keeps
  // Node's timers, which a test suite may have mocked since.
  const { openNode } = await import("./node.ts");
  return asNetwork(await openNode(realEnv(), name, checked));
}

/** Makes a forgotten `await` fail with an explanation, since the promise has none of the network's fields. */
function tellingOfAwait(network: Promise<Network>): Promise<Network> {
  const get = (): never => {
    throw wrongCall("Network", "the network is still a promise here: write `await Network.create(...)`");
  };
  const fields = [
    "groups",
    "collections",
    "streams",
    "discovery",
    "clock",
    "when",
    "status",
    "inspect",
    "metrics",
    "update",
    "close",
  ];
  return Object.defineProperties(network, Object.fromEntries(fields.map((field) => [field, { get }])));
}
