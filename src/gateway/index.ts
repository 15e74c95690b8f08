/**
 * `mosaik/gateway`: serves a member's collections over HTTP and JSON, for clients that have no replica.
 *
 * `GatewayCore` takes a request from its token to its reply, on `Env` and without sockets. `node-http.ts` connects it
 * to `node:http`, and `fetch-exchange.ts` to `Request` and `Response`. What a call means is in
 * `src/collections/remote`. See docs/internals/gateway.md.
 */
export { type Gateway, gateway } from "./gateway.ts";
export type { GatewayOptions, Grant } from "./options.ts";
