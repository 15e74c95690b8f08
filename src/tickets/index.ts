/**
 * `mosaik/tickets`: tickets that name their peer, and validators for them.
 *
 * Every member sees the tickets of all others. So each ticket is bound to the id of one peer, and a copy is worth nothing to another.
 * All checks use the synchronous functions of `node:crypto`, so they also run in the simulator.
 *
 * - `host/`: files, HTTP and the pod of this process. No other folder touches the world.
 * - `jwt/`: JSON Web Tokens, their keys, and issuers that publish keys.
 * - `certificates/`: X.509 certificates and their chains.
 */
export { TicketObjection } from "../discovery/index.ts";
export { certificateTicket, certificateValidator } from "./certificates/index.ts";
export { issueJwt, type JwtKey, jwtTicket, jwtValidator } from "./jwt/index.ts";
export { kubernetesTicket } from "./kubernetes-ticket.ts";
