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
   * Called when the peer has proved that it belongs to the network. Until then an accepted connection counts towards
   * the limits of handshakes.
   */
  endHandshake(): void;
}

/** Opens and accepts connections. */
export interface Transport {
  /** Addresses at which peers can reach this node, with the bound port. Empty before `listen`. Updated by `refresh`. */
  readonly localAddresses: readonly Address[];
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
   * @param options.onAnswer - called when a peer has accepted the TCP connection, and the handshake starts
   * @throws DialError; the reason of `signal`
   */
  dial(
    peer: PeerAddress,
    protocol: Protocol,
    options: { readonly signal: AbortSignal; readonly onAnswer?: (() => void) | undefined },
  ): Promise<Connection>;
  /** Stops listening and destroys all connections. Idempotent. */
  close(): Promise<void>;
  /** Counters for metrics. */
  readonly counters: Readonly<TransportCounters>;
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
