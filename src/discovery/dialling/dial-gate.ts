import type { Env } from "../../env/index.ts";
import { type Address, DialSlots, type PeerAddress } from "../../transport/index.ts";

/** The number of dials between nodes of this process that may be under way at once. */
const DIALS_MAX = 16;

/**
 * Limits how many dials between nodes of one process are under way at once.
 *
 * Both ends of such a handshake cost the same event loop some milliseconds, and Node accepts one connection in a turn of it. If hundreds of nodes
 * dialled at once, most dials would time out before they are accepted, and would be repeated for ever. The time limit of a dial begins when its turn
 * comes.
 *
 * Dials to other processes do not wait. A peer is in this process if a node of it listens at all of the peer's addresses. One address is not enough,
 * since nodes on other machines can tell the same loopback address.
 */
export class DialGate {
  readonly #addresses = new Map<Address, number>();
  readonly #slots = new DialSlots((taken) => taken < DIALS_MAX);

  /** Notes that a node of this process listens at these addresses. The returned function takes that back. */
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

  /** Dials when its turn comes. Rejects with the signal's reason if that aborts before. */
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

/** The gate of this process. A simulated node has one of its own, since it stands for a machine. */
export function dialGateOf({ world }: Env): DialGate {
  return world === undefined ? gate : new DialGate();
}
