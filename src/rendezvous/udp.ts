import { createSocket, type Socket } from "node:dgram";
import { type NetworkInterfaceInfo, networkInterfaces, platform } from "node:os";
import { isError } from "../env/index.ts";
import type { DatagramOptions, DatagramSocket, HostAndPort } from "../transport/index.ts";
import type { HostDatagrams } from "./types.ts";

/** Packets that may wait for the system. Further ones are dropped. */
const SENDS_MAX = 256;
/**
 * Multicast DNS sends with the highest hop limit (RFC 6762, section 11). Routers do not forward its group in any case.
 */
const MULTICAST_HOPS = 255;
/** IP tunnels have no hardware address. */
const NO_MAC = "00:00:00:00:00:00";
/** The usual names of container bridges and VPN adapters. `br0` and `bridge0` are often the LAN itself. */
const VIRTUAL_NAME =
  /^(docker|podman|br-[\da-f]{12}|bridge1\d\d|virbr|lx[cd]br|cni|flannel|cali|cilium|kube-|veth|vmnet|vbox|u?tun|tap|wg|zt|tailscale)|vpn|vmware|virtualbox/i;
/** macOS has these without any network, for AirDrop and its own hardware. */
const APPLE_NAME = /^(awdl|llw|anpi|ap)\d/;

/** The host's UDP sockets. */
export function udpDatagrams(): HostDatagrams {
  let known: readonly (NetworkInterfaceInfo & { readonly name: string; readonly isVirtual: boolean })[] = [];
  let error: string | undefined;
  return {
    open: async (options) => new UdpSocket(await bindSocket(options), options),
    interfaces() {
      try {
        known = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
          addresses.map((one) => ({ ...one, name, isVirtual: one.mac === NO_MAC || VIRTUAL_NAME.test(name) })),
        );
        error = undefined;
      } catch (cause) {
        // The process may only be out of file descriptors, so the last answer stands.
        error = isError(cause) ? cause.message : "unknown error";
      }
      return known
        .filter(({ family }) => family === "IPv4")
        .map(({ address, cidr, isVirtual }) => ({ address, prefixBits: Number(cidr?.split("/")[1] ?? 32), isVirtual }));
    },
    ipv6Interfaces() {
      const names = new Set(
        known.filter(({ name, isVirtual }) => !isVirtual && !APPLE_NAME.test(name)).map(({ name }) => name),
      );
      for (const { name, family } of known) if (family === "IPv4") names.delete(name);
      return [...names];
    },
    listingError: () => error,
  };
}

async function bindSocket({ multicast }: DatagramOptions): Promise<Socket> {
  const socket = createSocket({ type: "udp4", reuseAddr: multicast !== undefined });
  try {
    await new Promise<void>((resolve, reject) => {
      // A settled promise ignores the errors after `bind`.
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
  return socket;
}

/**
 * A datagram socket that is normally `reading`. On Windows, an error starts `replacing` the underlying socket, which
 * leads back to `reading`, or to `broken` if the bind fails. The next `send` then tries again. The old socket stays
 * open until the new one is bound, and `send` does nothing after `close`.
 */
class UdpSocket implements DatagramSocket {
  readonly #options: DatagramOptions;
  #socket: Socket;
  #state: "reading" | "broken" | "replacing" = "reading";
  #sending = 0;
  #onSent: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(socket: Socket, options: DatagramOptions) {
    this.#options = options;
    this.#socket = this.#readFrom(socket);
  }

  send(bytes: Uint8Array, { host, port }: HostAndPort, onError?: (cause: Error) => void): void {
    // Node throws for port 0, which a sender may claim.
    if (this.#closing !== undefined || this.#sending >= SENDS_MAX || port === 0) return;
    if (this.#state === "broken") void this.#replaceSocket();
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

  #readFrom(socket: Socket): Socket {
    socket.on("message", (bytes, { address, port }) => {
      if (this.#closing === undefined) this.#options.onPacket(bytes, { host: address, port });
    });
    // On Windows, libuv stops reading permanently after an error. Elsewhere it concerns only one packet.
    if (platform() === "win32") socket.once("error", () => void this.#replaceSocket());
    return socket;
  }

  /** Never rejects. After a failure, the next `send` tries again. */
  async #replaceSocket(): Promise<void> {
    this.#state = "replacing";
    const socket = await bindSocket(this.#options).catch(() => undefined);
    this.#state = socket === undefined ? "broken" : "reading";
    if (socket === undefined || this.#closing !== undefined) return void socket?.close();
    this.#socket.close();
    this.#socket = this.#readFrom(socket);
  }
}
