/**
 * Connections and links between peers.
 *
 * A `Transport` opens connections: ordered bytes both ways between two peers that proved their Ed25519 keys, for one
 * protocol each. `tls/` is the transport of real networks: TLS 1.3 over TCP. The id of a peer is the key of its
 * certificate, and ALPN selects the protocol. `memory/` is the transport of the simulator. It has the same behaviour
 * and the same failures in virtual time, and injects faults on demand. Both pass the same suite, `conformance.ts`.
 *
 * An `Endpoint` makes links of connections. It gives each link to the handler of its protocol, proves the network's
 * secret, and refuses strangers with a close code. A network has one endpoint, and all its links pass through it.
 */
export { formatAddress, type HostAndPort, parseAddress, parsePeerAddress } from "./address.ts";
export type { TransportLimits } from "./admission.ts";
export { DialSlots } from "./dial-slots.ts";
export { type CountingEndpoint, createEndpoint, type EndpointOptions } from "./endpoint.ts";
export { type Endpoint, type Gate, LinkRefused, type ProtocolHandler } from "./endpoint-types.ts";
export { MemoryNetwork, type MemoryTransportOptions } from "./memory/network.ts";
export type { NetworkConditions } from "./memory/network-conditions.ts";
export { RefusedPeers } from "./refused-peers.ts";
export { type TlsTransportOptions, tlsTransport } from "./tls/transport.ts";
export {
  type Address,
  type Connection,
  DialError,
  type DialFailure,
  type PeerAddress,
  type Protocol,
  type Transport,
  type TransportCounters,
} from "./types.ts";
