import type { Env } from "../../env/index.ts";
import { type Address, DialSlots, type PeerAddress } from "../../transport/index.ts";

/** The number of dials between nodes of this process that may be in flight. */
const DIALS_MAX = 16;

/**
 * Limits how many dials between nodes of one process are in flight.
 *
 * Both ends of such a handshake cost the same event loop a few milliseconds, and Node accepts one connection per tick.
 * If hundreds of nodes dialled concurrently, most dials would time out before being accepted, and be retried forever. A
 * dial's timeout starts when it gets a slot.
 *
 * Dials to other processes do not wait. A peer is in this process if a node of it listens at all of the peer's
 * addresses. One address is not enough, because nodes on other hosts can advertise the same loopback address.
 */
export class DialGate {
  readonly #addresses = new Map<Address, number>();
  readonly #slots = new DialSlots((taken) => taken < DIALS_MAX);

  /** Records that a node of this process listens at these addresses. The returned function undoes that. */
  open(addresses: readonly Address[]): () => void {
    for (const address of addresses) this.#addresses.set(address, (this.#addresses.get(address) ?? 0) + 1);
    return () => {
      for (const address of addresses) {
        const count = (this.#addresses.get(address) ?? 0) - 1;
        if (count > 0) this.#addresses.set(address, count);
        else this.#addresses.delete(address);
      }
    };
  }

  /** Dials once a slot is free. Rejects with the signal's reason if it aborts first. */
  async run<T>({ addresses }: PeerAddress, signal: AbortSignal, dial: () => Promise<T>): Promise<T> {
    if (!addresses.every((address) => this.#addresses.has(address))) return dial();
    await this.#slots.take(signal);
    try {
      return await dial();
    } finally {
      this.#slots.release();
    }
  }
}

const gate = new DialGate();

/** The gate of this process. A simulated node gets a separate one, because it represents a host. */
export function dialGateOf({ world }: Env): DialGate {
  return world === undefined ? gate : new DialGate();
}
