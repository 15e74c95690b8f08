/** Before Node 24, nothing leads from an HTTP/2 server to its TLS sockets, so they are recorded as they connect. */
import { subscribe } from "node:diagnostics_channel";
import type { Server, Socket } from "node:net";
import { runInThisContext } from "node:vm";

/** All copies and releases of mosaik in a process share one subscription, and the set that it keeps on each server. */
const KEY = Symbol.for("mosaik.tlsSockets");

/**
 * The subscription never ends, and any function of this module would keep the whole module in memory, together with
 * the sandbox of a test runner such as Jest. So the subscriber is compiled from text, in Node's own context.
 */
const RECORDER = `(subscribe, key) => {
  if (key in globalThis) return;
  Object.defineProperty(globalThis, key, { value: true });
  subscribe("net.server.socket", ({ socket: { server } }) => {
    if (!server || !("updateSettings" in server) || key in server) return;
    const sockets = new Set();
    Object.defineProperty(server, key, { value: sockets });
    server.on("secureConnection", (socket) => {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
    });
  });
}`;

runInThisContext(RECORDER, { filename: "mosaik/http" })(subscribe, KEY);

/** Empty unless it is an HTTP/2 server. */
export function tlsSocketsOf(server: Server): Iterable<Socket> {
  return Reflect.get(server, KEY) ?? [];
}
