import type { Address, Protocol } from "../types.ts";

/**
 * The behaviour of the simulated network between two addresses: delay, rate, partitions and names. The simulator
 * implements it. Without a method, the network is perfect in that respect.
 *
 * No condition can lose or reorder bytes within a connection. TCP does not do so either, and `MemoryNetwork` ensures
 * it.
 */
export interface NetworkConditions {
  /** Delay of the next bytes in whole microseconds. They never overtake earlier bytes. */
  delayUs?(from: Address, to: Address): number;
  /** How many of the arrived bytes one read returns: 1 to `length`. The rest follows in a separate event. */
  cutAt?(from: Address, to: Address, length: number): number;
  /**
   * True while a partition blocks this direction. Bytes in flight arrive after it heals. When an answer changes from
   * true to false, call `MemoryNetwork.wake`.
   */
  isBlocked?(from: Address, to: Address): boolean;
  /** The rate at which bytes leave. Undefined means no limit. */
  bytesPerSecond?(from: Address, to: Address): number | undefined;
  /**
   * The addresses behind a host name, in the resolver's order for `asker`. An empty list means that the name does not
   * exist, and `silent` that the resolver does not answer. Default: the name is its own address.
   */
  hostsOf?(host: string, asker: Address): readonly string[] | "silent";
  /**
   * The listener that a connection to an address reaches. A load balancer leads to any of several. Called once for each
   * connection. Default: the address itself.
   */
  leadsTo?(from: Address, to: Address, protocol: Protocol): Address;
  /** True if a new connection gets no answer, as from a host behind NAT. Called once for each, with the result of `leadsTo`. */
  dropsDial?(from: Address, to: Address): boolean;
}
