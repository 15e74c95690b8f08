import type { Address } from "../transport/index.ts";
import type { FaultCounter } from "./fault-counter.ts";

/** A host, as far as NAT is concerned. */
export interface NatHost {
  /** The address that identifies the host on the simulated wire and in faults. */
  readonly address: Address;
  /** The name of the NAT that the host is behind. */
  readonly nat: string | undefined;
  /** The address that the host advertises instead of `address`. Hosts behind different NATs may have the same one. */
  readonly privateAddress: Address | undefined;
}

/**
 * A host behind a NAT dials out, but only hosts behind the same NAT can dial it. Other dials get no answer. UDP is not
 * affected.
 */
export class SimulatedNat {
  readonly #hosts: () => Iterable<NatHost>;
  readonly #faults: FaultCounter;

  constructor(hosts: () => Iterable<NatHost>, faults: FaultCounter) {
    this.#hosts = hosts;
    this.#faults = faults;
  }

  /** Returns the host that a private address means to the dialer. Any other address leads to itself. */
  leadsTo(from: Address, to: Address): Address {
    const owners = [...this.#hosts()].filter(({ privateAddress }) => privateAddress === to);
    if (owners.length === 0) return to;
    const nat = this.#natOf(from);
    const owner = owners.find((host) => host.nat === nat) ?? owners.find((host) => host.nat === undefined) ?? owners[0];
    return owner?.address ?? to;
  }

  dropsDial(from: Address, to: Address): boolean {
    const nat = this.#natOf(to);
    if (nat === undefined || nat === this.#natOf(from)) return false;
    this.#faults.count("nat");
    return true;
  }

  #natOf(address: Address): string | undefined {
    for (const host of this.#hosts()) if (host.address === address) return host.nat;
    return undefined;
  }
}
