import { encodeDiscoveryHello } from "../../../src/discovery/gossip/messages.ts";
import { DISCOVERY_PROTOCOL, encodeNews, FRAME, signDeparture } from "../../../src/discovery/index.ts";
import { LIMITS, silentLogger } from "../../../src/env/index.ts";
import { Identity } from "../../../src/identity/index.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { createEndpoint, type MemoryNetwork } from "../../../src/transport/index.ts";
import { CLOSE } from "../../../src/wire/index.ts";

// For tests alone: lets gossip report that a peer is gone, while its other links live.

const NOWHERE = "10.9.9.9:9";

/** Cuts the gossip links of all nodes, and leaves the other protocols alone. Create it before the nodes. */
export class GossipWire {
  readonly #connections = new Set<ReturnType<MemoryNetwork["connect"]>>();
  #isCut = false;

  constructor({ wire }: Simulation) {
    const connect = wire.connect.bind(wire);
    wire.connect = (dialler, to, protocol) => {
      if (protocol !== DISCOVERY_PROTOCOL) return connect(dialler, to, protocol);
      const connection = connect(dialler, this.#isCut ? NOWHERE : to, protocol);
      this.#connections.add(connection);
      return connection;
    };
  }

  /**
   * Breaks the gossip links and refuses new ones. After ten seconds all neighbours are unreachable, and leave each
   * other's catalogs.
   */
  cut(): void {
    this.#isCut = true;
    for (const connection of this.#connections) {
      for (const end of [connection, connection.peer]) end.breakDown(new Error("gossip is cut"));
    }
    this.#connections.clear();
  }

  heal(): void {
    this.#isCut = false;
  }
}

/**
 * Tells `host` that `peer` has left, signed with the key of `peer`. This happens when a second process used the same
 * key and was closed.
 */
export async function tellOfDeparture(simulation: Simulation, host: SimulatedNode, peer: SimulatedNode): Promise<void> {
  const env = simulation.world.env("messenger");
  const identity = Identity.fromSeed(new Uint8Array(32).fill(7));
  const network = host.network.id;
  const endpoint = createEndpoint({
    env,
    selfId: identity.peerId,
    transport: simulation.wire.transport({ env, identity, address: "10.7.7.7:7" }),
    network,
    secrets: [],
    logger: silentLogger,
    onBug: (cause) => simulation.world.fail(cause),
  });
  endpoint.handle(DISCOVERY_PROTOCOL, {
    frameBytesMax: LIMITS.discoveryFrameBytesMax,
    versionMin: 1,
    versionMax: 1,
    features: 0,
    accept: () => ({ refuse: CLOSE.overloaded, reason: "a messenger takes no links" }),
    onLink: () => {},
  });
  const { signal } = new AbortController();
  const payload = (): Uint8Array => encodeDiscoveryHello(env.clock.wallMs());
  const link = await endpoint.dial({ id: host.peerId, addresses: [host.address] }, DISCOVERY_PROTOCOL, {
    signal,
    payload,
  });
  link.start({ onFrame: () => {}, onClose: () => {} });
  const departure = signDeparture(network, env.clock.wallMs(), Identity.fromSeed(peer.disk.identitySeed));
  link.send(FRAME.news, encodeNews([{ type: "departure", ageMs: 0, departure }]));
  await link.close(CLOSE.success, "said all");
}
