import type { Address, NetworkConditions, Protocol } from "../transport/index.ts";

/**
 * The addresses behind a DNS name. An empty list: the name does not exist. `silent`: the DNS server does not answer.
 */
export type Hosts = readonly string[] | "silent";

/**
 * The DNS names, load balancers and port forwards of a simulated network. An address that is not set here leads to
 * itself.
 */
export class SimulatedDns implements Pick<NetworkConditions, "hostsOf" | "leadsTo"> {
  readonly #names = new Map<string, () => Hosts>();
  readonly #balancers = new Map<Address, (from: Address) => Address>();
  readonly #programs = new Map<string, Address>();

  /**
   * Sets the addresses behind a DNS name from now on.
   *
   * @param hosts - a function is called at each lookup
   */
  name(host: string, hosts: Hosts | (() => Hosts)): void {
    this.#names.set(host, typeof hosts === "function" ? hosts : () => hosts);
  }

  /**
   * Puts a load balancer at this address.
   *
   * @param choose - the node that a connection reaches, given the node that dials
   */
  balance(address: Address, choose: (from: Address) => Address): void {
    this.#balancers.set(address, choose);
  }

  /**
   * Routes connections of this protocol to a different process of the same peer, whichever of the peer's addresses is
   * dialed.
   */
  divert(address: Address, protocol: Protocol, program: Address): void {
    this.#programs.set(`${protocol} ${address}`, program);
  }

  /**
   * The nearest host comes first, as resolvers sort them (RFC 6724, rule 9). So each member finds itself first, then
   * its neighbour.
   */
  hostsOf(host: string, asker: Address): Hosts {
    const hosts = this.#names.get(host)?.() ?? [host];
    if (hosts === "silent") return hosts;
    const own = lastByte(asker);
    return [...hosts].sort((a, b) => (lastByte(a) ^ own) - (lastByte(b) ^ own));
  }

  leadsTo(from: Address, to: Address, protocol: Protocol): Address {
    const there = this.#balancers.get(to)?.(from) ?? to;
    return this.#programs.get(`${protocol} ${there}`) ?? there;
  }
}

function lastByte(address: string): number {
  const ipv6 = /^\[?fd00:[0-9a-f:]*:([0-9a-f]+)/.exec(address)?.[1];
  if (ipv6 !== undefined) return Number.parseInt(ipv6, 16);
  return Number(/^\d+\.\d+\.\d+\.(\d+)/.exec(address)?.[1] ?? 0);
}
