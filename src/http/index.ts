/**
 * `mosaik/http`: health checks and metrics for the application's existing web server.
 *
 * It uses only the public `network.status()` and `network.metrics()`, so it depends on no internals of a node.
 */
export { fetchHandler, type HttpHandler, handler } from "./handler.ts";
