/**
 * Relays: connections between members that cannot reach each other, such as two nodes behind NAT.
 *
 * A node with `relay: true` announces that in its entry. Every node keeps a link to two relays, and names them in its
 * own entry. A dialer asks one of the target's relays for a circuit. The relay sends each side a token, both connect to
 * the relay with it, and the relay joins the two sockets. TLS runs end to end, so the relay can neither read nor forge
 * anything. With `punch: true`, it also introduces two such nodes to each other.
 *
 * - `messages.ts`: the frames of `mosaik/relay/1`.
 * - `relay-server.ts`: the relay's side, which grants circuits and enforces the limits.
 * - `relay-link.ts`, `relay-client.ts`: the other side, which chooses relays and asks them for circuits.
 * - `circuit-provider.ts`: connects both to the endpoint. `src/transport/routes.ts` decides when a dial uses a relay.
 */

export { CircuitProvider } from "./circuit-provider.ts";
export type { RelayServer } from "./relay-server.ts";
