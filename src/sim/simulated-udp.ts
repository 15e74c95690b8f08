import type { Env } from "../env/index.ts";
import { hashBytes } from "../identity/index.ts";
import { startSearch as dht } from "../rendezvous/dht/index.ts";
import type { LoadSearch } from "../rendezvous/index.ts";
import { startSearch as mdns } from "../rendezvous/mdns/index.ts";
import { type Address, formatAddress, type HostInterface, MemoryDatagrams, parseAddress } from "../transport/index.ts";
import type { NetworkFaults } from "./network-faults.ts";
import type { SimulatedLinks } from "./simulated-links.ts";

/** Network faults name nodes by `host:port`, and simulated nodes listen on this port by default. */
const NODE_PORT = 7_000;

/** The UDP of a simulation, for `mdns` and `dht`. A partition drops packets instead of holding them back. */
export class SimulatedUdp {
  readonly wire: MemoryDatagrams;
  /** Returns the interfaces of the node with this address. Default: one, in a /24. */
  interfacesOf: (address: Address) => readonly HostInterface[] = (address) => [
    { address: parseAddress(address)?.host ?? address, prefixBits: 24 },
  ];

  constructor(faults: NetworkFaults, links: SimulatedLinks) {
    this.wire = new MemoryDatagrams((fromHost, toHost) => {
      const [from, to] = [formatAddress(fromHost, NODE_PORT), formatAddress(toHost, NODE_PORT)];
      if (faults.isBlocked(from, to)) return undefined;
      return faults.delayUs(from, to) + (links.between(from, to)?.delayUs ?? 0);
    });
  }

  /**
   * The searches of one process. Their code is imported in advance, and their keys are cheap, because virtual time
   * cannot wait for either.
   */
  searchesOf(env: Env, address: () => Address): LoadSearch {
    const datagrams = this.wire.of({ env, interfaces: () => this.interfacesOf(address()) });
    return async (kind) => ({
      datagrams,
      stretch: async (secret, salt) =>
        hashBytes("mosaik/simulated-stretch", Buffer.concat([salt, Buffer.from(secret)])),
      start: kind === "mdns" ? mdns : dht,
    });
  }
}
