import type { IncomingMessage, Server, ServerResponse } from "node:http";

/**
 * Servers that accept their own connections. One that is handed its sockets, as behind a sticky balancer, never listens
 * and yet is not closing.
 */
const ACCEPTING = new WeakSet<Server>();

/**
 * Keeps a request's connection from delaying `server.close()`, which closes only the connections that are idle when it
 * is called.
 *
 * @returns a function that reports whether the server is closing. Node has no event for that
 */
export function followServer({ socket, httpVersionMajor }: IncomingMessage, response: ServerResponse): () => boolean {
  const server: Server | undefined = Reflect.get(socket, "server");
  if (!server) return () => false;
  if (server.listening) ACCEPTING.add(server);
  else server.getConnections?.((_error, count) => count > 0 && ACCEPTING.add(server));
  const isClosing = (): boolean => !server.listening && ACCEPTING.has(server);
  // A watch has promised keep-alive long before. In HTTP/2, the application closes the sessions.
  if (httpVersionMajor === 1) response.on("finish", () => isClosing() && socket.end(() => socket.destroy()));
  return isClosing;
}
