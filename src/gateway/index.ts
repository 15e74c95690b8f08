/**
 * `mosaik/gateway`: serves a member's collections over HTTP and JSON, for clients that have no replica.
 *
 * `GatewayCore` takes a request from its token to its reply, on `Env` and without sockets. `node-http.ts` connects it to `node:http`. What a call
 * means is in `src/collections/remote`. See docs/internals/gateway.md.
 */
export { type Gateway, gateway } from "./node-http.ts";
export type { GatewayOptions, Grant } from "./options.ts";
