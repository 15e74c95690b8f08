/**
 * Connections and links between peers.
 *
 * A `Transport` opens connections: ordered, bidirectional byte streams for one protocol, between two peers
 * authenticated by their Ed25519 keys. `tls/` is the production transport, TLS 1.3 over TCP: a peer's id is its
 * certificate's key, and ALPN selects the protocol. `memory/` is the simulator's transport, with the same behavior
 * and failures on virtual time, plus fault injection. Both pass the same conformance suite.
 *
 * An `Endpoint` turns connections into links. It proves the network's secret, rejects unauthenticated peers with a
 * close code, and passes each link to its protocol's handler. All links of a network go through its one endpoint.
 * `punching/` moves relayed links onto a direct connection through both NATs.
 */
export {
  formatAddress,
  type HostAndPort,
  isInSubnet,
  isLoopback,
  isLoopbackAddress,
  parseAddress,
  parsePeerAddress,
} from "./address.ts";
export { ConfigMismatchReporter } from "./config-mismatch-reporter.ts";
export type { DatagramOptions, DatagramSocket, Datagrams, HostInterface } from "./datagram-types.ts";
export { provesIdAt } from "./dial-back.ts";
export { isProofOfEnd } from "./dial-helpers.ts";
export { DialSlots } from "./dial-slots.ts";
export { type CountingEndpoint, createEndpoint } from "./endpoint.ts";
export {
  type CircuitSource,
  type ConnectedRelay,
  type Endpoint,
  type Gate,
  LinkRefused,
  type ProtocolHandler,
  type PunchEvents,
  type RelayPunching,
} from "./endpoint-types.ts";
export { MemoryDatagrams } from "./memory/datagrams.ts";
export { MemoryNetwork } from "./memory/network.ts";
export type { NetworkConditions, SharedLink } from "./memory/network-conditions.ts";
export { SERVICE_CARRIER } from "./multiplexer/carrier-kinds.ts";
export { isPunched } from "./relay-splices.ts";
export { tlsTransport } from "./tls/transport.ts";
export {
  type Address,
  type Circuit,
  type Connection,
  DialError,
  type PeerAddress,
  type Protocol,
  RelayFull,
  type Splice,
  type Transport,
} from "./types.ts";
