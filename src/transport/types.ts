import type { PeerId } from "../identity/index.ts";
import type { ByteStream } from "../wire/index.ts";

/** An address in the form `host:port`, with an IPv6 host in brackets. */
export type Address = string;
/** The name of a TLS application protocol (ALPN), such as `mosaik/discovery/1`. A connection has exactly one. */
export type Protocol = string;

/** Where a peer can be reached. */
export interface PeerAddress {
  /** The id that the peer must prove. If undefined, any peer may answer, and the handshake supplies its id. */
  readonly id: PeerId | undefined;
  /** The peer's addresses, in the order in which to try them. */
  readonly addresses: readonly Address[];
}

/** An open connection on which both peers have proved their ids. */
export interface Connection extends ByteStream {
  readonly protocol: Protocol;
  /**
   * The relay that the connection passes through. Undefined if it is direct, or if one of its ends is the relay itself.
   * The `remoteAddress` of a relayed connection names the relay, and is not `host:port`.
   */
  readonly relay?: PeerId | undefined;
  /**
   * Called when the peer has proved that it belongs to the network. Until then an accepted connection counts towards
   * the limits of handshakes.
   */
  endHandshake(): void;
}

/** One side's way into a relayed connection. */
export interface Circuit {
  readonly relay: PeerId;
  /**
   * Where this node reaches the relay. Undefined if this node is the relay, and takes the other side's socket itself.
   */
  readonly address: Address | undefined;
  readonly token: Uint8Array;
  /** The relay only introduces the two sides, which then connect to each other. */
  readonly isPunch?: boolean;
}

/** A circuit at its relay, which joins the two sockets that send its tokens. */
export interface Splice {
  /** One for each side, in any order. Each is valid once, for `LIMITS.relayTokenMs`. */
  readonly tokens: readonly [Uint8Array, Uint8Array];
  /** Resolves when the circuit has ended, or when a token was not used in time. Never rejects. */
  readonly closed: Promise<void>;
  /** Closes both sockets and revokes unused tokens. Idempotent. */
  destroy(): void;
}

export interface DialOptions {
  readonly signal: AbortSignal;
  /** Called when a peer has accepted the TCP connection, and the handshake starts. */
  readonly onAnswer?: (() => void) | undefined;
}

/** Opens and accepts connections. */
export interface Transport {
  /** Addresses at which peers can reach this node, with the bound port. Empty before `listen`. Updated by `refresh`. */
  readonly localAddresses: readonly Address[];
  /**
   * True if the host's interfaces cannot be listed, so `localAddresses` has only loopback and those that connections
   * have used.
   */
  readonly isGuessingAddresses?: boolean;
  /** True if the transport listens on `0.0.0.0`, but other hosts can reach this one only over IPv6. */
  readonly needsIpv6?: boolean;
  /**
   * Rereads the host's addresses. Connections from a removed address are closed with a cause, because they would
   * otherwise hang forever.
   */
  refresh(): void;
  /**
   * Returns all addresses behind a `host:port`, in the resolver's order. A numeric address is its own result. The call
   * ends with the resolver, or with `signal`.
   * @throws DialError (`unreachable`) if the name does not resolve; the reason of `signal`
   */
  resolve(address: Address, signal: AbortSignal): Promise<readonly Address[]>;
  /**
   * Starts accepting connections. May be called once. A peer without a protocol of the list, or without an Ed25519
   * certificate, is rejected and never reaches `onConnection`.
   * @throws `address-in-use`; `bad-option` if the address of `listen` does not resolve or does not belong to this
   * host
   */
  listen(protocols: readonly Protocol[], onConnection: (connection: Connection) => void): Promise<void>;
  /**
   * Tries the addresses in order, and resolves when the peer has proved its id. At that time the peer may still reject
   * us. Only its hello shows that it accepts the connection.
   * @throws DialError; the reason of `signal`
   */
  dial(peer: PeerAddress, protocol: Protocol, options: DialOptions): Promise<Connection>;
  /**
   * Opens a circuit at this node, which must listen. Its sockets do not count towards the limits of incoming
   * connections, so the caller must limit the number of circuits.
   *
   * @param isPunch - see `Circuit`
   */
  splice(isPunch?: boolean): Splice;
  /**
   * Sends the token to the relay, and then dials the peer through it like `dial`.
   * @throws DialError; the reason of `signal`
   */
  dialCircuit(id: PeerId, circuit: Circuit, protocol: Protocol, options: DialOptions): Promise<Connection>;
  /**
   * Sends the token to the relay, and accepts one connection from peer `id` through it, which `listen` passes to
   * `onConnection`. Each relay counts as one address in the limits of incoming connections. Failures are only counted.
   */
  acceptCircuit(id: PeerId, circuit: Circuit): void;
  /** Opens a probe to a numeric `host:port`. */
  probe(address: Address): HostProbe;
  /** Stops listening and destroys all connections. Idempotent. */
  close(): Promise<void>;
  /** Counters for metrics. */
  readonly counters: Readonly<TransportCounters>;
}

/**
 * A TCP connection that carries no data. The peer's kernel accepts it and answers its TCP keep-alives, even while the
 * process is blocked. So it stays open until the host is gone, the process has exited, or the process runs and drops it
 * after `handshakeTimeoutMs`.
 */
export interface HostProbe {
  /** `failed`: it never connected. `closed`: it was open before. */
  readonly state: "connecting" | "open" | "failed" | "closed";
  close(): void;
}

/** Counters of a transport. They only grow. */
export interface TransportCounters {
  /** Incoming connections that passed the handshake. */
  accepted: number;
  dialled: number;
  dialsFailed: number;
  /** Incoming connections that were dropped immediately because of a limit. */
  overLimit: number;
  /** Incoming connections that ended or were rejected during the handshake, including those that timed out. */
  handshakesFailed: number;
  handshakesTimedOut: number;
}

export function newTransportCounters(): TransportCounters {
  return { accepted: 0, dialled: 0, dialsFailed: 0, overLimit: 0, handshakesFailed: 0, handshakesTimedOut: 0 };
}

/** Why a dial failed. */
export type DialFailure =
  /** No address answered, or no name resolved. */
  | "unreachable"
  /** A peer with another id answered. */
  | "wrong-peer"
  /** The peer does not support this protocol. */
  | "alpn-refused"
  /** The TLS handshake failed for another reason. */
  | "handshake-failed"
  /** The address or id is our own. */
  | "self";

/** A dial that failed. This is an expected failure between peers. Callers translate it before a user sees it. */
export class DialError extends Error {
  override readonly name = "DialError";
  readonly failure: DialFailure;
  constructor(failure: DialFailure, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.failure = failure;
  }
}

/** A dial that failed because a relay has reached a limit. The peer may well be running. */
export class RelayFull extends DialError {
  constructor(message: string) {
    super("unreachable", message);
  }
}
