import type { Env } from "../../env/index.ts";
import { type HostAndPort, isInSubnet } from "../address.ts";
import type { DatagramOptions, Datagrams, HostInterface } from "../datagram-types.ts";

/** A simulated host. */
export interface DatagramHost {
  /** Each arrival is an event in it, so a paused host reads later and a crashed one never does. */
  readonly env: Env;
  /** Loopback is not simulated. Several processes may have the same interfaces. */
  interfaces(): readonly HostInterface[];
}

/** @returns the delay of a packet in microseconds, or undefined if it is lost */
export type DatagramDelay = (from: string, to: string) => number | undefined;

interface Bound extends DatagramOptions {
  readonly host: DatagramHost;
  readonly port: number;
}

const FIRST_FREE_PORT = 40_000;

/**
 * The simulator's UDP. A multicast packet reaches the sockets in the sender's subnet, and any other packet reaches its
 * address from everywhere.
 */
export class MemoryDatagrams {
  readonly #delayUs: DatagramDelay;
  readonly #sockets = new Set<Bound>();
  #nextPort = FIRST_FREE_PORT;

  constructor(delayUs: DatagramDelay = () => 0) {
    this.#delayUs = delayUs;
  }

  /** @param port - the port of its sockets without multicast, for a server. Default: a free one for each */
  of(host: DatagramHost, port?: number): Datagrams {
    return {
      interfaces: () => host.interfaces(),
      open: async (options) => {
        const socket = { ...options, host, port: options.multicast?.group.port ?? port ?? this.#nextPort++ };
        this.#sockets.add(socket);
        return {
          send: (bytes, to) => this.#sendPacket(socket, bytes, to),
          close: async () => void this.#sockets.delete(socket),
        };
      },
    };
  }

  #sendPacket(sender: Bound, bytes: Uint8Array, to: HostAndPort): void {
    const via = interfaceOf(sender);
    if (via === undefined || !this.#sockets.has(sender)) return;
    for (const socket of this.#sockets) {
      const address = socket.port === to.port ? arrivalAddress(socket, via, to.host) : undefined;
      if (address === undefined) continue;
      // A socket's own packets do not cross the network.
      const delayUs = socket === sender ? 0 : this.#delayUs(via.address, address);
      if (delayUs === undefined) continue;
      const copy = Uint8Array.from(bytes);
      socket.host.env.after(delayUs / 1_000, () => {
        if (this.#sockets.has(socket)) socket.onPacket(copy, { host: via.address, port: sender.port });
      });
    }
  }
}

function interfaceOf({ host, multicast }: Bound): HostInterface | undefined {
  return host.interfaces().find(({ address }) => multicast === undefined || address === multicast.via);
}

/** The address at which a socket receives a packet. Undefined if the packet is not for it. */
function arrivalAddress(socket: Bound, via: HostInterface, to: string): string | undefined {
  if (socket.multicast?.group.host !== to)
    return socket.host.interfaces().find(({ address }) => address === to)?.address;
  const own = interfaceOf(socket)?.address;
  return own !== undefined && isInSubnet(own, via) ? own : undefined;
}
