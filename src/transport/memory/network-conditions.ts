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
  /** The rate at which bytes leave on each connection. Undefined means no limit. */
  bytesPerSecond?(from: Address, to: Address): number | undefined;
  /**
   * The link that all connections in this direction share. It applies in addition to `delayUs` and `bytesPerSecond`.
   */
  linkOf?(from: Address, to: Address): SharedLink | undefined;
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
  /**
   * True if a new connection gets no answer, as from a host behind NAT. Called once for each, with the result of
   * `leadsTo`.
   */
  dropsDial?(from: Address, to: Address): boolean;
}

/** One direction of a link, which transmits the bytes of all its connections in the order in which they were sent. */
export interface SharedLink {
  /** The time from the transmission of a byte to its arrival. */
  readonly delayUs: number;
  /** The bytes that one connection may have in flight. */
  readonly windowBytes: number;
  /**
   * Queues bytes.
   *
   * @returns the microseconds until the last of them is transmitted
   */
  enqueue(bytes: number): number;
}
