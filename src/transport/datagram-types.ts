import type { HostAndPort } from "./address.ts";

/** An IPv4 address of an interface that is up. */
export interface HostInterface {
  readonly address: string;
  /** The length of its network's prefix, in bits. */
  readonly prefixBits: number;
  /** The interface looks like a tunnel, or like a bridge for containers or virtual machines. */
  readonly isVirtual?: boolean;
}

export interface DatagramOptions {
  /**
   * Joins this multicast group on the interface with the address `via`, and sends through that interface. Default: a
   * free port on all interfaces.
   */
  readonly multicast?: { readonly group: HostAndPort; readonly via: string };
  /**
   * Any host can send a packet, with any sender. A multicast socket also receives what this host sends to the group,
   * and on some systems what arrives on other interfaces.
   */
  onPacket(bytes: Uint8Array, from: HostAndPort): void;
}

export interface DatagramSocket {
  /**
   * Never throws: a packet that cannot be sent is lost.
   *
   * @param to - must have a numeric host
   * @param onError - called if the system refuses the packet
   */
  send(bytes: Uint8Array, to: HostAndPort, onError?: (cause: Error) => void): void;
  /** Waits until earlier packets have left. `onPacket` is not called after this call. Idempotent. */
  close(): Promise<void>;
}

/** UDP over IPv4. */
export interface Datagrams {
  /** The current interfaces, including loopback. */
  interfaces(): readonly HostInterface[];
  /** @throws the system's error */
  open(options: DatagramOptions): Promise<DatagramSocket>;
}
