import { createSocket, type Socket } from "node:dgram";
import { networkInterfaces } from "node:os";
import type { DatagramOptions, DatagramSocket, Datagrams, HostAndPort, HostInterface } from "../transport/index.ts";

/** Packets that may wait for the system. Further ones are dropped. */
const SENDS_MAX = 256;
/** Multicast DNS sends with the highest hop limit (RFC 6762, section 11). Routers do not forward its group in any case. */
const MULTICAST_HOPS = 255;
/** IP tunnels have no hardware address. */
const NO_MAC = "00:00:00:00:00:00";
/** The usual names of container bridges and VPN adapters. `br0` and `bridge0` are often the LAN itself. */
const VIRTUAL_NAME =
  /^(docker|podman|br-[\da-f]{12}|bridge1\d\d|virbr|lx[cd]br|cni|flannel|cali|cilium|kube-|veth|vmnet|vbox|u?tun|tap|wg|zt|tailscale)|vpn|vmware|virtualbox/i;

/** The host's UDP sockets. */
export function udpDatagrams(): Datagrams {
  let known: readonly HostInterface[] = [];
  return {
    open,
    interfaces() {
      try {
        known = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
          addresses
            .filter(({ family }) => family === "IPv4")
            .map(({ address, cidr, mac }) => ({
              address,
              prefixBits: Number(cidr?.split("/")[1] ?? 32),
              isVirtual: mac === NO_MAC || VIRTUAL_NAME.test(name),
            })),
        );
      } catch {
        // The process has no free file descriptor, so the last answer stands.
      }
      return known;
    },
  };
}

async function open({ multicast, onPacket }: DatagramOptions): Promise<DatagramSocket> {
  const socket = createSocket({ type: "udp4", reuseAddr: multicast !== undefined });
  try {
    await new Promise<void>((resolve, reject) => {
      // Errors after `bind` concern single packets. A settled promise ignores them.
      socket.on("error", reject);
      // Without `exclusive`, the workers of a `node:cluster` would share one socket.
      socket.bind({ port: multicast?.group.port ?? 0, exclusive: true }, resolve);
    });
    if (multicast !== undefined) {
      socket.addMembership(multicast.group.host, multicast.via);
      socket.setMulticastInterface(multicast.via);
      socket.setMulticastTTL(MULTICAST_HOPS);
      socket.setMulticastLoopback(true);
    }
  } catch (cause) {
    socket.close();
    throw cause;
  }
  return new UdpSocket(socket, onPacket);
}

class UdpSocket implements DatagramSocket {
  readonly #socket: Socket;
  #sending = 0;
  #onSent: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(socket: Socket, onPacket: DatagramOptions["onPacket"]) {
    this.#socket = socket;
    socket.on("message", (bytes, { address, port }) => {
      if (this.#closing === undefined) onPacket(bytes, { host: address, port });
    });
  }

  send(bytes: Uint8Array, { host, port }: HostAndPort, onError?: (cause: Error) => void): void {
    // Node throws for port 0, which a sender may claim.
    if (this.#closing !== undefined || this.#sending >= SENDS_MAX || port === 0) return;
    this.#sending++;
    this.#socket.send(bytes, port, host, (cause) => {
      if (cause) onError?.(cause);
      if (--this.#sending === 0) this.#onSent?.();
    });
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#onSent = () => this.#socket.close(resolve);
      if (this.#sending === 0) this.#onSent();
    });
    return this.#closing;
  }
}
