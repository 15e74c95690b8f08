/**
 * `mosaik/tickets`: credentials (tickets) that are bound to a peer, and their validators.
 *
 * Every member sees the tickets of all others, so each ticket is bound to one peer's id and is useless to any other
 * peer. All checks use the synchronous functions of `node:crypto`, so they also run in the simulator.
 *
 * - `host/`: files, HTTP and this process's pod. No other folder does I/O.
 * - `jwt/`: JSON Web Tokens, their keys, and issuers that publish keys.
 * - `certificates/`: X.509 certificates and their chains.
 */
export { type Ticket, TicketObjection, type TicketValidator } from "../discovery/index.ts";
export { certificateTicket, certificateValidator } from "./certificates/index.ts";
export { issueJwt, type JwtKey, jwtTicket, jwtValidator } from "./jwt/index.ts";
export { kubernetesTicket } from "./kubernetes-ticket.ts";
